using System;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Threading;

namespace CoreEngine.Cli.Server;

/// <summary>Notices that the process did not run for longer than the proposal timeout.</summary>
/// <remarks>The engine's periodic checks also run while it is idle, so a gap between them is a pause. Thread-safe.
/// </remarks>
/// <param name="onPause">Called after each pause, by the thread that notices it.</param>
internal sealed class PauseWatch(Engine engine, Action onPause)
{
    private readonly Housekeeping _housekeeping = engine.Host.Housekeeping;
    private readonly long _gapMsMax =
        long.Max((long)engine.ProposalTimeout.TotalMilliseconds, 3 * Housekeeping.PeriodMs);

    private readonly Lock _lock = new();
    private long _ranAtMs = Environment.TickCount64;
    private long _endedAtMs;

    /// <summary>Watches until the engine stops or the token is cancelled.</summary>
    internal async Task RunAsync(CancellationToken stop)
    {
        Task watching = _housekeeping.UntilAsync(CheckAndContinue, stop);
        await watching.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

        bool CheckAndContinue()
        {
            _ = Check();
            return false;
        }
    }

    /// <summary>Notes that the process runs. After a pause, any thread may be the first to continue.</summary>
    /// <returns>When the last pause ended, or 0.</returns>
    internal long Check()
    {
        if (Environment.TickCount64 - Volatile.Read(ref _ranAtMs) >= Housekeeping.PeriodMs / 2 && Advance())
        {
            onPause();
        }

        return Volatile.Read(ref _endedAtMs);
    }

    private bool Advance()
    {
        lock (_lock)
        {
            long nowMs = Environment.TickCount64;
            bool wasPaused = nowMs - _ranAtMs > _gapMsMax && !_housekeeping.IsStopped;
            Volatile.Write(ref _endedAtMs, wasPaused ? nowMs : _endedAtMs);
            Volatile.Write(ref _ranAtMs, nowMs);
            return wasPaused;
        }
    }
}
