using System;
using System.Buffers.Binary;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Lifecycle;
using CoreEngine.Loop;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Raft;

namespace CoreEngine.Raft;

/// <summary>Finds the copies that are no part of the fault tolerance although their replica is reachable: this shard's
/// stopped groups, and the followers that lag.</summary>
/// <remarks>It wakes no group, and needs no deadline, because the shard turns at least once a second.</remarks>
internal sealed class CopyWatch(EngineLoop loop) : IShardService
{
    /// <summary>A follower lags if it lacks an entry that was committed this long ago.</summary>
    private const long PeriodNs = 2_000_000_000;

    /// <summary>Each ping has the list. A group beyond it is found once its copy lags.</summary>
    private const int StoppedMax = 256;

    private long _nextNs;

    public bool Turn()
    {
        if (loop.Shard.Now < _nextNs)
        {
            return false;
        }

        _nextNs = loop.Shard.Now + PeriodNs;
        List<uint>? stopped = null;
        foreach (GroupRuntime group in loop.Groups)
        {
            if (group.Fault is not null)
            {
                (stopped ??= []).Add(group.Id);
            }

            RaftState? state = (group.Driver as RaftDriver)?.Core is RaftCore core ? core.State : null;
            bool leads = state?.Role == Role.Leader && group.Fault is null;
            group.Lagging = leads && state!.Term == group.Watched.Term ? FindLagging(state, group.Watched.Index) : [];
            group.Watched = leads ? (state!.Term, state.CommitIndex) : default;
        }

        loop.PeerMonitor!.Stopped = loop.Services.Find<GroupCatalog>() is { HasUnopened: true } catalog
            ? Encode([.. (stopped ?? []).Concat(catalog.Unopened).Take(StoppedMax)])
            : stopped is null ? [] : Encode([.. stopped.Take(StoppedMax)]);
        return false;
    }

    private static uint[] FindLagging(RaftState state, ulong committed)
    {
        uint[] lagging = [];
        for (int i = 0; i < state.Peers.Length; i++)
        {
            lagging = i != state.Self && state.Peers[i].Match < committed
                ? [.. lagging, state.Quorum.ReplicaAt(i)]
                : lagging;
        }

        return lagging;
    }

    private static byte[] Encode(uint[] groups)
    {
        byte[] bytes = new byte[groups.Length * sizeof(uint)];
        for (int i = 0; i < groups.Length; i++)
        {
            BinaryPrimitives.WriteUInt32LittleEndian(bytes.AsSpan(i * sizeof(uint)), groups[i]);
        }

        return bytes;
    }
}
