using CoreEngine.Model;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Membership;
using CoreEngine.Protocol.Raft;
using CoreEngine.Simulation.Faults;

namespace CoreEngine.Simulation.Monitoring;

/// <summary>
/// Checks that only a data voter with the configured incarnation leads, and that a removed member leads no later term
/// (Raft S29, S32, S33).
/// </summary>
internal sealed class MemberChecker(World world)
{
    private readonly ulong[] _incarnations = new ulong[world.Options.Replicas + 1];
    private Configuration _before = Configuration.None;

    /// <summary>Called when a leader is elected.</summary>
    internal void Won(SimulatedReplica leader)
    {
        RaftState core = leader.Core;
        Configuration? counted = world.Monitors.Configurations.Of(core.Term, core.Authority.ConfigEpoch);
        ConfigurationMember? row = counted?.Find(leader.Id);
        if (counted is not null && row is null && counted.Epoch > core.CommitIndex)
        {
            // It may be the only data replica that has the entry removing it (Raft thesis, 4.2.2).
            row = core.Log.Configurations.At(counted.Epoch - 1).Find(leader.Id);
        }

        bool holdsData = row is not null
            && (row.Kind == MemberKind.Voter
                || (row.OutgoingKind == MemberKind.Voter && row.Kind is MemberKind.None or MemberKind.Learner));
        world.Check(
            Monitor.LeaderIsVoter,
            !core.Authority.IsValid || holdsData,
            $"replica {leader.Id} leads term {core.Term}, in configuration {core.Authority.ConfigEpoch} it is "
            + $"{row?.Kind.ToString() ?? "nobody"}");
        world.Check(
            Monitor.LeaderIsVoter,
            row is null || row.Incarnation == 0 || row.Incarnation == core.Incarnation,
            $"replica {leader.Id} leads term {core.Term} in another incarnation than its configuration names");
        world.Monitors.Rare.Sometimes(RareState.ElectedInJoint, counted is { IsJoint: true });
    }

    /// <summary>Called when a replica adopts a new configuration.</summary>
    internal void Adopted(SimulatedReplica replica, Configuration configuration)
    {
        RareStates rare = world.Monitors.Rare;
        bool leads = replica.Core.Role == Role.Leader;
        rare.Sometimes(RareState.JointEntered, leads && configuration.IsJoint);
        if (leads && configuration.IsJoint)
        {
            world.Monitors.Buggify?.Visit(BuggifySite.InJoint, replica.Id);
        }

        rare.Sometimes(RareState.LeaderRemoved, leads && configuration.Find(replica.Id) is null);
    }

    /// <summary>Called when a new configuration is committed.</summary>
    internal void Committed(Configuration configuration)
    {
        Configuration before = _before;
        _before = configuration;
        CheckDomains(configuration);
        RareStates rare = world.Monitors.Rare;
        foreach (ConfigurationMember member in configuration.Members)
        {
            SimulatedReplica replica = world[member.Replica];
            ConfigurationMember? old = before.Find(member.Replica);
            bool wasLearner = old is { Kind: MemberKind.Learner };
            rare.Sometimes(RareState.LearnerPromoted, wasLearner && member.IsVoter);
            bool votes = old is { IsVoter: true } && member.IsVoter;
            rare.Sometimes(RareState.WeightsChanged, votes && old!.Weight != member.Weight);
            rare.Sometimes(RareState.DomainsDeclared, old is not null && member.Domain != old.Domain);
            bool wasVoter = old is { Kind: MemberKind.Voter };
            rare.Sometimes(RareState.WitnessAppointed, wasVoter && member.Kind == MemberKind.Witness);
            ref ulong last = ref _incarnations[member.Replica];
            rare.Sometimes(RareState.MemberReplaced, old is null && last != 0 && last != member.Incarnation);
            last = member.Incarnation;
            if (member.Incarnation == replica.Incarnation && replica.Disk.Faults.Harm == DiskHarm.Wiped)
            {
                // The group now depends only on this incarnation, so earlier disk faults no longer matter.
                replica.Disk.Faults.Harm = DiskHarm.None;
            }
        }

        bool isResized = configuration.ElectionSize != before.ElectionSize
            || configuration.CommitSize != before.CommitSize;
        rare.Sometimes(RareState.QuorumSizesChanged, isResized && before.Epoch != 0);
        foreach (ConfigurationMember member in before.Members)
        {
            rare.Sometimes(RareState.MemberRemoved, configuration.Find(member.Replica) is null);
        }
    }

    /// <summary>Checks that no quorum lies within a single declared failure domain.</summary>
    private void CheckDomains(Configuration configuration)
    {
        foreach (ConfigurationMember member in configuration.Members)
        {
            if (member.Domain == 0 || configuration.IsJoint)
            {
                continue;
            }

            ulong inside = world.Monitors.Configurations.PlacesOf(
                configuration, (_, row) => row.Domain == member.Domain);
            world.Check(
                Monitor.DomainsSpanned,
                !Majorities.Elect(configuration, inside) && !Majorities.Commit(configuration, inside),
                $"in configuration {configuration.Epoch} a quorum lies inside domain {member.Domain}");
        }
    }
}
