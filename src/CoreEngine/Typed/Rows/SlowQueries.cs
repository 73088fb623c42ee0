using System;
using System.Diagnostics.CodeAnalysis;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;
using CoreEngine.IO.Ring;

namespace CoreEngine.Typed.Rows;

/// <summary>Finds a group's slow queries, and keeps a core and a thread of the pool free of them while it has commands.
/// Thread-safe.</summary>
[SuppressMessage("Design", "CA1001", Justification = "it uses no wait handle")]
internal sealed class SlowQueries
{
    /// <summary>The slot of the queries that are no methods of the class.</summary>
    internal const int Lambdas = 0;

    private const int Slots = 128;
    private const int ScoreMax = 8;
    private const long SlowNs = 100_000;

    /// <summary>Commands count as recent for this long. It also limits a wait, because a query may be endless.
    /// </summary>
    private const int PatienceMs = 100;

    private static uint _methods;

    /// <summary>Each rises with a slow run and falls with a quick one. A lost update does no harm.</summary>
    private readonly byte[] _scores = new byte[Slots];
    private readonly SemaphoreSlim _turns = new(int.Max(1, Environment.ProcessorCount - 1));
    private ulong _position;
    private long _busyUntilNs;

    /// <summary>Methods share a slot only if there are very many.</summary>
    internal static int NextSlot() => 1 + (int)(Interlocked.Increment(ref _methods) % (Slots - 1));

    /// <summary>One slow run may have been a garbage collection.</summary>
    internal bool IsSlow(int slot) => _scores[slot] > 2;

    /// <summary>Writes nothing for a query that stays quick, so its callers share no cache line.</summary>
    internal void Record(int slot, long startNs)
    {
        int score = int.Clamp(_scores[slot] + (MonotonicClock.Now() - startNs > SlowNs ? 1 : -1), 0, ScoreMax);
        if (score != _scores[slot])
        {
            _scores[slot] = (byte)score;
        }
    }

    /// <param name="position">That of the version which the query reads.</param>
    /// <returns>Whether the caller must call <see cref="EndTurn"/>. It may run in either case.</returns>
    internal async ValueTask<bool> TakeTurnAsync(ulong position)
    {
        long nowNs = MonotonicClock.Now();
        if (Interlocked.Exchange(ref _position, position) != position)
        {
            Volatile.Write(ref _busyUntilNs, nowNs + (PatienceMs * 1_000_000L));
        }

        if (nowNs >= Volatile.Read(ref _busyUntilNs))
        {
            return false;
        }

        using var patience = new CancellationTokenSource(TimeSpan.FromMilliseconds(PatienceMs), Ambient.Time);
        Task turn = _turns.WaitAsync(patience.Token);
        await turn.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return turn.IsCompletedSuccessfully;
    }

    internal void EndTurn() => _turns.Release();
}
