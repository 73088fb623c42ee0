using System.Collections.Generic;
using System.Numerics;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Membership;
using CoreEngine.Protocol.Raft;

namespace CoreEngine.Simulation.Monitoring;

/// <summary>
/// Checks leadership changes: a term rises only if a quorum would vote (pre-vote), no replica deposes a live leader
/// (stickiness), and a leader without a quorum steps down (check-quorum). Raft thesis, 6.2, 9.6.
/// </summary>
internal sealed class AuthorityChecker(World world)
{
    private readonly Dictionary<(uint Candidate, ulong Term), HashSet<(uint, ulong)>> _preVotes = [];
    private readonly Standing[] _standing = new Standing[world.Options.Replicas + 1];
    private readonly (ulong Term, Configuration Counted)[] _campaigns =
        new (ulong, Configuration)[world.Options.Replicas + 1];

    private readonly (Configuration? Counted, long SinceNs)[] _adopted =
        new (Configuration?, long)[world.Options.Replicas + 1];

    private readonly (long TickNs, long LongestNs, long LatestNs)[] _timeouts =
        new (long, long, long)[world.Options.Replicas + 1];

    /// <summary>Runs the checks after each turn of a replica.</summary>
    internal void Observe(SimulatedReplica replica)
    {
        RaftState core = replica.Core;
        long timeoutNs = TimeoutAtTick(replica);
        _standing[replica.Id] = new Standing(
            replica.BootId,
            core.Term,
            core.Role == Role.Follower ? core.Leader : 0,
            core.LeaderContactNs,
            core.HardStateTicket <= core.DurableTicket,
            core.IsQuiescent || core.TrustsLeaderNode);
        if (core.Role == Role.Candidate && _campaigns[replica.Id].Term != core.Term)
        {
            // Vote requests are sent once the vote is durable. The configuration may have changed by then.
            _campaigns[replica.Id] = (core.Term, core.Configuration);
        }

        ref (Configuration? Counted, long SinceNs) adopted = ref _adopted[replica.Id];
        adopted = ReferenceEquals(adopted.Counted, core.Configuration) ? adopted : (core.Configuration, core.NowNs);

        // A quiescent leader is checked by node heartbeats, and a just reconfigured one from its next tick on.
        if (core.Role == Role.Leader && !core.IsQuiescent && core.NowNs > adopted.SinceNs)
        {
            world.Check(
                Monitor.CheckQuorum,
                Majorities.Commit(core.Configuration, HeardOf(core, timeoutNs)),
                $"replica {replica.Id} leads term {core.Term}, and no quorum has answered for an election timeout");
        }
    }

    /// <summary>Called when a replica sends a granted pre-vote.</summary>
    /// <param name="term">The term that the candidate would enter.</param>
    internal void PreVoted(SimulatedReplica voter, ulong term, uint candidate)
    {
        _ = _preVotes.GetOrAddNew((candidate, term)).Add((voter.Id, voter.Core.Incarnation));
        Standing before = _standing[voter.Id];

        // Only immediate grants are checked, because one that waited for the disk was decided earlier. A leader that
        // requests votes has restarted and no longer leads.
        bool isFresh = before.BootId == voter.BootId && before.IsDurable && before.Term == voter.Core.Term;
        long heard = voter.Clock.Local(world.Now) - before.HeardNs;

        // A follower that relies on node heartbeats may have learned in this very turn that its leader is gone.
        bool hasNoLeader = before.Leader == 0 || (before.TrustsNode && !Leads(world[before.Leader], before.Term));
        world.Check(
            Monitor.Stickiness,
            !isFresh || hasNoLeader || before.Leader == candidate
                || heard >= voter.Core.Options.ElectionMinNs,
            $"replica {voter.Id} would depose leader {before.Leader}, heard {heard} ns ago, for {candidate}");
    }

    /// <summary>A candidate asks for votes.</summary>
    internal void VoteAsked(uint candidate, ulong term)
    {
        (ulong entered, Configuration counted) = _campaigns[candidate];
        counted = entered == term ? counted : world[candidate].Core.Configuration;
        HashSet<(uint, ulong)>? voters = _preVotes.GetValueOrDefault((candidate, term));
        ulong granted = world.Monitors.Configurations.PlacesOf(
            counted,
            (replica, member) => replica.Id == candidate
                || (voters is not null && voters.Contains((member.Replica, member.Incarnation))));
        world.Check(
            Monitor.PreVote,
            Majorities.Elect(counted, granted) || world.Monitors.Transfers.IsTold(candidate, term),
            $"replica {candidate} entered term {term} with {BitOperations.PopCount(granted)} pre-votes");
    }

    /// <summary>A measurement may have shortened the timeout since the core's last tick, some turns ago.</summary>
    private long TimeoutAtTick(SimulatedReplica replica)
    {
        ref (long TickNs, long LongestNs, long LatestNs) seen = ref _timeouts[replica.Id];
        (long tickNs, long latestNs) = (replica.Core.NowNs, CheckQuorum.TimeoutNs(replica.Core));
        seen = (tickNs, long.Max(latestNs, tickNs == seen.TickNs ? seen.LongestNs : seen.LatestNs), latestNs);
        return seen.LongestNs;
    }

    private static bool Leads(SimulatedReplica replica, ulong term) => replica.IsLeader && replica.Core.Term == term;

    /// <summary>The members that replied within an election timeout, according to the leader's state.</summary>
    private static ulong HeardOf(RaftState core, long timeoutNs)
    {
        ulong heard = 0;
        for (int i = 0; i < core.Peers.Length; i++)
        {
            bool isHeard = i == core.Self
                || core.NowNs - SlowHeartbeats.ContactNs(core, core.Peers[i]) < timeoutNs;
            heard |= isHeard ? 1UL << i : 0;
        }

        return heard;
    }

    /// <summary>A replica's state at the end of its previous turn.</summary>
    private readonly record struct Standing(
        int BootId, ulong Term, uint Leader, long HeardNs, bool IsDurable, bool TrustsNode);
}
