using System;
using System.Collections.Generic;
using CoreEngine.Model;
using CoreEngine.Simulation.Faults;

namespace CoreEngine.Simulation;

/// <summary>
/// Clients of a world: proposals on leader and followers, and reads of all levels, at a drawn rate or as a plan says.
/// </summary>
internal sealed class SimulatedLoad(World world, IReadOnlyList<Operation> planned, PlanRecorder? recorder)
{
    private static readonly TimeSpan StaleBound = TimeSpan.FromMilliseconds(400);

    private readonly Swarm? _swarm;
    private readonly Prng? _random;
    private long _nextDraw = long.MaxValue;
    private int _next;

    /// <summary>Creates a random load.</summary>
    internal SimulatedLoad(World world, Swarm swarm, Prng random, PlanRecorder? recorder)
        : this(world, [], recorder)
    {
        _swarm = swarm;
        _random = random;
        _nextDraw = world.Now;
    }

    /// <summary>When the next operation starts.</summary>
    internal long NextInstant =>
        _next < planned.Count ? long.Min(_nextDraw, World.TimeOf(planned[_next].At)) : _nextDraw;

    /// <summary>Operations started so far.</summary>
    internal long Operations { get; private set; }

    internal void Turn()
    {
        while (_next < planned.Count && planned[_next].At <= world.Instant)
        {
            Operation due = planned[_next++];
            world.NoteValue(due.Kind == OperationKind.Read ? 0 : due.Value);
            Do(due);
        }

        if (world.Now >= _nextDraw)
        {
            Draw(_swarm!, _random!);
        }
    }

    private void Draw(Swarm swarm, Prng random)
    {
        _nextDraw = world.Now + random.Between(1, 2 * swarm.BurstPeriodNs);
        SimulatedReplica replica = world[(uint)random.Between(1, world.Options.Replicas + 1)];
        replica = random.Chance(swarm.LeaderPercent, 100) ? world.Leader ?? replica : replica;
        for (long left = random.Between(1, swarm.BurstMax + 1); left > 0; left--)
        {
            bool reads = random.Chance(swarm.ReadPercent, 100);
            if (replica.IsRunning && replica.Runtime.Slots.InUse < swarm.OutstandingMax)
            {
                OperationKind kind = reads ? OperationKind.Read
                    : random.Chance(swarm.SessionPercent, 100) ? OperationKind.Session
                    : OperationKind.Propose;
                ulong value = reads ? DrawLevel(random) : world.NextValue();
                Do(new Operation(world.Instant, kind, replica.Id, value));
            }
        }
    }

    /// <summary>Half of the reads are linearizable, the others of any level.</summary>
    private static ulong DrawLevel(Prng random) =>
        random.Chance(1, 2) ? 0 : (ulong)random.Between(0, (int)ReadLevel.AsOf);

    private Read LevelOf(ulong level) => (ReadLevel)level switch
    {
        ReadLevel.Local => Read.Local,
        ReadLevel.Lease => Read.Lease,
        ReadLevel.Stale => Read.Stale(StaleBound),
        ReadLevel.StaleEntries => Read.StaleEntries(3),
        ReadLevel.AtLeast when world.Monitors.Levels.Token.IsValid => Read.AtLeast(world.Monitors.Levels.Token),
        _ => Read.Linearizable,
    };

    /// <summary>Most proposals wait for a quorum, some for less.</summary>
    private static Durability DurabilityOf(ulong value) => (value % 13) switch
    {
        5 => Durability.Memory,
        8 => Durability.LocalDurable,
        _ => Durability.QuorumDurable,
    };

    private void Do(in Operation operation)
    {
        SimulatedReplica replica = world[operation.Replica];
        if (!replica.IsRunning)
        {
            return;
        }

        // Results are reported to the checkers automatically. A crashed replica never replies.
        Operations++;
        recorder?.Operations.Add(operation);
        switch (operation.Kind)
        {
            case OperationKind.Read:
                _ = replica.CountAsync(LevelOf(operation.Value));
                break;
            case OperationKind.Session:
                world.Sessions.Act(replica, operation.Value);
                break;
            default:
                _ = replica.ProposeAsync(operation.Value, DurabilityOf(operation.Value));
                break;
        }
    }
}
