using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Membership;
using CoreEngine.Simulation.Monitoring;

namespace CoreEngine.Simulation.Documents;

/// <summary>A simulated operator that makes the documents' membership follow the monitored group's, one change at a
/// time.</summary>
internal sealed class DocumentOperator(World world)
{
    private const long PeriodNs = 200_000_000;

    private Task<MembershipOutcome>? _asked;
    private (uint Replica, int BootId) _askedAt;
    private long _nextNs;

    /// <summary>The control group leader's configuration (a joining replica may have a newer one from a deposed
    /// leader). Without a leader, the newest at any replica; null if none is running.</summary>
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

    /// <summary>Whether the documents' membership matches the target.</summary>
    internal bool IsDone =>
        Newest is not { } have || (!have.IsJoint && Next(have, world.Monitors.Configurations.Newest) is null);

    /// <summary>Whether faults have ended. Members that lost their disks are then removed.</summary>
    internal bool IsCalm { get; set; }

    /// <summary>Whether the control group's configuration still contains a replica.</summary>
    internal bool IsNamed(uint replica) => Newest?.Find(replica) is not null;

    /// <summary>Requests the next membership change when it is due.</summary>
    internal void Turn()
    {
        // The replica that received the request may have crashed, and then never replies.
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

    /// <summary>The control group's leader; the newest if several claim to lead.</summary>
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
            // A reformatted directory with the same ID counts as a different replica.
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
