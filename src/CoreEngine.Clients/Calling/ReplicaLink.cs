using System;
using System.Collections.Generic;
using System.Linq;
using System.Net;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;
using Microsoft.Extensions.Logging;

namespace CoreEngine.Clients.Calling;

/// <summary>Keeps a client connected to one replica, and moves it when another would serve it better. Thread-safe.
/// </summary>
/// <param name="services">The names of all that this client uses.</param>
internal sealed class ReplicaLink(
    EndPoint[] addresses, string[] services, Func<EndPoint, Connection> connect, ILogger logger) : IDisposable
{
    private const string Stopped = "the host has stopped";
    private const int PauseMsMin = 20;
    private const int PauseMsMax = 1000;

    /// <summary>A replica with a problem is left after this long. While no other is better, the time doubles.</summary>
    private const int UnwellMsMin = 1000;
    private const int UnwellMsMax = 8000;
    private const int WarnAfterMs = 5000;
    private const int WarnEveryMs = 60_000;

    private static readonly TimeSpan Poll = TimeSpan.FromMilliseconds(500);

    /// <summary>The next address is tried beside one that has not answered for this long.</summary>
    private static readonly TimeSpan Hedge = TimeSpan.FromSeconds(1);

    private readonly CancellationTokenSource _stop = new();
    private readonly long _startedMs = Ambient.TickCount;
    private volatile TaskCompletionSource _moved = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile Connection? _current;
    private volatile string _failures = "the first connection is being made";
    private volatile bool _isStopped;
    private EndPoint? _lastAddress;
    private long _warnAtMs = Ambient.TickCount + WarnAfterMs;

    /// <summary>Null while no replica takes calls.</summary>
    internal Connection? Current => _current is { IsUsable: true } usable ? usable : null;

    /// <summary>The latest connection, also if it has ended.</summary>
    internal Connection? Last => _current;

    /// <summary>Whether a replica with all of this client's services has ever answered.</summary>
    internal bool HasBeenServed { get; private set; }

    internal bool IsStopped => _isStopped;

    /// <summary>For how long no replica has taken calls.</summary>
    internal TimeSpan Downtime => _current is var last && last?.IsUsable == true ? TimeSpan.Zero
        : TimeSpan.FromMilliseconds(Ambient.TickCount - (last?.RetiredMs ?? _startedMs));

    /// <summary>Null if a replica serves everything.</summary>
    internal string? Problem => _isStopped ? Stopped
        : Current is not { } current ? $"no replica takes calls: {_failures}"
        : RankOf(current) == 0 ? null
        : $"replica {current.State!.Replica} at {current.Address} {DescribeProblems(current)}";

    public void Dispose()
    {
        if (!Interlocked.Exchange(ref _isStopped, true))
        {
            _stop.Cancel();
            _stop.Dispose();
            _current?.Close(Stopped);
            _ = _moved.TrySetResult();
        }
    }

    internal void Start()
    {
        CancellationToken stop = _stop.Token;
        _ = Task.Run(() => RunAsync(stop), CancellationToken.None);
    }

    /// <summary>Completes when there may be a connection, or the link has stopped.</summary>
    internal Task WhenConnected()
    {
        Task moved = _moved.Task;
        return Current is null && !_isStopped ? moved : Task.CompletedTask;
    }

    private static int Jitter(double milliseconds) => (int)(milliseconds * (0.75 + (Ambient.Random.NextDouble() / 2)));

    private async Task RunAsync(CancellationToken stop)
    {
        for ((int pauseMs, int unwellMs) = (PauseMsMin, UnwellMsMin); !stop.IsCancellationRequested;)
        {
            await MoveAsync(stop).ConfigureAwait(false);
            long since = Ambient.TickCount;
            if (Current is { } current)
            {
                unwellMs = await StayAsync(current, unwellMs, stop).ConfigureAwait(false);
            }

            // After a connection that has lasted, the next is tried at once.
            pauseMs = Ambient.TickCount - since > PauseMsMax ? 0 : int.Clamp(2 * pauseMs, PauseMsMin, PauseMsMax);
            await Ambient.Delay(Jitter(pauseMs), stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        _current?.Close(Stopped);
    }

    /// <summary>Returns when the connection has ended, is due for a move, or has had a problem for a while.</summary>
    /// <param name="unwellMs">How long to bear the problems that it has now.</param>
    /// <returns>The same for the next stay. A new problem starts the pauses again, so a lasting one cannot hide it.
    /// </returns>
    private async Task<int> StayAsync(Connection current, int unwellMs, CancellationToken stop)
    {
        long due = Ambient.TickCount + Jitter(ClientLimits.MoveInterval.TotalMilliseconds);
        int known = RankOf(current);
        long leaveAt = Ambient.TickCount + (known == 0 ? UnwellMsMin : Jitter(unwellMs));
        int nextMs = int.Min(2 * unwellMs, UnwellMsMax);
        while (current.IsUsable && !stop.IsCancellationRequested && Ambient.TickCount < long.Min(due, leaveAt))
        {
            await current.Retired.WaitAsync(Poll, Ambient.Time, stop)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            int rank = RankOf(current);
            if (rank == 0)
            {
                (leaveAt, nextMs) = (Ambient.TickCount + UnwellMsMin, UnwellMsMin);
            }
            else if (rank > known)
            {
                (leaveAt, nextMs) = (long.Min(leaveAt, Ambient.TickCount + (UnwellMsMin / 2)), UnwellMsMin);
            }

            known = rank;
            Report();
        }

        _failures = current.IsUsable ? _failures : $"{current.Address}: {current.Cause}";
        return nextMs;
    }

    /// <summary>Tries the replicas in a random order, until one has no problem. The last one comes last.</summary>
    private async Task MoveAsync(CancellationToken stop)
    {
        List<(EndPoint Address, Connection Connection)> tried = [];
        foreach (EndPoint address in addresses.OrderBy(OrderOf))
        {
            tried.Add((address, connect(address)));
            await WaitAsync([tried[^1].Connection]).ConfigureAwait(false);
            if (stop.IsCancellationRequested || tried.Exists(it => RankOf(it.Connection) == 0))
            {
                break;
            }
        }

        while (!stop.IsCancellationRequested && !tried.Exists(static it => it.Connection.IsUsable)
            && tried.FindAll(static it => !it.Connection.Opened.IsCompleted) is [_, ..] opening)
        {
            await WaitAsync([.. opening.Select(static it => it.Connection)]).ConfigureAwait(false);
        }

        Choose(tried);

        double OrderOf(EndPoint address) => ReferenceEquals(address, _lastAddress) ? 1 : Ambient.Random.NextDouble();

        async Task WaitAsync(Connection[] any) => await ((Task)Task.WhenAny(any.Select(static it => it.Opened)))
            .WaitAsync(Hedge, Ambient.Time, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private void Choose(List<(EndPoint Address, Connection Connection)> tried)
    {
        (EndPoint address, Connection best) = tried.MinBy(it => RankOf(it.Connection));
        Connection? old = _current;
        _failures = string.Join("; ", tried.Select(static it => it.Connection).Where(static it => it.Cause is not null)
            .Select(static it => $"{it.Address}: {it.Cause}").Distinct().Order(StringComparer.Ordinal));
        if (best.IsUsable && !_isStopped && (old is null || RankOf(best) == 0 || RankOf(best) < RankOf(old)))
        {
            bool isWorse = old is not null && RankOf(old) > RankOf(best);
            (_current, _lastAddress) = (best, address);
            logger.ClientMoved(best.State!.Replica, best.Address);
            old?.Leave(isWorse);
            _ = Interlocked.Exchange(ref _moved, new(TaskCreationOptions.RunContinuationsAsynchronously))
                .TrySetResult();
        }

        tried.FindAll(it => it.Connection != _current).ForEach(static it => it.Connection.Close("it was not chosen"));
        Report();
    }

    private void Report()
    {
        HasBeenServed |= Current is { } current && Array.TrueForAll(services, it => current.Find(it) is not null);
        long now = Ambient.TickCount;
        if (Problem is not { } problem)
        {
            _warnAtMs = now + WarnAfterMs;
        }
        else if (now >= _warnAtMs && !_isStopped)
        {
            _warnAtMs = now + WarnEveryMs;
            logger.ClientUnserved(problem);
        }
    }

    /// <summary>0 for a replica that serves everything. A missing service is worse than one without a quorum.</summary>
    private int RankOf(Connection connection) => !connection.IsUsable ? int.MaxValue
        : services.Sum(name => connection.Find(name) switch
        {
            null => 2,
            { Problem: "" } when !HasStalled(connection, name) => 0,
            _ => 1,
        });

    /// <summary>A new connection to the same replica would fare no better.</summary>
    private bool HasStalled(Connection connection, string service) =>
        Current is { } current && current.State!.Replica == connection.State!.Replica && current.HasStalled(service);

    private string DescribeProblems(Connection connection) => string.Join(", and ", services
        .Select(name => connection.Find(name) switch
        {
            null => $"runs a release without {name}",
            { Problem: "" } => HasStalled(connection, name) ? $"does not answer the calls of {name}" : null,
            var state => $"cannot read {name} ({state.Problem})",
        })
        .OfType<string>());
}
