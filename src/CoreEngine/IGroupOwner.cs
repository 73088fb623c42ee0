using System.Collections.Generic;
using System.Threading;
using System.Threading.Tasks;

namespace CoreEngine;

/// <summary>A component that creates and places groups of its own, such as a sharded store. The engine leaves those
/// groups to it in operations on the whole cluster. See <see cref="Engine.Register"/>.</summary>
internal interface IGroupOwner
{
    /// <summary>The component's permanent name, equal on all replicas.</summary>
    string Name { get; }

    /// <summary>Whether a group of this name belongs to the component.</summary>
    bool Owns(string group);

    /// <summary>Whether the component replaces one of its groups instead of changing its members. Otherwise
    /// <see cref="Engine.ChangeReplicasAsync"/> treats the group like any other.</summary>
    bool HasFixedMembers(string group) => false;

    /// <summary>Whether a replica that lost its disk opens a group with fixed members again by itself. The engine then
    /// replaces that member within the group, instead of reporting the group as degraded.</summary>
    bool HealsInPlace(string group) => false;

    /// <summary>Takes a short step towards placing the groups with fixed members. It is called repeatedly on the
    /// coordinating replica, after the new replicas were added and before the old ones are removed.</summary>
    /// <param name="change">The change.</param>
    /// <param name="members">The cluster's members after it.</param>
    /// <param name="degraded">The IDs of the groups that have lost a member's disk or were recovered by force.</param>
    /// <param name="isCheck">True before the change begins: change nothing, and return a reason to refuse it.</param>
    /// <param name="cancellationToken">Fires when the change is abandoned or the engine closes.</param>
    /// <returns>A progress line, or null if nothing is left to do.</returns>
    Task<string?> MoveGroupsAsync(
        ReplicaChange change,
        IReadOnlyList<uint> members,
        IReadOnlySet<uint> degraded,
        bool isCheck,
        CancellationToken cancellationToken) => Task.FromResult<string?>(null);

    /// <summary>Looks for state that a forced recovery could not bring back. It is called on the coordinating replica,
    /// after the surviving groups were recovered.</summary>
    /// <param name="surviving">The IDs of the groups that a running member has open.</param>
    /// <param name="cancellationToken">Fires when the caller stops waiting.</param>
    /// <returns>What is lost and the remedy, or null if nothing is.</returns>
    Task<string?> FindLossAsync(IReadOnlySet<uint> surviving, CancellationToken cancellationToken) =>
        Task.FromResult<string?>(null);

    /// <summary>Supplies the component's whole state to <see cref="Engine.BackupAsync"/>, as at least one group.
    /// </summary>
    /// <remarks>The first group is requested before the backup's first byte. A restore stores every group on every
    /// replica under the name <c>NAME@*</c>. The component then opens each under any name that starts with
    /// <c>NAME@</c>, or deletes it.</remarks>
    /// <exception cref="BackupException">The state cannot be saved whole.</exception>
    IAsyncEnumerable<SavedGroup> BackupAsync(CancellationToken cancellationToken);
}
