using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;

namespace CoreEngine;

/// <summary>The cluster's machines, and how they change.</summary>
public sealed partial class Engine
{
    /// <summary>The cluster's current members as far as this replica knows, in order of ID. It is empty while this
    /// replica waits to be added.</summary>
    public IReadOnlyList<Member> Members =>
        [.. Groups.SelectMany(static it => it.Members.Members).DistinctBy(it => it.Replica).OrderBy(it => it.Replica)];

    /// <summary>The unfinished change that this replica coordinates, or null.</summary>
    public ReplicaChange? PendingReplicaChange => null;

    /// <summary>Adds, replaces or retires machines in all groups, documents and stores.</summary>
    /// <remarks>New replicas become voters before old ones are removed. Once it has begun, the change continues in
    /// the background, also after a restart of this replica. Repeating the call on any member is harmless.</remarks>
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
        CancellationToken cancellationToken = default) => throw new NotSupportedException();

    /// <summary>Stops the <see cref="PendingReplicaChange"/>. Its completed steps are not undone.</summary>
    /// <returns>False if this replica coordinates no change.</returns>
    public Task<bool> AbandonReplicaChangeAsync() => throw new NotSupportedException();

    /// <summary>After a majority is permanently lost, makes this replica the only member of each of its groups that
    /// has no quorum. See <see cref="Group.ForceRecoverAsync"/>. Then call <see cref="ChangeReplicasAsync"/>.</summary>
    /// <param name="acceptDataLoss">Must be true, to confirm that acknowledged commands may be lost.</param>
    /// <param name="cancellationToken">Stops the wait, not the recovery.</param>
    /// <exception cref="ArgumentException"><paramref name="acceptDataLoss"/> is false.</exception>
    public Task<ReplicaChangeResult> ForceRecoverAsync(
        bool acceptDataLoss, CancellationToken cancellationToken = default) => throw new NotSupportedException();
}
