using System.Collections.Generic;
using CoreEngine.IO.Transport;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Membership;
using CoreEngine.Protocol.Raft;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Simulation.Monitoring;

/// <summary>
/// Checks leadership transfers (Raft thesis, 3.10): the target has the leader's whole log, the transfer ends by its
/// deadline, the old leader keeps no lease, and no automatic one ends progress.
/// </summary>
internal sealed class TransferChecker(World world)
{
    /// <summary>A fault that is younger than this may have begun after a successor's trial.</summary>
    private const long TrialNs = 10_000_000_000;

    private readonly HashSet<(uint Target, ulong Term)> _told = [];
    private readonly HashSet<(uint Target, ulong Term)> _campaigns = [];
    private readonly bool[] _open = new bool[world.Options.Replicas + 1];

    /// <summary>When a successor on trial could last reach each replica.</summary>
    private readonly Dictionary<(uint From, uint To), long> _reachedNs = [];

    /// <summary>A leader tells a follower to campaign.</summary>
    internal void Told(in FrameHeader header, in TimeoutNowBody body)
    {
        _told.Add((header.To, header.Term));
        SimulatedReplica leader = world[header.From];
        SimulatedReplica target = world[header.To];
        if (!leader.IsRunning || leader.Core.Term != header.Term)
        {
            return;
        }

        RaftState from = leader.Core;
        world.Check(
            Monitor.LeaseRenounced,
            !LeaderTransfer.AllowsLease(from),
            $"replica {header.From} tells {header.To} to campaign in term {header.Term}, and its lease counts");

        if (from.Transfer is { IsOpen: true, Kind: not TransferKind.Requested })
        {
            CheckElectable(from, target.Id);
        }

        // Durable entries survive a crash of the target, but not a disk fault.
        bool isKnown = target.IsRunning && !target.Disk.Faults.IsHarmed
            && target.Core.Incarnation == body.Incarnation && target.Core.Term <= header.Term;

        // A leader that aborts the transfer appends an entry, perhaps in the turn that sends this message.
        ulong last = from.Transfer.IsOpen ? from.LastIndex : body.LastIndex;
        world.Check(
            Monitor.TransferTarget,
            !isKnown || (target.Core.LastIndex >= last && target.Core.Log.TermAt(last) == from.Log.TermAt(last)),
            $"replica {header.From} tells {header.To} to campaign, whose log ends at {target.Core.LastIndex}, "
            + $"its own at {last}");
    }

    /// <summary>Called when a candidate requests votes as part of a transfer.</summary>
    internal void Campaigns(uint candidate, ulong term)
    {
        _campaigns.Add((candidate, term));
        world.Check(
            Monitor.TransferTarget,
            _told.Contains((candidate, term - 1)),
            $"replica {candidate} campaigns in term {term} as if its leader had told it");
    }

    /// <summary>Whether the candidate campaigns in this term because of a transfer, and needs no pre-vote.</summary>
    internal bool IsTold(uint candidate, ulong term) => _campaigns.Contains((candidate, term));

    /// <summary>Called when a TimeoutNow message arrives.</summary>
    internal void Arrived(in FrameHeader header)
    {
        SimulatedReplica target = world[header.To];
        world.Monitors.Rare.Sometimes(
            RareState.LateTransferWord, target.IsRunning && header.Term < target.Core.Term);
    }

    /// <summary>Called when a leader is elected.</summary>
    internal void Won(SimulatedReplica leader) => world.Monitors.Rare.Sometimes(
        RareState.LeadershipTransferred, IsTold(leader.Id, leader.Core.Term));

    /// <summary>Runs the checks after each turn of a replica.</summary>
    internal void Observe(SimulatedReplica replica)
    {
        RaftState core = replica.Core;
        TransferState transfer = core.Transfer;
        RecordReach(replica);
        world.Check(
            Monitor.TransferBounded,
            !transfer.IsOpen || core.NowNs < transfer.DeadlineNs,
            $"replica {replica.Id} still hands over {core.NowNs - transfer.DeadlineNs} ns after the deadline");
        world.Check(
            Monitor.TransferBounded,
            transfer.IsOpen || !LeaderTransfer.IsHolding(core),
            $"replica {replica.Id} takes no proposals, and no transfer is in flight");
        bool isGivenUp = _open[replica.Id] && !transfer.IsOpen && replica.IsLeader && transfer.Term == core.Term;
        world.Monitors.Rare.Sometimes(RareState.TransferGivenUp, isGivenUp);
        bool isOwnWish = transfer.IsOpen && transfer.Id == 0 && transfer.Requester == 0;
        world.Monitors.Rare.Sometimes(RareState.SlowLeaderYields, isOwnWish && !_open[replica.Id]);
        _open[replica.Id] = transfer.IsOpen;
    }

    private void RecordReach(SimulatedReplica successor)
    {
        foreach (SimulatedReplica other in SuccessorTrial.IsPolling(successor.Core) ? world.Replicas : [])
        {
            if (other == successor || (other.IsRunning && !world.Network.IsCut(successor.Id, other.Id)))
            {
                _reachedNs[(successor.Id, other.Id)] = world.Now;
            }
        }
    }

    /// <summary>The leader that is deposed could commit. Its successor must be able to win.</summary>
    private void CheckElectable(RaftState leader, uint target)
    {
        ulong reached = QuorumSystem.MaskOf(
            leader.Configuration,
            row => _reachedNs.TryGetValue((target, row.Replica), out long atNs) && world.Now - atNs < TrialNs);
        world.Check(
            Monitor.Progress,
            leader.Quorum.IsElectionQuorum(reached),
            $"replica {leader.Options.Replica} hands over by itself to {target}, which reaches no election quorum");
    }
}
