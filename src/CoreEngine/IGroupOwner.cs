using System.Collections.Generic;
using System.Threading;

namespace CoreEngine;

/// <summary>A component that creates and places groups of its own, such as a sharded store. The engine leaves those
/// groups to it in operations on the whole cluster. See <see cref="Engine.Register"/>.</summary>
public interface IGroupOwner
{
    /// <summary>The component's permanent name, equal on all replicas.</summary>
    string Name { get; }

    /// <summary>Whether a group of this name belongs to the component.</summary>
    bool Owns(string group);

    /// <summary>Supplies the component's whole state to <see cref="Engine.BackupAsync"/>, as at least one group.
    /// </summary>
    /// <remarks>The first group is requested before the backup's first byte. A restore stores every group on every
    /// replica under the name <c>NAME@*</c>. The component then opens each under any name that starts with
    /// <c>NAME@</c>, or deletes it.</remarks>
    /// <exception cref="BackupException">The state cannot be saved whole.</exception>
    IAsyncEnumerable<SavedGroup> BackupAsync(CancellationToken cancellationToken);
}
