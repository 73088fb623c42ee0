using System;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Diagnostics;
using CoreEngine.HotStuff;

namespace CoreEngine;

/// <summary>The members that apply only to HotStuff groups.</summary>
public sealed partial class Group
{
    /// <summary>The epoch, voting state and drop counters of a HotStuff group. Null for a Raft group.</summary>
    public HotStuffStatus? HotStuffStatus => (_runtime.Driver as HotStuffDriver)?.Status;

    /// <summary>The latest 256 proofs of misbehavior that this replica has seen. They survive restarts.</summary>
    public IReadOnlyList<Evidence> Evidence => (_runtime.Driver as HotStuffDriver)?.Evidence.All ?? [];

    /// <summary>The members' approvals of lists that are not in effect, by replica ID. Empty for a Raft group.
    /// </summary>
    public IReadOnlyList<MembershipApproval> PendingApprovals => _runtime.Driver is HotStuffDriver driver
        ? MembershipApproval.Of(driver.Ledger.State)
        : [];

    /// <summary>The read with which a readiness probe shows that this replica has a quorum and has caught up.</summary>
    /// <remarks>A linearizable HotStuff read costs signatures, so it is left for a group that is in doubt.</remarks>
    internal Read ReadinessRead =>
        _runtime.Driver is HotStuffDriver { Readiness.QuorumIndex: { } index }
        && StallExplainer.Explain(_runtime.Context, _runtime.Context.Shard.FreshNow()).Failing is ProgressCondition.None
            ? Read.AtLeastIndex(index) with { IsProbe = true }
            : Read.Probe;

    /// <summary>Approves new members, keys or addresses for a HotStuff group. The change takes effect once more members
    /// than <see cref="HotStuffStatus.ToleratedFaults"/> have approved the same list. It is refused unless a quorum of
    /// the list is reachable, has caught up and holds its keys, or if it undoes a change made during the call.
    /// </summary>
    /// <param name="members">The complete new membership, each with its <see cref="Member.Key"/>.</param>
    /// <param name="cancellationToken">Stops the wait, not the approval.</param>
    /// <returns>Committed once the list is in effect and, if this replica stays a member, the old keys are no longer
    /// needed. After Unknown the approval may stand until the epoch ends; approve the current <see cref="Members"/> to
    /// withdraw it.</returns>
    /// <exception cref="ArgumentException">The list is empty, or a member is invalid or listed twice.</exception>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    [SuppressMessage("ApiDesign", "RS0026", Justification = "the overloads differ in a required parameter")]
    public Task<MembershipOutcome> ReconfigureAsync(
        IReadOnlyList<Member> members, CancellationToken cancellationToken = default) =>
        MembershipCalls.ApproveAsync(_runtime, members, mayWithdraw: true, cancellationToken);

    /// <summary>Approves the list that results from applying a change to a HotStuff group's current members. An
    /// approval that has not taken effect within the proposal timeout is withdrawn.</summary>
    /// <param name="change">Quorum sizes and joint consensus are not supported.</param>
    /// <param name="cancellationToken">Stops the wait, not the approval.</param>
    /// <returns>Committed once the list is in effect and, if this replica stays a member, the old keys are no longer
    /// needed.</returns>
    /// <inheritdoc cref="ReconfigureAsync(IReadOnlyList{Member}, CancellationToken)" path="/exception"/>
    [SuppressMessage("ApiDesign", "RS0026", Justification = "the overloads differ in a required parameter")]
    public Task<MembershipOutcome> ReconfigureAsync(
        MembershipChange change, CancellationToken cancellationToken = default) =>
        MembershipCalls.ApproveAsync(_runtime, change, cancellationToken);

    internal Task<MembershipOutcome> ApproveAsync(Member[] members, bool mayWithdraw, CancellationToken token) =>
        MembershipCalls.ApproveAsync(_runtime, members, mayWithdraw, token);

    /// <summary>Votes to let a HotStuff group's members sign checkpoints although the previous members never endorsed
    /// them, because their keys are lost. It takes effect once every member has voted. From then on, verifiers and
    /// joining replicas must trust the current members' keys, since earlier ones no longer lead to them.</summary>
    /// <returns>Committed once the members sign checkpoints, and without a vote if they already do. After Unknown the
    /// vote may stand.</returns>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public Task<MembershipOutcome> RestartSignersAsync(CancellationToken cancellationToken = default) =>
        MembershipCalls.RestartSignersAsync(_runtime, cancellationToken);
}
