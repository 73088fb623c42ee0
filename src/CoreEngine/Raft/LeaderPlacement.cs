using System;
using CoreEngine.Protocol.Membership;
using CoreEngine.Protocol.Raft;

namespace CoreEngine.Raft;

/// <summary>Decides when a healthy leader makes way for a member in a preferred zone, or near the writers.</summary>
/// <remarks>Pure. A successor may hand the group back for a reason that is invisible here, such as a full disk or other
/// settings, so each recent handover doubles the wait for the next.</remarks>
internal sealed class LeaderPlacement(RaftState state, bool followsWriters)
{
    /// <summary>A successor must be stable for a window, and its region busy for two.</summary>
    private const int WindowSteps = 16;
    private const int ProposalsPerWindowMin = 4;
    private const int DoublingsMax = 6;

    /// <summary>Handovers are forgotten after this many of the lengthened waits without another.</summary>
    private const int ForgetAfter = 16;

    private int _doublings;
    private long _handoverNs;

    /// <summary>Call it once per step.</summary>
    /// <returns>The replica that should lead, or 0 for this one.</returns>
    internal uint Choose(FollowerWatch followers, long nowNs)
    {
        if (followsWriters && followers.Steps % WindowSteps == 0)
        {
            EndWindow(followers.Members);
        }

        long quietSteps = (nowNs - _handoverNs) / state.Options.ElectionMinNs;
        _doublings = quietSteps < ForgetAfter * (WindowSteps << _doublings) ? _doublings : 0;
        int chosen = -1;
        for (int i = 0; i < followers.Members.Length; i++)
        {
            bool isFit = followers.Members[i].StableSteps >= WindowSteps << _doublings
                && LeaderTransfer.MayLead(state, i);
            if (isFit && IsWanted(i, followers.Members[i]) && (chosen < 0 || LeaderRank.Compare(state, i, chosen) < 0))
            {
                chosen = i;
            }
        }

        return chosen < 0 ? 0 : state.Quorum.ReplicaAt(chosen);
    }

    internal void CountHandover(long nowNs) =>
        (_doublings, _handoverNs) = (int.Min(_doublings + 1, DoublingsMax), nowNs);

    /// <summary>Requiring two thirds keeps the leader in place while two regions write about equally.</summary>
    private void EndWindow(FollowerWatch.Record[] members)
    {
        ReadOnlySpan<ConfigurationMember> rows = state.Configuration.Members;
        for (int i = 0; i < members.Length; i++)
        {
            ReadOnlySpan<char> region = LeaderRank.RegionOf(rows[i].Zone);
            (long inside, long total) = (0, 0);
            for (int other = 0; other < members.Length; other++)
            {
                inside += LeaderRank.IsIn(rows[other].Zone, region) ? members[other].Proposals : 0;
                total += members[other].Proposals;
            }

            bool isBusy = inside >= ProposalsPerWindowMin && 3 * inside >= 2 * total
                && !LeaderRank.IsIn(rows[state.Self].Zone, region);
            members[i].BusyWindows = isBusy ? members[i].BusyWindows + 1 : 0;
        }

        Array.ForEach(members, static member => member.Proposals = 0);
    }

    // A leader that follows the writers treats all listed zones alike, or the two rules would undo each other.
    private bool IsWanted(int member, FollowerWatch.Record record)
    {
        (int own, int other) = (LeaderRank.PreferenceOf(state, state.Self), LeaderRank.PreferenceOf(state, member));
        return followsWriters && (own == LeaderRank.Unlisted) == (other == LeaderRank.Unlisted)
            ? record.BusyWindows >= 2 << _doublings
            : other < own;
    }
}
