using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;

namespace CoreEngine.Recipes.Sharding;

/// <summary>A replica's background work: it follows the map, opens and deletes data groups, and runs the mover.
/// </summary>
internal sealed class StoreNode(IReplicaPort port, StoreRouter router, StoreSettings settings)
{
    private const int BusyPollMs = 100;
    private const int IdlePollMs = 1000;

    private readonly Mover _mover = new(port, router, settings);
    private volatile TaskCompletionSource _woken = new();

    /// <summary>Runs until it is cancelled.</summary>
    internal async Task RunAsync(CancellationToken cancellationToken)
    {
        port.Woken = () => _woken.TrySetResult();
        Task moving = Task.CompletedTask;
        try
        {
            while (true)
            {
                cancellationToken.ThrowIfCancellationRequested();
                _woken = new();
                MapState? map = await FollowMapAsync(cancellationToken).ConfigureAwait(false);
                if (moving.IsCompleted)
                {
                    await moving.ConfigureAwait(false);
                    moving = map is { OutdatedBy: 0 }
                        ? _mover.RunAsync(map, cancellationToken)
                        : _mover.DeliverFrozenAsync(cancellationToken);
                }

                Task poll = router.DelayAsync(map is { HasWork: false } ? IdlePollMs : BusyPollMs, cancellationToken);
                _ = await Task.WhenAny(_woken.Task, poll).ConfigureAwait(false);
            }
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            await moving.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private async Task<MapState?> FollowMapAsync(CancellationToken cancellationToken)
    {
        // The local groups come first: their versions are what exposes a map that was rolled back.
        bool isReplaying = port.IsReplaying;
        IReadOnlyList<GroupState> hosted = port.Hosted;
        foreach (GroupState group in hosted)
        {
            router.Routes.Learn(group);
        }

        MapState? map = await router.ReadMapAsync(cancellationToken).ConfigureAwait(false);
        if (isReplaying)
        {
            // Nothing has exposed such a map yet, and following it would open retired groups again.
            return null;
        }

        if (map is not { OutdatedBy: 0 })
        {
            return map;
        }

        HashSet<uint> open = [.. hosted.Select(static group => group.Self.Group)];
        foreach (Placement group in map.Groups.Values)
        {
            if (open.Remove(group.Group))
            {
                router.Routes.HostsOf(group.Group)?.PreferSelf();
            }
            else if (group.Replicas.Contains(port.Replica))
            {
                await port.OpenAsync(group).ConfigureAwait(false);
            }
        }

        // A group that the map has never heard of is not retired, and may hold the only copy of its keys.
        foreach (uint retired in open.Where(group => group < map.NextGroup).Order())
        {
            port.Delete(retired);
        }

        port.DeleteRestored(map);
        return map;
    }
}
