using System;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.Linq;
using System.Threading;
using CoreEngine.Context;
using CoreEngine.IO;
using CoreEngine.IO.Log;
using CoreEngine.IO.Ring;
using CoreEngine.IO.Snapshots;
using CoreEngine.Loop;
using CoreEngine.Recovery;
using CoreEngine.Threading;

namespace CoreEngine.Lifecycle;

/// <summary>Reads closed groups back from disk on another thread, while the shard keeps running.</summary>
/// <remarks>It uses the recovery code of a restart and nothing from memory, so a reopened group has exactly the votes
/// and entries that it would have after a crash, even if it had faulted.</remarks>
[SuppressMessage("Design", "CA1001", Justification = "the source has no timer or wait handle")]
internal sealed class GroupReplay(
    ShardContext shard, ShardRequests requests, GroupRecovery recovery, Func<IIoRing> openReader) : IShardService
{
    private readonly CancellationTokenSource _stop = new();
    private bool _isRunning;

    /// <summary>Set for one turn after a replay, so that back-to-back replays cannot starve trimming.</summary>
    private bool _isYielding;

    public bool Turn()
    {
        if (_isRunning)
        {
            return false;
        }

        if (_isYielding || recovery.Closed.Wanted.Count == 0)
        {
            shard.Log.Unpin();
            _isYielding = false;
            return recovery.Closed.Wanted.Count > 0;
        }

        if (shard.Log.TryPin() is { } log)
        {
            Start(log);
        }

        return _isRunning;
    }

    /// <summary>The shard has ended.</summary>
    internal void Stop() => _stop.Cancel();

    private void Start(PinnedLog log)
    {
        _isRunning = true;
        var snapshots = recovery.Closed.Wanted.ToDictionary(static id => id, id => shard.Snapshots.Newest(id)?.Name);
        shard.Calls.Begin(log, "reading closed groups from disk", null);
        Ambient.StartThread("coreengine-replay", () =>
        {
            Run(log, snapshots);
            return false;
        });
    }

    /// <param name="snapshots">The groups to read, each with the name of its snapshot file, if any.</param>
    private void Run(PinnedLog log, Dictionary<uint, string?> snapshots)
    {
        GroupRecovery found = recovery.CreateEmpty();
        Dictionary<uint, string?> errors;
        try
        {
            using IIoRing ring = openReader();
            log.Replay(ring, found, snapshots.ContainsKey, _stop.Token);
            using var window = new AlignedSlab(SnapshotVerifier.WindowBytes);
            var verifier = new SnapshotVerifier(new BlockingIo(ring), window);
            errors = snapshots.ToDictionary(
                static pair => pair.Key, pair => Verify(found, pair.Key, pair.Value, verifier));
        }
        catch (Exception error)
        {
            // The outermost frame of a thread: the error goes to the caller that reopens the group.
            errors = snapshots.ToDictionary(static pair => pair.Key, string? (_) => error.Message);
        }

        requests.Add(() => Finish(found, errors), null);
        shard.Calls.End(log);
    }

    /// <summary>Attaches a group's snapshot. Returns why the group cannot be used, or null.</summary>
    private string? Verify(GroupRecovery found, uint id, string? snapshot, SnapshotVerifier verifier)
    {
        _stop.Token.ThrowIfCancellationRequested();

        // The open log's index does not reflect corruption that appeared after startup.
        bool isKnown = found.Corruptions.TrueForAll(corruption =>
            recovery.Corruptions.Exists(known => (known.Lsn, known.EndLsn) == (corruption.Lsn, corruption.EndLsn)));
        if (found.Peek(id) is not { } group || (!isKnown && (group.IsCorrupt || group.Copies is not null)))
        {
            return "its log is corrupt";
        }

        SnapshotVerdict? verdict = snapshot is null ? null : verifier.Verify(snapshot);
        group.Snapshot = verdict?.File;
        return verdict is { IsIntact: false } ? $"its snapshot {snapshot} is corrupt ({verdict.Error})" : null;
    }

    private void Finish(GroupRecovery found, Dictionary<uint, string?> errors)
    {
        (_isRunning, _isYielding) = (false, true);
        foreach ((uint id, string? error) in errors)
        {
            if (!recovery.Closed.Wanted.Remove(id))
            {
                // It was deleted meanwhile.
                continue;
            }

            if (error is not null)
            {
                recovery.Closed.Errors[id] = $"{error}. Restart the engine to recover it from the other replicas";
                continue;
            }

            RecoveredGroup group = found.Peek(id)!;
            if (group.Snapshot is { } snapshot)
            {
                shard.Snapshots.Publish(snapshot);
            }

            recovery.Adopt(id, group, shard.Snapshots, shard.Log.Index);
        }
    }
}
