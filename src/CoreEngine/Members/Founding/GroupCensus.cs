using System.Collections.Generic;
using System.Linq;
using CoreEngine.Lifecycle;

namespace CoreEngine.Members.Changes;

/// <summary>Collects the groups that exist during a change, so that no later majority takes one of them for new.
/// </summary>
/// <remarks>Each group has formed on a majority. So it is known to any majority whose own records are complete.
/// </remarks>
internal sealed class GroupCensus
{
    private readonly SortedSet<uint> _groups = [];
    private bool _isComplete;

    /// <summary>Null until enough members have answered.</summary>
    internal uint[]? Groups => _isComplete ? [.. _groups] : null;

    /// <param name="members">The members, with the newcomers that some group lists already.</param>
    internal void Add(ChangePlan plan, uint[] members, ChangeReply[] replies)
    {
        StoredGroups[] answers =
            [.. replies.Select(static it => it.Stored).OfType<StoredGroups>().Where(it => !plan.Adds(it.Replica))];
        _groups.UnionWith(answers.SelectMany(static it => it.Groups));
        uint[] earlier = [.. members.Where(id => !plan.Adds(id))];
        _isComplete |= answers.Length == earlier.Length
            || 2 * answers.Count(static it => it.IsComplete) > earlier.Union(plan.Remove).Count();
    }
}

/// <param name="Groups">The replicated groups that a replica stores or has been told of.</param>
/// <param name="IsComplete">It was told of all that existed at its last change of machines.</param>
internal sealed record StoredGroups(uint Replica, uint[] Groups, bool IsComplete)
{
    internal static StoredGroups Of(IEngineHost host, IEnumerable<uint> closed)
    {
        uint[]? known = host.Roster.Record.Current.KnownGroups;
        uint[] groups = [.. host.ReplicatedGroups().Select(static it => it.Id).Union(closed).Union(known ?? [])];
        return new(host.Options.Replica, groups, IsComplete: known is not null);
    }
}
