using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Lifecycle;
using CoreEngine.Model;

namespace CoreEngine.Reconfiguration;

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

        MembershipOutcome[] outcomes = await Task.WhenAll(groups.Select(
            group => group.ReconfigureAsync(Apply(group, set, remove), cancellationToken))).ConfigureAwait(false);
        string[] left = [.. groups.Zip(outcomes, Describe).OfType<string>()];
        if (left is [])
        {
            return new(Outcome.Committed, $"Done. The change is in effect in {groups.Length} group(s).");
        }

        string text = string.Join("; ", left.Take(3)) + (left.Length > 3 ? $" (and {left.Length - 3} more)" : "");
        return outcomes.All(static it => it.Outcome == Outcome.Refused)
            ? new(Outcome.Refused, $"Nothing was changed: {text}.")
            : new(Outcome.Unknown, $"Not finished: {text}. 'admin withdraw' cancels this member's approvals.");
    }

    private static string? FindObstacle(Group[] groups, IReadOnlyList<Member> set, IReadOnlyList<uint> remove)
    {
        Member[] present = [.. groups.SelectMany(static group => group.Members.Members)];
        bool hasKeysPerGroup = present.Where(member => !set.Any(it => it.Replica == member.Replica))
            .GroupBy(static member => member.Replica, static member => member.Key)
            .Any(static keys => keys.Distinct().Count() > 1);
        return groups is [] ? "this replica is not a member of a HotStuff group. Make the call on those that are"
            : set.FirstOrDefault(static it => it.Key is null) is { } keyless
                ? $"replica {keyless.Replica} needs a key in a HotStuff group. Pass its .pub file with --key, or call "
                    + "Engine.ApproveReplicasAsync with Member.Key"
            : set.Count > 0 && hasKeysPerGroup
                ? "the groups have different keys for one replica. Change each with Group.ReconfigureAsync"
            : groups.FirstOrDefault(group => Apply(group, set, remove) is []) is { } emptied
                ? $"group '{emptied.Name}' would lose its last member"
            : null;
    }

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
