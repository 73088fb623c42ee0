using System.Collections.Generic;

namespace CoreEngine.Proposals;

/// <summary>The groups, usually few, that may have undecided fast-path proposals. Shard's thread only.</summary>
internal sealed class ProposingGroups
{
    private readonly List<GroupProposals> _groups = [];

    internal void Add(GroupProposals group)
    {
        if (!group.IsProposing)
        {
            group.IsProposing = true;
            _groups.Add(group);
        }
    }

    /// <summary>Completes timed-out proposals as Unknown.</summary>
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

    /// <summary>Completes as Unknown the group's fast-path proposals that time out by a deadline.</summary>
    internal static void End(GroupProposals group, long deadline)
    {
        while (group.Pending.TryExpire(deadline, out ulong correlation))
        {
            group.Decide(correlation, Receipts.Unknown(), default);
        }
    }

    /// <summary>The groups that do have an undecided fast-path proposal.</summary>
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
