using System.Threading.Tasks;

namespace CoreEngine.Recipes.Sharding;

/// <summary>A group of a store that is open on this replica.</summary>
internal sealed class HostedGroup(Group group, IStoreMachine machine)
{
    /// <summary>A linearizable read, which is granted once this replica has caught up. The map's log is short.
    /// </summary>
    private volatile Task<bool> _probe = machine is DataMachine ? ProbeAsync(group) : Task.FromResult(true);

    internal Group Group => group;

    internal IStoreMachine Machine => machine;

    /// <summary>Whether this replica has caught up since it opened the group. Until then a call would wait for the log
    /// to be replayed, so it is better sent to a peer.</summary>
    internal bool HasCaughtUp()
    {
        Task<bool> probe = _probe;
        if (!probe.IsCompleted)
        {
            return false;
        }

        bool isGranted = probe.GetAwaiter().GetResult();
        if (!isGranted)
        {
            _probe = ProbeAsync(group);
        }

        return isGranted;
    }

    private static async Task<bool> ProbeAsync(Group group) =>
        (await group.ReadAsync(Read.Linearizable).ConfigureAwait(false)).IsGranted;
}
