using CoreEngine.Model;
using CoreEngine.Protocol.Membership;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Raft;

/// <summary>
/// Restarts a group from one survivor, on an operator's request, after a quorum is permanently lost (Raft S58). Entries
/// that only the lost replicas had are lost.
/// </summary>
/// <remarks>
/// The survivor appends a configuration of itself alone, flagged as data loss, in the first term of a new history, and
/// takes a new incarnation. If the lost replicas return, each side ignores the other until they are reformatted and
/// added again.
/// </remarks>
internal static class ForcedRecovery
{
    /// <summary>The minimum term increase, so that lost replicas that keep holding elections never catch up.</summary>
    internal const ulong TermLeap = 1_000_000;

    /// <summary>On an append or install reply: its incarnation is the derived one. A copy of the survivor's directory
    /// from before the recovery does not set it, so its replies are ignored.</summary>
    internal const ushort SurvivorFlag = 0x4000;

    /// <summary>
    /// Writes the new configuration. The group resumes once it is durable and this replica is elected.
    /// </summary>
    internal static ChangeResult Force(RaftState state, Outputs outputs)
    {
        ConfigurationMember? own = state.Configuration.Find(state.Options.Replica);
        if (own is not { HasData: true })
        {
            return new ChangeResult(0, 0, new Refusal(RefusalCode.NoSuchMember, state.Options.Replica));
        }

        if (Election.IsLeaderAlive(state))
        {
            // A leader has a quorum, or will soon step down. A second one beside it would split the group.
            return new ChangeResult(0, 0, new Refusal(RefusalCode.QuorumStands, state.Term));
        }

        // Not earlier: a woken follower would miss the heartbeats of its idle leader, and the next call would pass.
        Quiescence.Touch(state);

        // The first epoch belongs to the initial configuration, so an empty log gets a no-op entry first.
        ulong first = state.LastIndex + 1;
        ulong epoch = ulong.Max(first, Configuration.FirstEpoch + 1);

        // Drop the failure domain and any grid: one voter satisfies neither, so later changes would be invalid.
        var alone = new ConfigurationMember
        {
            Replica = own.Replica,
            Incarnation = IncarnationAfter(state.Options.Incarnation, epoch),
            Priority = own.Priority,
            Address = own.Address,
            Zone = own.Zone,
        };
        var next = new Configuration(epoch, [alone])
        {
            ForcedEpoch = epoch,
            Level = state.Configuration.Level,
        };
        ulong term = HistoryTerms.FirstTerm(state.WallNs, state.Term + TermLeap, state.Options.Seed);
        Election.AdoptTerm(state, term, state.Options.Replica, outputs);
        bool hasSpace = epoch == first
            || state.Log.Append(state.Term, state.Clock.Next(state.WallNs), EntryFlags.NoOp, default, default);
        hasSpace = hasSpace && state.Log.Append(
            state.Term,
            state.Clock.Next(state.WallNs),
            EntryFlags.Configuration | EntryFlags.DataLoss,
            default,
            ConfigurationBody.ToBytes(next));
        if (!hasSpace)
        {
            return new ChangeResult(0, 0, new Refusal(RefusalCode.UncommittedFull));
        }

        ConfigurationRule.Follow(state);
        Durability.WriteEntries(state, first, outputs);
        if (!CorruptionRules.MayVote(state) && first > 1)
        {
            // No leader is left to confirm this log, and the caller accepts the loss. An empty log has nothing to save.
            RepairClient.EndStateLoss(state, outputs);
        }

        state.ElectionDeadlineNs = state.NowNs;
        Invariant.Holds(state.LastIndex == epoch);
        Invariant.Holds(state.IsAlone);
        return new ChangeResult(epoch, state.Term, default);
    }

    /// <summary>The data directory's incarnation, or the one derived from it by a forced recovery.</summary>
    internal static ulong IncarnationOf(RaftState state)
    {
        ulong forced = state.Configuration.ForcedEpoch;
        if (forced == 0)
        {
            return state.Options.Incarnation;
        }

        ulong bumped = IncarnationAfter(state.Options.Incarnation, forced);
        ConfigurationMember? own =
            state.Self < 0 ? ConfigurationRule.RowBeforeRemoval(state) : state.Configuration.Members[state.Self];
        return own?.Incarnation == bumped ? bumped : state.Options.Incarnation;
    }

    internal static ushort ReplyFlags(RaftState state) =>
        state.Incarnation == state.Options.Incarnation ? default : SurvivorFlag;

    /// <summary>Derives a new, nonzero incarnation for the same data directory.</summary>
    internal static ulong IncarnationAfter(ulong incarnation, ulong epoch) =>
        Configuration.SurvivorIncarnation(incarnation, epoch);
}
