using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Lifecycle;
using CoreEngine.Model;
using CoreEngine.Protocol.Membership;

namespace CoreEngine.Members.Changes;

/// <summary>One replica's part of a forced recovery.</summary>
/// <param name="groups">Those that list this replica's directory.</param>
internal sealed class RecoverySteps(uint self, Group[] groups, ChangeRequest request, CancellationToken token)
{
    /// <summary>Shorter than the coordinator's wait for a survey.</summary>
    private static readonly TimeSpan ReadTimeout = TimeSpan.FromSeconds(1);

    internal Task<RecoveryView[]> SurveyAsync() => Task.WhenAll(groups.Select(ViewAsync));

    internal async Task<ChangeReply> ForceAsync(UnopenedGroup[] closed)
    {
        Group[] lost = Array.FindAll(groups, IsSurvivor);
        MembershipOutcome[] outcomes = await Task.WhenAll(
            lost.Select(group => group.ForceRecoverAsync(acceptDataLoss: true, token))).ConfigureAwait(false);
        (Group Group, MembershipOutcome Result)[] all = [.. lost.Zip(outcomes)];
        string? obstacle = all.Where(static it => it.Result.Outcome != Outcome.Committed)
            .Select(static it => $"group '{it.Group.Name}' is not recovered ({it.Result.Refusal})").FirstOrDefault();
        uint[] begun = [.. from it in all where it.Result.Outcome != Outcome.Refused select it.Group.Number];
        IEnumerable<GroupJoin> unrecovered = closed
            .Where(it => it.Members.Find(self) is not null && !CanElect(it.Members))
            .Select(it => new GroupJoin(self, it.Id, it.Label));
        return new(obstacle, begun, [], Closed: [.. unrecovered]);
    }

    private async Task<RecoveryView> ViewAsync(Group group)
    {
        var view = new RecoveryView(self, group.Number, group.Name, group.Members.Epoch, IsSurvivor(group));
        if (request.Running is [] || CanElect(group.Runtime.Configuration) || group.Status.Leader == 0)
        {
            return view;
        }

        Read level = Read.Linearizable.Within(ReadTimeout) with { IgnoresDispute = true };
        ReadResult read = await group.ReadAsync(level, token).ConfigureAwait(false);
        return read.IsGranted ? view with { Leader = group.Status.Leader } : view;
    }

    private bool CanElect(Configuration now) => QuorumSystem.HasQuorum(now, row => request.Runs(now, row.Replica));

    /// <summary>Of the running members of a group without a quorum, exactly one recovers it. Voters come first, because
    /// a learner may lack more.</summary>
    private bool IsSurvivor(Group group)
    {
        Configuration now = group.Runtime.Configuration;
        uint survivor = request.Running.Where(id => now.Find(id) is { HasData: true } && request.Runs(now, id))
            .OrderBy(id => !now.Find(id)!.MayLead).FirstOrDefault();
        return survivor == self && !CanElect(now);
    }
}
