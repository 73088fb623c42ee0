using System;
using System.Collections.Generic;

namespace CoreEngine.Simulation.Faults;

/// <summary>
/// Injects and records faults, either randomly and at <see cref="Buggify"/> sites, or exactly as a plan specifies.
/// </summary>
internal sealed class FaultDriver(World world, IReadOnlyList<Fault> planned, PlanRecorder? recorder)
{
    internal static readonly int Kinds = Enum.GetValues<FaultKind>().Length;

    private readonly FaultEffects _effects = new(world);
    private readonly FaultDrawing? _drawing;
    private readonly MemberDrawing? _changes;
    private readonly Buggify? _buggify;
    private int _next;

    /// <summary>Creates a driver that injects random faults.</summary>
    internal FaultDriver(
        World world, FaultDrawing drawing, MemberDrawing changes, Buggify buggify, PlanRecorder? recorder)
        : this(world, [], recorder)
    {
        _drawing = drawing;
        _changes = changes;
        _buggify = buggify;
    }

    /// <summary>Faults injected so far, by kind.</summary>
    internal ReadOnlySpan<long> Counts => _effects.Counts;

    /// <summary>When the driver has something to do next.</summary>
    internal long NextInstant
    {
        get
        {
            long next = long.Min(_effects.NextEnd, _drawing?.Next ?? long.MaxValue);
            next = long.Min(next, _changes?.Next ?? long.MaxValue);
            next = _next < planned.Count ? long.Min(next, World.TimeOf(planned[_next].At)) : next;
            return _buggify is { Fired.Count: > 0 } ? world.Now : next;
        }
    }

    internal void Turn()
    {
        _effects.EndDue();
        while (_buggify is not null && _buggify.Fired.TryDequeue(out (BuggifySite Site, uint Replica) fired))
        {
            Do(_drawing!.Strike(world.Instant, fired.Site, fired.Replica));
        }

        while (_next < planned.Count && planned[_next].At <= world.Instant)
        {
            Do(planned[_next++]);
        }

        if (_drawing is not null && world.Now >= _drawing.Next)
        {
            Do(_drawing.Draw(world.Instant));
        }

        if (_changes is not null && world.Now >= _changes.Next)
        {
            Array.ForEach(_changes.Draw(world.Instant), fault => Do(fault));
        }
    }

    /// <summary>Stops injection and heals the network, clocks and disks. Crashed replicas stay down.</summary>
    internal void Rest()
    {
        _effects.Forget();
        _next = planned.Count;
        if (_buggify is not null)
        {
            _buggify.Fired.Clear();
            _buggify.IsOff = true;
        }

        world.Network.Heal();
        world.Network.Faults = new NetworkFaults();
        foreach (SimulatedReplica replica in world.Replicas)
        {
            replica.PausedUntil = 0;
            replica.Disk.BytesFree = long.MaxValue;
            replica.Disk.Faults.ReadsToFail = 0;
            replica.Drift(0);
            FaultEffects.SetTiming(replica, new DiskTiming());
            if (replica.IsRunning)
            {
                replica.Ring.FailAfter = -1;
            }
        }
    }

    private void Do(in Fault fault)
    {
        if (_effects.TryDo(fault))
        {
            recorder?.Faults.Add(fault);
        }
    }
}
