using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Members.Changes;
using CoreEngine.Model;

namespace CoreEngine;

/// <summary>The cluster's machines, and how they change.</summary>
public sealed partial class Engine
{
    /// <summary>The cluster's current members as far as this replica knows, in order of ID. It is empty while this
    /// replica waits to be added.</summary>
    /// <remarks>They are the members of the groups that were opened without <see cref="GroupOptions.InitialMembers"/>.
    /// Until such a group has formed, they are this replica and its peers.</remarks>
    public IReadOnlyList<Member> Members => _host.Members;

    /// <summary>The unfinished change that this replica coordinates, or null.</summary>
    public ReplicaChange? PendingReplicaChange => _host.Changes.Pending;

    /// <summary>Adds, replaces or retires machines in all groups, documents and stores.</summary>
    /// <remarks>New replicas become voters before old ones are removed. Once it has begun, the change continues in
    /// the background, also after a restart of this replica. Repeating the call on any member is harmless.
    /// With HotStuff it can only remove, and works like <see cref="ApproveReplicasAsync"/>.</remarks>
    /// <param name="add">Running replicas of this cluster that were started with <see cref="EngineOptions.Join"/>.
    /// </param>
    /// <param name="remove">Replicas to retire, running or not. List a replica that lost its disk in both.</param>
    /// <param name="progress">Is told of each step.</param>
    /// <param name="cancellationToken">Stops the wait, not the change.</param>
    /// <returns>Refused if a group would lose its quorum or a new replica cannot be reached. Unknown if a step has
    /// been stuck for a while; the change then stays pending.</returns>
    /// <exception cref="ArgumentException">Both lists are empty, or an ID or address is invalid or repeated.
    /// </exception>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public Task<ReplicaChangeResult> ChangeReplicasAsync(
        IReadOnlyList<Peer> add,
        IReadOnlyList<uint> remove,
        IProgress<string>? progress = null,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(add);
        ArgumentNullException.ThrowIfNull(remove);
        OptionsCheck.Require(add.Count + remove.Count > 0, nameof(add), "or remove must name a replica");
        OptionsCheck.Require(AreValid([.. remove]), nameof(remove), "must have distinct replica IDs from 1");
        OptionsCheck.Require(
            AreValid([.. add.Select(static peer => peer?.Replica ?? 0)]) && add.All(static peer =>
                Peer.TryParseEndPoint($"{peer.EndPoint}", out _) && !MemberAddress.IsWildcard(peer.EndPoint)),
            nameof(add),
            "must have distinct replica IDs from 1, and addresses that other replicas can connect to");
        return _host.Changes.ChangeAsync(new(add, remove), progress, cancellationToken);
    }

    /// <summary>Approves a change of machines or keys in every HotStuff group of which this replica is a member. It
    /// takes effect in a group once f + 1 members have made the same call.</summary>
    /// <param name="set">New members, and new keys of present ones. Each needs its <see cref="Member.Key"/>.</param>
    /// <param name="remove">Replicas to retire. If both lists are empty, this replica withdraws its approvals.</param>
    /// <param name="cancellationToken">Stops the wait, not the approval.</param>
    /// <returns>Unknown if the change is not in effect in all groups yet. Repeating the call is harmless.</returns>
    /// <exception cref="ArgumentException">An ID, key or address is invalid or repeated.</exception>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public Task<ReplicaChangeResult> ApproveReplicasAsync(
        IReadOnlyList<Member> set, IReadOnlyList<uint> remove, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(set);
        ArgumentNullException.ThrowIfNull(remove);
        const string Distinct = "must have distinct replica IDs from 1";
        OptionsCheck.Require(AreValid([.. set.Select(static member => member?.Replica ?? 0)]), nameof(set), Distinct);
        OptionsCheck.Require(AreValid([.. remove]), nameof(remove), Distinct);
        return ReplicaApprovals.ApproveAsync(_host, set, remove, cancellationToken);
    }

    /// <summary>Stops the <see cref="PendingReplicaChange"/>. Its completed steps are not undone.</summary>
    /// <returns>False if this replica coordinates no change.</returns>
    public Task<bool> AbandonReplicaChangeAsync() => _host.Changes.StopAsync(abandons: true);

    /// <summary>After a majority is permanently lost, reduces every group without a quorum to one running voter: this
    /// replica if it is one. Then call <see cref="ChangeReplicasAsync"/>.</summary>
    /// <remarks>Writes that this replica lacks are lost, so choose the survivor with the most recent log. It is refused
    /// if every group has a quorum. If a store has lost every replica of a range, the other groups are recovered, and
    /// the result is not Committed.</remarks>
    /// <param name="acceptDataLoss">Must be true, to confirm that acknowledged commands may be lost.</param>
    /// <param name="cancellationToken">Stops the wait, not the recovery.</param>
    /// <exception cref="ArgumentException"><paramref name="acceptDataLoss"/> is false.</exception>
    public Task<ReplicaChangeResult> ForceRecoverAsync(
        bool acceptDataLoss, CancellationToken cancellationToken = default)
    {
        OptionsCheck.Require(acceptDataLoss, nameof(acceptDataLoss), "must be true: acknowledged commands may be lost");
        return _host.Changes.ForceAsync(cancellationToken);
    }

    private static bool AreValid(uint[] ids) =>
        ids.Length <= Limits.ReplicasMax && ids.Except([0u]).Count() == ids.Length;
}
