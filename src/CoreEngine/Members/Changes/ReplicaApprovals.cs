using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Lifecycle;
using CoreEngine.Model;

namespace CoreEngine.Members.Changes;

/// <summary>Approves one change of machines in all of this replica's HotStuff groups.</summary>
/// <remarks>Nothing here asks another replica to approve: each of f + 1 operators must give the command.</remarks>
internal static class ReplicaApprovals
{
    private static Group[] GroupsOf(IEngineHost host) => [.. GroupSteps.GroupsOf(host)
        .Where(static group => group.HotStuffStatus is not null && !group.Members.IsRemoved)];

    /// <param name="set">New members, and new keys or addresses of present ones.</param>
    internal static async Task<ReplicaChangeResult> ApproveAsync(
        IEngineHost host, IReadOnlyList<Member> set, IReadOnlyList<uint> remove, CancellationToken cancellationToken)
    {
        Group[] groups = GroupsOf(host);
        if (FindObstacle(groups, set, remove) is { } obstacle)
        {
            return new(Outcome.Refused, $"Nothing was changed: {obstacle}.");
        }

        string warning = string.Concat(remove.Except(MembersOf(groups).Select(static member => member.Replica))
            .Select(static id => $" Replica {id} was not a member."));
        if (groups.Any(group => group.HotStuffStatus?.ToleratedFaults > 0 && Apply(group, set, remove).Length < 4))
        {
            warning += " Warning: fewer than four members tolerate no fault. Add members until there are four.";
        }

        bool isEmpty = set.Count + remove.Count == 0;
        MembershipOutcome[] outcomes = await Task.WhenAll(groups.Select(
            group => group.ApproveAsync(Apply(group, set, remove), isEmpty, cancellationToken))).ConfigureAwait(false);
        if (isEmpty && outcomes.All(static it => it.Outcome != Outcome.Refused))
        {
            return outcomes.All(static it => it.Outcome == Outcome.Committed)
                ? new(Outcome.Committed, "Done. This member has no pending approval.")
                : new(Outcome.Unknown, "Not finished: this member's approvals may still stand. Repeat the command.");
        }

        string[] left = [.. groups.Zip(outcomes, Describe).OfType<string>()];
        if (left is [])
        {
            return new(Outcome.Committed, $"Done. The change is in effect in {groups.Length} group(s).{warning}");
        }

        string text = string.Join("; ", left.Take(3)) + (left.Length > 3 ? $" (and {left.Length - 3} more)" : "");
        return outcomes.All(static it => it.Outcome == Outcome.Refused)
            ? new(Outcome.Refused, $"Nothing was changed: {text}.")
            : new(Outcome.Unknown, $"Not finished: {text}. 'admin withdraw' cancels this member's approvals.{warning}");
    }

    private static string? FindObstacle(Group[] groups, IReadOnlyList<Member> set, IReadOnlyList<uint> remove)
    {
        if (groups is [])
        {
            return "this replica is not a member of a HotStuff group. Make the call on those that are";
        }

        if (set.Select(member => FindObstacle(groups, member)).OfType<string>().FirstOrDefault() is { } obstacle)
        {
            return obstacle;
        }

        bool hasKeysPerGroup = MembersOf(groups).Where(member => !set.Any(it => it.Replica == member.Replica))
            .GroupBy(static member => member.Replica, static member => member.Key)
            .Any(static keys => keys.Distinct().Count() > 1);
        if (set.Count > 0 && hasKeysPerGroup)
        {
            return "the groups have different keys for one replica. Change each with Group.ReconfigureAsync";
        }

        Group? emptied = groups.FirstOrDefault(group => Apply(group, set, remove) is []);
        return emptied is null ? null : $"group '{emptied.Name}' would lose its last member";
    }

    private static string? FindObstacle(Group[] groups, Member member)
    {
        if (member.Key is null)
        {
            return $"replica {member.Replica} needs a key in a HotStuff group. Pass its .pub file with --key, or call "
                + "Engine.ApproveReplicasAsync with Member.Key";
        }

        bool isNewKey = MembersOf(groups).Any(it => it.Replica == member.Replica && it.Key != member.Key);
        Group? without = groups.FirstOrDefault(group => group.Members.Members.All(it => it.Replica != member.Replica));
        return isNewKey && without is not null
            ? $"the new key would also add replica {member.Replica} to group '{without.Name}'. Change each of its "
                + "groups with Group.ReconfigureAsync"
            : null;
    }

    private static IEnumerable<Member> MembersOf(Group[] groups) =>
        groups.SelectMany(static group => group.Members.Members);

    private static Member[] Apply(Group group, IReadOnlyList<Member> set, IReadOnlyList<uint> remove) =>
    [
        .. group.Members.Members.ExceptBy(remove.Concat(set.Select(static it => it.Replica)), static it => it.Replica),
        .. set,
    ];

    private static string? Describe(Group group, MembershipOutcome outcome) => outcome.Outcome switch
    {
        Outcome.Committed => null,
        Outcome.Refused => $"group '{group.Name}' refused it ({outcome.Refusal})",
        _ => $"group '{group.Name}' needs the same command at {group.HotStuffStatus?.ToleratedFaults + 1} members",
    };
}
