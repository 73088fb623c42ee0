using System.Numerics;
using CoreEngine.IO.Transport;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Raft;

namespace CoreEngine.Simulation.Monitoring;

/// <summary>
/// Checks quiescent groups (see <see cref="Quiescence"/>). No replica trusts a node that is silent for too long. No
/// leader stays quiescent without a quorum of live nodes or while a reachable follower lags, and none sends an active
/// leader's messages.
/// </summary>
internal sealed class QuiescenceChecker(World world)
{
    private readonly uint[] _count = new uint[world.Options.Replicas + 1];
    private readonly long[] _since = new long[world.Options.Replicas + 1];
    private readonly bool[] _leads = new bool[world.Options.Replicas + 1];
    private readonly uint[] _trusts = new uint[world.Options.Replicas + 1];
    private readonly long[] _beats = new long[(world.Options.Replicas + 1) * (world.Options.Replicas + 1)];

    /// <summary>How long a node may be trusted after its last heartbeat: the timeout, the check interval and the time
    /// to notify groups, doubled for clock drift.</summary>
    private long BoundNs => 2_000_000L * (world.Options.ElectionMinMs + (2 * world.Options.HeartbeatMs) + 10);

    /// <summary>Runs the checks after each turn of a replica.</summary>
    internal void Observe(SimulatedReplica replica)
    {
        RaftState core = replica.Core;
        uint number = replica.Id;
        bool rests = core.IsQuiescent && replica.IsSound;
        bool restsAndLeads = rests && core.Role == Role.Leader;
        world.Check(
            Monitor.RestSilence,
            !restsAndLeads || !_leads[number] || _count[number] == 0,
            $"replica {number} leads term {core.Term} while quiescent, and has sent {_count[number]} messages");
        _count[number] = 0;
        _leads[number] = restsAndLeads;
        if (!rests)
        {
            bool hasLost = _trusts[number] != 0 && core.Leader == _trusts[number] && core.Role == Role.Follower;
            world.Monitors.Rare.Sometimes(RareState.LeaderLostAtRest, hasLost && core.LeaderContactNs < core.NowNs);
            _trusts[number] = 0;
            _since[number] = world.Now;
            return;
        }

        world.Monitors.Rare.Sometimes(RareState.GroupRests);
        _trusts[number] = restsAndLeads ? 0 : core.Leader;
        if (restsAndLeads)
        {
            CheckLeader(replica);
        }
        else
        {
            CheckTrust(replica);
        }
    }

    /// <summary>Called when a replica has recovered after a restart.</summary>
    internal void Restarted(SimulatedReplica replica)
    {
        _leads[replica.Id] = false;
        _trusts[replica.Id] = 0;
        _count[replica.Id] = 0;
    }

    /// <summary>Called when a replica sends a frame.</summary>
    internal void Sent(in FrameHeader header)
    {
        // A Wake has no index.
        var type = (MessageType)header.Type;
        if (type == MessageType.AppendEntries || (type == MessageType.Quiesce && header.Sequence != 0))
        {
            _count[header.From]++;
        }
    }

    /// <summary>Called just before a frame is delivered.</summary>
    internal void Delivered(in FrameHeader header)
    {
        if ((MessageType)header.Type == MessageType.NodeBeat)
        {
            // A heartbeat from before a restart says nothing about the current process.
            ref long last = ref BeatOf(header.To, header.From);
            bool isSameBoot = world[header.From].IsRunning && BootIdOf(header.From) == header.Correlation;
            last = isSameBoot ? world.Now : last;
        }
    }

    /// <summary>A replica that was paused could not listen, and has half the bound left when it resumes.</summary>
    private long SilenceOf(SimulatedReplica replica, uint peer) => world.Now - long.Max(
        long.Max(BeatOf(replica.Id, peer), _since[replica.Id]), replica.PausedUntil - (BoundNs / 2));

    private void CheckTrust(SimulatedReplica replica)
    {
        uint leader = replica.Core.Leader;
        long silence = SilenceOf(replica, leader);
        world.Check(
            Monitor.RestTrust,
            silence < BoundNs,
            $"replica {replica.Id} is quiescent and trusts {leader}, unreachable for {silence} ns");
    }

    private void CheckLeader(SimulatedReplica replica)
    {
        RaftState core = replica.Core;
        ulong alive = core.SelfBit;
        int lagging = 0;
        for (int i = 0; i < core.Peers.Length; i++)
        {
            if (i == core.Self)
            {
                continue;
            }

            uint peer = core.Quorum.ReplicaAt(i);
            bool isAlive = SilenceOf(replica, peer) < BoundNs;
            alive |= isAlive ? 1UL << i : 0;
            lagging += !core.Peers[i].IsNodeSilent && core.Peers[i].Match < core.LastIndex ? 1 : 0;
        }

        world.Check(
            Monitor.RestTrust,
            Majorities.GoOn(core.Configuration, alive),
            $"replica {replica.Id} leads term {core.Term}, quiescent, with {BitOperations.PopCount(alive) - 1} "
            + $"other nodes");
        world.Check(
            Monitor.RestComplete,
            lagging == 0 && core.CommitIndex == core.LastIndex,
            $"replica {replica.Id} leads term {core.Term} while quiescent, and {lagging} followers lag");
    }

    private ulong BootIdOf(uint replica) => (1UL << 32) | world[replica].Loop!.Shard.BootId;

    private ref long BeatOf(uint at, uint from) => ref _beats[(at * (uint)(world.Options.Replicas + 1)) + from];
}
