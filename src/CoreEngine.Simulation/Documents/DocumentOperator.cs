using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Membership;
using CoreEngine.Simulation.Monitoring;

namespace CoreEngine.Simulation.Documents;

/// <summary>Who has the documents follows the members of the watched group, one change after the other: what an
/// operator does who adds and removes replicas.</summary>
internal sealed class DocumentOperator(World world)
{
    private const long PeriodNs = 200_000_000;

    private Task<MembershipOutcome>? _asked;
    private (uint Replica, int BootId) _askedAt;
    private long _nextNs;

    /// <summary>The configuration of the control group's leader: a replica that was to join may have a newer one from
    /// somebody who leads no more. Where nobody leads, the newest that any replica has; null where none runs.</summary>
    internal Configuration? Newest
    {
        get
        {
            Configuration? newest = Leader()?.Document!.ControlLog.Configuration;
            if (newest is not null)
            {
                return newest;
            }

            foreach (SimulatedReplica replica in world.Replicas)
            {
                Configuration? seen = replica.Document?.ControlLog.Configuration;
                newest = seen is not null && seen.Epoch >= (newest?.Epoch ?? 0) ? seen : newest;
            }

            return newest;
        }
    }

    /// <summary>Whoever is to have the documents has them, and nobody else.</summary>
    internal bool IsDone =>
        Newest is not { } have || (!have.IsJoint && Next(have, world.Monitors.Configurations.Newest) is null);

    /// <summary>Nothing breaks any more: whoever has lost its disk is given up.</summary>
    internal bool IsCalm { get; set; }

    /// <summary>The group of the documents may still count on the directory of a replica.</summary>
    internal bool IsNamed(uint replica) => Newest?.Find(replica) is not null;

    /// <summary>Asks for the next change, when it is time.</summary>
    internal void Turn()
    {
        // Who was asked may be gone: its answer never comes.
        SimulatedReplica asked = world[uint.Max(1, _askedAt.Replica)];
        bool isWaiting = _asked is { IsCompleted: false } && asked.IsSound && asked.BootId == _askedAt.BootId;
        if (world.Now < _nextNs || isWaiting)
        {
            return;
        }

        _nextNs = world.Now + PeriodNs;
        _asked = null;
        SimulatedReplica? leader = Leader();
        if (leader?.Document!.ControlLog.Configuration is { IsJoint: false } have
            && Next(have, world.Monitors.Configurations.Newest) is { } change)
        {
            _askedAt = (leader.Id, leader.BootId);
            _asked = leader.Document.Document!.Control.ChangeMembersAsync(change);
            leader.Wake();
        }
    }

    /// <summary>The newest one, if several believe that they lead.</summary>
    private SimulatedReplica? Leader()
    {
        SimulatedReplica? leader = null;
        ulong term = 0;
        foreach (SimulatedReplica replica in world.Replicas)
        {
            if (replica.Document is { IsOpen: true } part && part.ControlLog.Core.Status is { Role: Role.Leader } status
                && status.Term > term)
            {
                (leader, term) = (replica, status.Term);
            }
        }

        return leader;
    }

    /// <summary>One step towards the members wanted; null when there is none.</summary>
    private MembershipChange? Next(Configuration have, Configuration want)
    {
        int voters = Majorities.VotersOf(have);
        foreach (ConfigurationMember row in have.Members)
        {
            // A new directory under an old number is another replica.
            bool isAnother = row.Incarnation != 0 && row.Incarnation != world[row.Replica].Incarnation;
            bool isGivenUp = isAnother || (IsCalm && HealedQuorum.IsLost(world[row.Replica], row));
            if ((want.Find(row.Replica) is null || isGivenUp) && (voters > 2 || !row.IsVoter))
            {
                return new MembershipChange { Remove = [row.Replica] };
            }
        }

        foreach (ConfigurationMember row in want.Members)
        {
            if (have.Find(row.Replica) is null && world[row.Replica].IsRunning)
            {
                var learner = new Member { Replica = row.Replica, Kind = MemberKind.Learner, IsPromoted = true };
                return new MembershipChange { Set = [learner] };
            }
        }

        return null;
    }
}
