using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Recipes.Sharding;
using CoreEngine.Recipes.Storage;

namespace CoreEngine.Recipes.Transactions;

/// <summary>The timestamp of a snapshot, or why it has none.</summary>
internal readonly record struct SnapshotTime(ulong Timestamp, StoreRefusal? Refusal = null);

/// <summary>Finds timestamps that no acknowledged commit exceeds, by asking every group for its clock. A commit's
/// timestamp is never above the clock of the group that decided it. Thread-safe.</summary>
internal sealed class ClockProbes(StoreClient client)
{
    /// <summary>A commit waits no longer than this after a probe began.</summary>
    internal static readonly TimeSpan HoldMax = TimeSpan.FromMilliseconds(500);

    private readonly Lock _gate = new();
    private volatile Task _held = Task.CompletedTask;

    /// <summary>The last probe outlasted its hold, so a group is down and commits in the others must not wait.
    /// </summary>
    private volatile bool _isSlow;

    /// <summary>The last shared probe, and whether it still waits for the one before it.</summary>
    private (Task<SnapshotTime>? Probe, bool IsOpen) _shared;

    /// <summary>Completes once the probes so far have their timestamps. A commit that waits for it gets a higher one,
    /// so a snapshot does not show what its own caller writes after opening it.</summary>
    internal Task Held => _held;

    /// <summary>Starts a probe for a caller that does not wait for it.</summary>
    internal Task<SnapshotTime> StartAsync()
    {
        Task<SnapshotTime> probe = ProbeAsync(CancellationToken.None);
        Task hold = HoldAsync(probe);
        lock (_gate)
        {
            _held = _isSlow ? _held : _held.IsCompleted ? hold : Task.WhenAll(_held, hold);
        }

        return probe;
    }

    /// <summary>Joins a probe that begins after this call. Its timestamp leaves out the wall clock.</summary>
    internal Task<SnapshotTime> ShareAsync()
    {
        lock (_gate)
        {
            if (!_shared.IsOpen)
            {
                _shared.IsOpen = true;
                _shared.Probe = ProbeAfterAsync(_shared.Probe ?? Task.CompletedTask);
            }

            return _shared.Probe!;
        }
    }

    internal async Task<SnapshotTime> ProbeAsync(CancellationToken cancellationToken)
    {
        ulong wall = client.Clock.Wall;
        StoreCall call = client.NewCall(cancellationToken);
        List<Task<StoreRefusal?>> calls = [];
        for (KeyRange? rest = KeyRange.All; rest is { } range;)
        {
            // This query finds nothing, and its reply has the group's clock.
            (_, KeyRange part) = client.Router.FirstPart(range);
            calls.Add(call.BroadcastAsync(new(StoreOperation.FindAbandoned) { Range = part }).AsTask());
            rest = range.After(part);
        }

        StoreRefusal?[] refusals = await Task.WhenAll(calls).ConfigureAwait(false);
        return new(ulong.Max(wall, client.Clock.Groups), refusals.FirstOrDefault(static it => it is not null));
    }

    private async Task<SnapshotTime> ProbeAfterAsync(Task earlier)
    {
        await earlier.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        lock (_gate)
        {
            _shared.IsOpen = false;
        }

        return await ProbeAsync(CancellationToken.None).ConfigureAwait(false) with { Timestamp = client.Clock.Groups };
    }

    private async Task HoldAsync(Task probe)
    {
        await probe.WaitAsync(HoldMax, client.Router.Time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _isSlow = !probe.IsCompleted;
    }
}
