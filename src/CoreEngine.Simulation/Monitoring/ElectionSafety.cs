using System.Collections.Generic;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Raft;

namespace CoreEngine.Simulation.Monitoring;

/// <summary>At most one leader per term, and at most one vote per replica and term, through all crashes.</summary>
internal sealed class ElectionSafety(World world)
{
    private readonly Dictionary<ulong, uint> _leaders = [];
    private readonly Dictionary<(uint Replica, ulong Incarnation, ulong Term), uint> _votes = [];
    private readonly (ulong Term, uint Candidate)[] _newest = new (ulong, uint)[world.Options.Replicas + 1];

    /// <returns>True if a new leader was just elected.</returns>
    internal bool Observe(SimulatedReplica replica)
    {
        RaftState core = replica.Core;
        if (core.Role != Role.Leader)
        {
            return false;
        }

        if (!_leaders.TryAdd(core.Term, replica.Id))
        {
            uint known = _leaders[core.Term];
            world.Check(
                Monitor.ElectionSafety,
                known == replica.Id,
                $"term {core.Term} has two leaders, {known} and {replica.Id}");
            return false;
        }

        Granted(replica.Id, replica.Incarnation, core.Term, replica.Id);
        return true;
    }

    /// <summary>Called when a replica sends a vote.</summary>
    /// <param name="incarnation">The voter's incarnation. Its votes do not bind other incarnations.</param>
    internal void Granted(uint voter, ulong incarnation, ulong term, uint candidate)
    {
        if (!_votes.TryAdd((voter, incarnation, term), candidate))
        {
            uint known = _votes[(voter, incarnation, term)];
            world.Check(
                Monitor.VoteOnce,
                known == candidate,
                $"replica {voter} voted for {known} and for {candidate} in term {term}");
        }

        if (term >= _newest[voter].Term)
        {
            _newest[voter] = (term, candidate);
        }
    }

    /// <summary>Forgets the vote of a reformatted replica.</summary>
    internal void Wiped(uint replica) => _newest[replica] = default;

    /// <summary>Checks that a replica's disk holds the last vote that it sent, or a higher term.</summary>
    internal void CheckDisk(uint voter, ulong term, uint vote)
    {
        (ulong promised, uint candidate) = _newest[voter];
        world.Check(
            Monitor.VoteDurable,
            term > promised || (term == promised && (vote == candidate || promised == 0)),
            $"replica {voter} voted for {candidate} in term {promised}, "
            + $"its disk says {vote} in term {term}");
    }
}
