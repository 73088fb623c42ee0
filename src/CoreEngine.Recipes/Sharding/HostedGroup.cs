using System;
using System.Threading.Tasks;
using CoreEngine.IO;
using CoreEngine.Model;
using CoreEngine.Recipes.Storage;

namespace CoreEngine.Recipes.Sharding;

/// <summary>A group of a store that is open on this replica.</summary>
internal sealed class HostedGroup(Group group, IStoreMachine machine)
{
    private const int ProbeRetryMs = 100;

    /// <summary>The map's log is short, so it counts as caught up from the start.</summary>
    private volatile bool _hasCaughtUp = machine is not DataMachine;

    internal Group Group => group;

    internal IStoreMachine Machine => machine;

    /// <summary>Whether this replica has caught up since it opened the group. Until then a call would wait for the log
    /// to be replayed, so it is better sent to a peer.</summary>
    internal bool HasCaughtUp => _hasCaughtUp;

    internal bool Owns(StoreKey key) => machine is DataMachine data && data.Owns(key);

    /// <summary>Repeats a linearizable read until it is granted or the group stops.</summary>
    /// <param name="caughtUp">Brings this replica's calls back from the peers.</param>
    internal async Task CatchUpAsync(Action caughtUp)
    {
        while (!_hasCaughtUp)
        {
            ReadResult read = await group.ReadAsync(Read.Probe).ConfigureAwait(false);
            if (read.IsGranted)
            {
                _hasCaughtUp = true;
                caughtUp();
            }
            else if (read.Refusal.Code is RefusalCode.Closing or RefusalCode.GroupFaulted)
            {
                return;
            }
            else
            {
                await Ambient.Delay(ProbeRetryMs).ConfigureAwait(false);
            }
        }
    }
}
