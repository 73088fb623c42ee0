using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Members.Changes;
using CoreEngine.Model;
using CoreEngine.Releases;

namespace CoreEngine.Hosting.Admin;

/// <summary>Replaces the state of a typed group's replica with a peer's snapshot while the engine runs.</summary>
/// <remarks>A running group pauses in place. A faulted one is reopened behind the same handle. Its state machine is
/// not empty then, so it starts paused and applies nothing until the snapshot has been restored.</remarks>
internal static class GroupRebuild
{
    /// <returns>Why the group cannot be rebuilt, or null.</returns>
    internal static async Task<string?> CheckAsync(Engine engine, Group group, CancellationToken cancellationToken)
    {
        uint[] holders =
        [
            .. group.Members.Members.Where(static it => it.Kind != MemberKind.Witness).Select(static it => it.Replica),
        ];
        return GroupReleases.Of(group.Runtime) is null
            ? "only a typed state machine can be rebuilt"
            : holders.Length < 2 || !holders.Contains(engine.Replica)
            ? "this replica and at least one other must be members that hold the state; otherwise restore a backup"
            : await StateCheck.BeforeRebuildAsync(group, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Starts a rebuild. Calls for one group must not overlap.</summary>
    /// <returns>The rebuild is over once this index has been applied.</returns>
    internal static async Task<ulong> StartAsync(Engine engine, Group group)
    {
        if (group.Fault is null)
        {
            return await GroupReleases.Of(group.Runtime)!.RebuildAsync().ConfigureAwait(false);
        }

        await engine.CloseGroupAsync(group.Number).ConfigureAwait(false);
        GroupOptions options = group.Runtime.Options with { Replaces = group };
        ulong index = group.Frontiers.Committed + 1;
        _ = await engine.OpenGroupAsync(group.Name, group.Runtime.Machine, options).ConfigureAwait(false);
        return index;
    }
}
