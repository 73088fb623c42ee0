using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Checkpoints;
using CoreEngine.IO;
using CoreEngine.Loop;
using CoreEngine.Model;
using CoreEngine.Protocol.Membership;
using CoreEngine.Releases;

namespace CoreEngine.HotStuff;

/// <summary>Any thread: validates the application's membership calls and passes them to the group's turn.</summary>
internal static class MembershipCalls
{
    private static readonly Refusal Unsupported = new(RefusalCode.NotSupportedByProtocol);

    /// <param name="mayWithdraw">Whether a list of the current members withdraws this replica's approval.</param>
    internal static Task<MembershipOutcome> ApproveAsync(
        GroupRuntime group, IReadOnlyList<Member> members, bool mayWithdraw, CancellationToken token)
    {
        ArgumentNullException.ThrowIfNull(members);
        if (group.Driver is not HotStuffDriver driver)
        {
            return Refuse(Unsupported);
        }

        Roster basis = driver.Ledger.State.Roster;
        var request = new ApprovalRequest(Roster.Of(basis.Ring.Scheme, members), basis, null, mayWithdraw);
        WarnOfPriorities(group, members);
        return new RemovalGuard(group.Context, GroupReleases.Of(group)).RunAsync(
            [.. members.Select(static member => member.Replica)],
            () => PostAsync(group, done => driver.Reconfigurations.Start(request, done), token),
            token);
    }

    internal static Task<MembershipOutcome> ApproveAsync(
        GroupRuntime group, MembershipChange change, CancellationToken token)
    {
        ArgumentNullException.ThrowIfNull(change);
        if (group.Driver is not HotStuffDriver driver
            || change.GridFailures is not null
            || change is not { ElectionSize: null, CommitSize: null, StaysJoint: false, Leave: false })
        {
            return Refuse(Unsupported);
        }

        if (change.Set.Any(member => member is null || change.Remove.Contains(member.Replica)))
        {
            throw new ArgumentException("Set contains null, or a replica that is also removed.", nameof(change));
        }

        // A replica that was just removed is accepted, because the other approvals may have sufficed.
        LedgerState state = driver.Ledger.State;
        Roster basis = state.Roster;
        if (change.Remove.Where(id => basis.KeyOf(id) is null).Except(state.Removed).ToArray() is [uint unknown, ..])
        {
            return Refuse(new Refusal(RefusalCode.NoSuchMember, unknown));
        }

        uint[] replaced = [.. change.Remove, .. change.Set.Select(static member => member.Replica)];
        Member[] members = [.. basis.ToMembers().ExceptBy(replaced, static member => member.Replica), .. change.Set];
        var request = new ApprovalRequest(Roster.Of(basis.Ring.Scheme, members), basis, change, MayWithdraw: true);
        WarnOfPriorities(group, members);
        return new RemovalGuard(group.Context, GroupReleases.Of(group)).RunAsync(
            change, () => PostAsync(group, done => driver.Reconfigurations.Start(request, done), token), token);
    }

    internal static Task<MembershipOutcome> RestartSignersAsync(GroupRuntime group, CancellationToken token)
    {
        if (group.Driver is not HotStuffDriver driver)
        {
            return Refuse(Unsupported);
        }

        return PostAsync(group, Vote, token);

        void Vote(TaskCompletionSource<MembershipOutcome> done) => GroupCheckpoints.Of(group)!.Handover.Restart(
            () => done.SetResult(new(Outcome.Committed, driver.Ledger.State.EpochIndex, default)),
            _ => done.SetResult(new(Outcome.Unknown, 0, default)));
    }

    /// <summary>A priority is not rejected, because 0.2.0 accepted it.</summary>
    private static void WarnOfPriorities(GroupRuntime group, IEnumerable<Member> members)
    {
        foreach (Member member in members.Where(static member => member.Priority != Configuration.PriorityDefault))
        {
            string warning = $"the Priority of replica {member.Replica} has no effect: HotStuff's members lead in turn";
            group.Inbox.Post(() => group.Context.Report(LogEvent.OptionIgnored, warning), static _ => { });
        }
    }

    private static Task<MembershipOutcome> Refuse(Refusal refusal) =>
        Task.FromResult(new MembershipOutcome(Outcome.Refused, 0, refusal));

    /// <summary>Does not wait for a pending handover, which the call may be meant to repair.</summary>
    private static Task<MembershipOutcome> PostAsync(
        GroupRuntime group, Action<TaskCompletionSource<MembershipOutcome>> start, CancellationToken token)
    {
        token.ThrowIfCancellationRequested();
        var done = new TaskCompletionSource<MembershipOutcome>(TaskCreationOptions.RunContinuationsAsynchronously);
        group.Inbox.Post(() => start(done), refusal => done.SetResult(new(Outcome.Refused, 0, refusal)));
        return done.Task.WaitAsync(token);
    }
}
