using System.Collections.Generic;
using CoreEngine.Context;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Releases;
using CoreEngine.Snapshots;

namespace CoreEngine.Releases;

/// <summary>Asks the group for a snapshot while this replica has paused, and serves such requests of others.</summary>
internal sealed class RebuildRequests(
    GroupContext group, GroupSnapshots snapshots, ReleaseOutbox outbox, IReleaseDriver driver)
{
    /// <summary>A request is repeated at least once a minute, so an older one is from a replica that has gone.
    /// </summary>
    private const long LifetimeNs = 150_000_000_000;

    private readonly ShardContext _shard = group.Shard;
    private long _expiresNs;
    private long _transferAtNs;

    /// <summary>The lowest snapshot index that each rebuilding member can use.</summary>
    internal Dictionary<uint, ulong> Open { get; } = [];

    internal void Received(ReleaseEntry request)
    {
        if (request.Replica != _shard.Replica && request.Basis <= group.Frontiers.Applied)
        {
            (Open[request.Replica], _expiresNs) = (request.Basis, _shard.Now + LifetimeNs);
            EnsureSnapshot(request.Basis);
        }
    }

    /// <summary>Starts a snapshot unless the newest one includes an index.</summary>
    internal void EnsureSnapshot(ulong index)
    {
        if ((_shard.Snapshots.Newest(group.Id)?.Manifest.Index ?? 0) < index)
        {
            snapshots.Request(null);
        }
    }

    internal void Step()
    {
        if (Open.Count > 0 && outbox.HasReached(_expiresNs))
        {
            Open.Clear();
        }

        if (group.Pause is not { } pause)
        {
            return;
        }

        // A paused leader could neither run the leader's jobs nor take a snapshot for anyone.
        if (group.Core.Status.Role == Role.Leader && outbox.HasReached(_transferAtNs))
        {
            _transferAtNs = _shard.Now + _shard.ProposalTimeoutNs;
            _ = driver.TransferAsync(0, ShardContext.Nanoseconds(TransferTimeout.Of(group))).AsTask();
        }

        if (group.IsRebuilding && !snapshots.IsInstalling && outbox.IsDue(ReleaseAction.Rebuild, pause.Index))
        {
            outbox.Propose(new(ReleaseAction.Rebuild, _shard.Replica, pause.SnapshotIndexMin));
        }
    }
}
