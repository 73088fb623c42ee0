using CoreEngine.Model;
using CoreEngine.Protocol.Membership;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Raft;

/// <summary>
/// Raises a group's feature level, which selects its formats, to the highest that every member supports (Raft S57). The
/// level is part of the configuration, so it changes by a log entry. It never decreases.
/// </summary>
/// <remarks>
/// Every acknowledgement carries its sender's level. A member that has not replied to this leader blocks the upgrade,
/// because it may run an older build.
/// </remarks>
internal static class LevelRule
{
    /// <summary>The highest level that the leader may enter now; at least the current one.</summary>
    internal static int Reachable(RaftState state)
    {
        Invariant.Holds(state.Role == Role.Leader);
        int level = int.Min(state.Options.Level, state.WantedLevel);
        for (int i = 0; i < state.Peers.Length; i++)
        {
            level = i == state.Self ? level : int.Min(level, state.Peers[i].Level);
        }

        // A majority may have formed the group, and its other members may not have replied yet.
        int proven = state.Configuration.Epoch == Configuration.FirstEpoch ? state.ClusterLevel : 0;
        level = int.Max(level, int.Min(proven, int.Min(state.Options.Level, state.WantedLevel)));
        return int.Max(level, state.Configuration.Level);
    }

    /// <summary>Checks that a membership change may take the group to a level.</summary>
    internal static Refusal Require(RaftState state, int level)
    {
        if (state.Options.Level < level)
        {
            return new Refusal(RefusalCode.FeatureLevelTooLow, state.Options.Replica, (ulong)level);
        }

        for (int i = 0; i < state.Peers.Length && level > state.Configuration.Level; i++)
        {
            if (i != state.Self && state.Peers[i].Level < level)
            {
                return new Refusal(RefusalCode.FeatureLevelTooLow, state.Quorum.ReplicaAt(i), (ulong)level);
            }
        }

        return default;
    }

    /// <summary>The group needs an on-demand level.</summary>
    internal static void Request(RaftState state, int level)
    {
        if (level > state.WantedLevel)
        {
            state.WantedLevel = level;
            Quiescence.TouchLeader(state);
        }
    }

    /// <summary>Checks that a configuration entry has a supported level and, if so, that it is well formed.</summary>
    internal static ReceiveResult Validate(RaftState state, in RecordHeader header, in Entry entry)
    {
        bool isBeyond = (entry.Flags & EntryFlags.Configuration) != 0
            && ConfigurationBody.LevelOf(entry.Payload) > state.Options.Level;
        return isBeyond ? ReceiveResult.NewerLevel
            : ConfigurationRule.IsValid(header, entry) ? ReceiveResult.Accepted
            : ReceiveResult.Malformed;
    }

    /// <summary>Whether the configuration's level is newer than this build supports.</summary>
    internal static bool IsBeyond(RaftState state, Configuration? configuration) =>
        configuration is { Epoch: > 0 } && configuration.Level > state.Options.Level;
}
