using System.Collections.Generic;

namespace CoreEngine.Proposals;

/// <summary>The groups whose plain proposals may stand undecided in the log: few of many, mostly.</summary>
/// <remarks>Shard's thread only.</remarks>
internal sealed class ProposingGroups
{
    private readonly List<GroupProposals> _groups = [];

    /// <summary>A group has taken proposals into its log.</summary>
    internal void Add(GroupProposals group)
    {
        if (!group.IsProposing)
        {
            group.IsProposing = true;
            _groups.Add(group);
        }
    }

    /// <summary>Ends as Unknown what has waited for too long.</summary>
    internal void Expire(long nowNs)
    {
        for (int i = _groups.Count - 1; i >= 0; i--)
        {
            GroupProposals group = _groups[i];
            End(group, nowNs);
            if (group.Pending.Undecided == 0)
            {
                group.IsProposing = false;
                _groups[i] = _groups[^1];
                _groups.RemoveAt(_groups.Count - 1);
            }
        }
    }

    /// <summary>Ends as Unknown what a group would give up until then.</summary>
    internal static void End(GroupProposals group, long deadline)
    {
        while (group.Pending.TryGiveUp(deadline, out ulong correlation))
        {
            group.Decide(correlation, Receipts.Unknown(), default);
        }
    }

    /// <summary>The groups that have such a proposal.</summary>
    internal IEnumerable<GroupProposals> Waiting()
    {
        foreach (GroupProposals group in _groups)
        {
            if (group.Pending.Undecided > 0)
            {
                yield return group;
            }
        }
    }
}
