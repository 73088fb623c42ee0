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

    /// <summary>The term and commit index of each led group in which a follower was behind at the last check.</summary>
    private readonly Dictionary<uint, (ulong Term, ulong Index)> _watched = new(16);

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

            group.Lagging = Watch(group);
        }

        loop.PeerMonitor!.Stopped = loop.Services.Find<GroupCatalog>() is { HasUnopened: true } catalog
            ? Encode([.. (stopped ?? []).Concat(catalog.Unopened).Take(StoppedMax)])
            : stopped is null ? [] : Encode([.. stopped.Take(StoppedMax)]);
        return false;
    }

    private uint[] Watch(GroupRuntime group)
    {
        _ = _watched.Remove(group.Id, out (ulong Term, ulong Index) before);
        if (group.Fault is not null || (group.Driver as RaftDriver)?.Core is not RaftCore core
            || core.State.Role != Role.Leader)
        {
            return [];
        }

        RaftState state = core.State;
        for (int i = 0; i < state.Peers.Length; i++)
        {
            if (i != state.Self && state.Peers[i].Match < state.CommitIndex)
            {
                _watched[group.Id] = (state.Term, state.CommitIndex);
            }
        }

        return state.Term == before.Term ? FindLagging(state, before.Index) : [];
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
