using System;
using System.Collections.Generic;
using CoreEngine.Model;
using CoreEngine.Protocol.Membership;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Raft;

/// <summary>
/// Changes a group's members (Raft thesis, chapter 4): in one step if all old and new quorums intersect, otherwise
/// through a joint configuration.
/// </summary>
/// <remarks>
/// Allocates; not a hot path. Allows one change at a time, and none before the leader has committed in its term.
/// Otherwise two leaders could make different changes whose quorums do not intersect (Raft S23 to S25).
/// </remarks>
internal static class MembershipChange
{
    /// <summary>Validates an operator's change and appends the new configuration.</summary>
    internal static ChangeResult Propose(RaftState state, MemberChange change, Outputs outputs)
    {
        Refusal refusal = Validate(state, change);
        if (refusal.Code != RefusalCode.None)
        {
            return new ChangeResult(0, 0, refusal);
        }

        Configuration next;
        if (change.IsLeave)
        {
            next = Leave(state.Configuration, state.LastIndex + 1);
        }
        else if (!TryPlan(state, change, out next, out refusal))
        {
            return new ChangeResult(0, 0, refusal);
        }

        return TryAppend(state, next, outputs)
            ? new ChangeResult(next.Epoch, state.Term, default)
            : new ChangeResult(0, 0, new Refusal(RefusalCode.UncommittedFull));
    }

    /// <summary>
    /// Takes the next automatic step: leaves a joint configuration, steps down if no longer a voter, raises the feature
    /// level or promotes a learner.
    /// </summary>
    /// <returns>True if this replica stepped down.</returns>
    internal static bool Advance(RaftState state, Outputs outputs)
    {
        Invariant.Holds(state.Role == Role.Leader);
        if (!IsSettled(state) || LeaderTransfer.IsHolding(state))
        {
            return false;
        }

        if (state.Configuration.IsJoint)
        {
            if (state.Configuration.IsAutomatic)
            {
                TryAppend(state, Leave(state.Configuration, state.LastIndex + 1), outputs);
            }

            return false;
        }

        if (!ConfigurationRule.MayCampaign(state))
        {
            // First tell the others that the change is committed, because one of them leads next (Raft S28).
            Replication.Heartbeat(state, outputs);
            Election.LeaveLeadership(state, new Refusal(RefusalCode.NotLeader), outputs);
            return true;
        }

        int level = LevelRule.Reachable(state);
        if (level > state.Configuration.Level)
        {
            TryAppend(state, state.Configuration.At(state.LastIndex + 1, level), outputs);
            return false;
        }

        if (CatchUp.FindPromotion(state) is [_, ..] promoted)
        {
            Propose(state, new MemberChange { Set = promoted }, outputs);
        }

        return false;
    }

    /// <summary>Whether the latest configuration and an entry of this term are committed.</summary>
    internal static bool IsSettled(RaftState state) =>
        state.HasCommittedInTerm && state.Configuration.Epoch <= state.CommitIndex;

    private static Refusal Validate(RaftState state, MemberChange change)
    {
        if (state.Role != Role.Leader)
        {
            return state.Leader == 0
                ? new Refusal(RefusalCode.NoLeader)
                : new Refusal(RefusalCode.NotLeader, state.Leader);
        }

        if (!state.HasCommittedInTerm)
        {
            return new Refusal(RefusalCode.NoAnchor);
        }

        if (LeaderTransfer.IsHolding(state))
        {
            return new Refusal(RefusalCode.TransferInProgress, state.Transfer.Target);
        }

        bool isPending = state.Configuration.Epoch > state.CommitIndex
            || (state.Configuration.IsJoint && !change.IsLeave);
        if (isPending)
        {
            return new Refusal(RefusalCode.ChangeInProgress, state.ConfigEpoch);
        }

        if (change.ExpectedEpoch != 0 && change.ExpectedEpoch != state.ConfigEpoch)
        {
            return new Refusal(RefusalCode.ConfigurationChanged, change.ExpectedEpoch, state.ConfigEpoch);
        }

        return change.IsLeave && !state.Configuration.IsJoint
            ? new Refusal(RefusalCode.NotJoint, state.ConfigEpoch)
            : default;
    }

    private static bool TryPlan(RaftState state, MemberChange change, out Configuration next, out Refusal refusal)
    {
        next = Configuration.None;
        var target = new SortedDictionary<uint, ConfigurationMember>();
        foreach (ConfigurationMember member in state.Configuration.Members)
        {
            target.Add(member.Replica, member);
        }

        refusal = Remove(target, change);
        foreach (ConfigurationMember wanted in change.Set)
        {
            refusal = refusal.Code == RefusalCode.None ? Set(state, target, wanted, change.MayLag) : refusal;
        }

        if (refusal.Code != RefusalCode.None)
        {
            return false;
        }

        var members = new ConfigurationMember[target.Count];
        target.Values.CopyTo(members, 0);

        // Voters that leave still occupy a row of the joint configuration.
        int rows = members.Length;
        foreach (ConfigurationMember old in state.Configuration.Members)
        {
            rows += old.IsVoter && !target.ContainsKey(old.Replica) ? 1 : 0;
        }

        if (rows > Limits.ReplicasMax || !Array.Exists(members, static m => m.Kind == MemberKind.Voter))
        {
            refusal = new Refusal(RefusalCode.NobodyCouldLead, (ulong)rows, Limits.ReplicasMax);
            return false;
        }

        Configuration simple = Target(state, members, change);
        refusal = ConfigurationCheck.ValidateChange(state.Configuration, simple, change.IsReplacement);
        refusal = refusal.Code == RefusalCode.None ? LevelRule.Require(state, simple.Level) : refusal;
        Configuration joint = Joint(state.Configuration, simple, change);
        next = !change.IsExplicit && QuorumSystem.IsOneStep(joint) ? simple : joint;
        return refusal.Code == RefusalCode.None;
    }

    /// <summary>The entry that names the first zone also raises the level, so a refused change leaves it as it was.
    /// </summary>
    private static Configuration Target(RaftState state, ConfigurationMember[] members, MemberChange change)
    {
        var target = new Configuration(state.LastIndex + 1, members)
        {
            Level = state.Configuration.Level,
            ForcedEpoch = state.Configuration.ForcedEpoch,
            ElectionSize = change.ElectionSize ?? state.Configuration.ElectionSize,
            CommitSize = change.CommitSize ?? state.Configuration.CommitSize,
            GridFailures = change.GridFailuresAfter(state.Configuration),
        };
        return target.HasZones ? target.At(target.Epoch, FeatureLevels.Zones) : target;
    }

    private static Refusal Remove(SortedDictionary<uint, ConfigurationMember> target, MemberChange change)
    {
        foreach (uint replica in change.Remove)
        {
            if (!target.Remove(replica))
            {
                return new Refusal(RefusalCode.NoSuchMember, replica);
            }
        }

        return default;
    }

    private static Refusal Set(
        RaftState state,
        SortedDictionary<uint, ConfigurationMember> target,
        ConfigurationMember wanted,
        bool mayLag)
    {
        bool isKnown = target.TryGetValue(wanted.Replica, out ConfigurationMember? before);
        if (!ConfigurationCheck.IsValid(wanted))
        {
            return new Refusal(RefusalCode.MemberInvalid, wanted.Replica, wanted.Weight);
        }

        if (!IsIncarnationValid(wanted, before))
        {
            return new Refusal(RefusalCode.AnotherIncarnation, wanted.Replica, before?.Incarnation ?? 0);
        }

        bool isNewVoter = wanted.IsVoter && !(isKnown && before!.IsVoter);
        if (isNewVoter && !mayLag && !CatchUp.IsReady(state, wanted.Replica))
        {
            return new Refusal(RefusalCode.LearnerLags, wanted.Replica, CatchUp.LagOf(state, wanted.Replica));
        }

        target[wanted.Replica] = wanted.WithoutOutgoingRole() with
        {
            Zone = ZoneAfter(wanted, before),
            IsPromoted = wanted.IsPromoted && wanted.Kind == MemberKind.Learner,
            Incarnation = isKnown ? before!.Incarnation : wanted.Incarnation,
            Address = isKnown && wanted.Address.Length == 0 ? before!.Address : wanted.Address,
        };
        return default;
    }

    private static string? ZoneAfter(ConfigurationMember wanted, ConfigurationMember? before) =>
        wanted.Zone is "" ? null : wanted.Zone ?? before?.Zone;

    /// <summary>
    /// A new member must name its incarnation, and an existing one cannot change it. A replica with a wiped or replaced
    /// disk must be removed and then added again.
    /// </summary>
    private static bool IsIncarnationValid(ConfigurationMember wanted, ConfigurationMember? before) => before is null
        ? wanted.Incarnation != 0
        : wanted.Incarnation == 0 || wanted.Incarnation == before.Incarnation;

    /// <summary>
    /// Builds the joint configuration: the new members with their old roles, and the departing voters.
    /// </summary>
    internal static Configuration Joint(Configuration before, Configuration after, MemberChange change)
    {
        List<ConfigurationMember> members = [];
        foreach (ConfigurationMember member in after.Members)
        {
            ConfigurationMember? old = before.Find(member.Replica);
            members.Add(old is { IsVoter: true } ? WithOutgoingRole(member, old) : member);
        }

        foreach (ConfigurationMember old in before.Members)
        {
            if (old.IsVoter && after.Find(old.Replica) is null)
            {
                members.Add(WithOutgoingRole(old with { Kind = MemberKind.None, Weight = 0 }, old));
            }
        }

        return new Configuration(after.Epoch, [.. members])
        {
            IsAutomatic = !change.IsExplicit,
            Level = after.Level,
            ForcedEpoch = after.ForcedEpoch,
            ElectionSize = after.ElectionSize,
            CommitSize = after.CommitSize,
            GridFailures = after.GridFailures,
            OutgoingElectionSize = before.ElectionSize,
            OutgoingCommitSize = before.CommitSize,
            OutgoingGridFailures = before.GridFailures,
        };

        ConfigurationMember WithOutgoingRole(ConfigurationMember member, ConfigurationMember old) => member with
        {
            OutgoingKind = old.Kind,
            OutgoingWeight = old.Weight,
            OutgoingZone = before.GridFailures is null ? null : old.Zone,
        };
    }

    private static Configuration Leave(Configuration joint, ulong epoch)
    {
        Invariant.Holds(joint.IsJoint);
        List<ConfigurationMember> members = [];
        foreach (ConfigurationMember member in joint.Members)
        {
            if (member.Kind != MemberKind.None)
            {
                members.Add(member.WithoutOutgoingRole());
            }
        }

        return new Configuration(epoch, [.. members])
        {
            Level = joint.Level,
            ForcedEpoch = joint.ForcedEpoch,
            ElectionSize = joint.ElectionSize,
            CommitSize = joint.CommitSize,
            GridFailures = joint.GridFailures,
        };
    }

    private static bool TryAppend(RaftState state, Configuration next, Outputs outputs)
    {
        byte[] payload = ConfigurationBody.ToBytes(next);
        if (!state.Log.Append(
            state.Term,
            state.Clock.Next(state.WallNs),
            EntryFlags.Configuration,
            default,
            payload))
        {
            return false;
        }

        Invariant.Holds(next.Epoch == state.LastIndex);
        ConfigurationRule.Follow(state);
        Durability.WriteEntries(state, next.Epoch, outputs);
        Replication.PumpAll(state, outputs);
        Replication.AdvanceCommit(state, outputs);
        return true;
    }
}
