using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Model;
using CoreEngine.Simulation.Monitoring;

namespace CoreEngine.Simulation.Faults;

/// <summary>Applies link degradations and intermittent partitions.</summary>
/// <param name="world">The world.</param>
/// <param name="later">Schedules an action after a virtual delay.</param>
internal sealed class LinkEffects(World world, Action<Action, long> later)
{
    internal void Do(in Fault fault)
    {
        (uint from, uint to) = (fault.Replica, fault.Other);
        switch (fault.Kind)
        {
            case FaultKind.SlowLink:
                world.Network.Slow(from, to, fault.Amount);
                later(() => world.Network.Slow(from, to, 0), fault.DurationNs);
                break;
            case FaultKind.Scatter:
                world.Network.ScatterNs = fault.Amount;
                later(() => world.Network.ScatterNs = 0, fault.DurationNs);
                break;
            case FaultKind.OldFrame:
                world.Monitors.Rare.Sometimes(RareState.OldFrameRepeated, world.Network.TryRepeat(from, to));
                break;
            case FaultKind.Swizzle:
                Swizzle(fault);
                break;
            default:
                throw new InvalidOperationException($"not done to links: {fault.Kind}");
        }
    }

    /// <summary>Blocks each link at a random time in the fault's first half, and restores it in the second.</summary>
    private void Swizzle(in Fault fault)
    {
        var random = new Prng(unchecked((ulong)fault.Amount));
        long half = (fault.DurationNs / 2) + 1;
        foreach ((uint from, uint to) in LinksOf(fault.Replica))
        {
            later(() => world.Network.Cut(from, to), random.Between(0, half));
            later(() => world.Network.Mend(from, to), half + random.Between(0, half));
        }
    }

    private IEnumerable<(uint From, uint To)> LinksOf(uint replica) => world.Replicas
        .Where(other => other.Id != replica)
        .SelectMany(other => new[] { (replica, other.Id), (other.Id, replica) });
}
