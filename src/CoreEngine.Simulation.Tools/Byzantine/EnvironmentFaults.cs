using System;
using System.Linq;
using CoreEngine.Model;

namespace CoreEngine.Simulation.Byzantine;

/// <summary>Injects process, network, clock, validator and disk faults into honest and faulty replicas alike.</summary>
internal sealed class EnvironmentFaults(ByzantineWorld world, Prng random)
{
    private const long Millisecond = ByzantineWorld.Millisecond;

    /// <summary>Corruption can cost a replica its vote permanently, so it strikes only one.</summary>
    private readonly ByzantineReplica _corruptible = random.Pick(world.Honest);
    private bool _isHealed;

    private enum Kind
    {
        Kill,
        PowerLoss,
        PowerLossAfterSigning,
        PowerLossEverywhere,
        Pause,
        ClockStep,
        WrongClock,
        WrongClockEverywhere,
        ValidatorChange,
        Partition,
        Isolation,
        OneWayLink,
        LossyNetwork,
        SlowDisk,
        FailedSync,
        FullDisk,
        FullDiskEverywhere,
        Corruption,
    }

    internal void Start()
    {
        // Each run leaves out some kinds, so that the others occur in denser combinations.
        Kind[] kinds = [Kind.Partition, .. Enum.GetValues<Kind>().Where(_ => random.Chance(1, 2))];
        world.Repeat(random, random.Pick([200, 500, 1500]) * Millisecond, () => Inject(random.Pick(kinds)));
        world.Repeat(random, 500 * Millisecond, RestartStopped);
        foreach (ByzantineReplica replica in world.Replicas.Where(_ => kinds.Contains(Kind.ValidatorChange)))
        {
            replica.RejectedLength = random.Pick([0, Workload.DisputedLength]);
        }
    }

    /// <summary>Ends all faults. Corrupt bytes, small volumes and differing validators remain.</summary>
    internal void Heal()
    {
        _isHealed = true;
        HealNetwork();
        foreach (ByzantineReplica replica in world.Replicas)
        {
            (replica.Ring.FailAfter, replica.Disk.BytesFree, replica.WallOffsetNs) = (-1, long.MaxValue, 0);
        }

        world.StartAll();
    }

    private void Inject(Kind kind)
    {
        ByzantineReplica replica = kind == Kind.Corruption ? _corruptible : random.Pick(world.Replicas);
        if (_isHealed || !replica.IsRunning)
        {
            return;
        }

        long durationNs = random.Between(1, random.Pick([10, 500, 3000]) * Millisecond);
        world.Count($"fault {kind}");
        world.Trace.Say(world.Now, replica.Address, $"fault {kind} for {durationNs / Millisecond} ms");
        switch (kind)
        {
            case < Kind.Partition:
                InjectProcessFault(kind, replica, durationNs);
                break;
            case < Kind.SlowDisk:
                InjectNetworkFault(kind, replica, durationNs);
                break;
            default:
                InjectDiskFault(kind, replica, durationNs);
                break;
        }
    }

    private void InjectProcessFault(Kind kind, ByzantineReplica replica, long durationNs)
    {
        switch (kind)
        {
            case Kind.PowerLossAfterSigning when replica.IsHonest:
                replica.Outgoing = frame => CrashIfSigned(replica, frame);
                break;
            case Kind.PowerLossEverywhere:
                Array.ForEach(world.Replicas, each => Crash(each, losesPower: true, random.Between(0, durationNs)));
                break;
            case Kind.Pause:
                replica.PausedUntil = world.Now + durationNs;
                break;
            case Kind.ClockStep:
                replica.WallOffsetNs = random.Between(-10_000, 10_000) * Millisecond;
                world.After(durationNs, () => replica.WallOffsetNs = 0);
                break;
            case Kind.WrongClock or Kind.WrongClockEverywhere:
                // Beyond MaxClockSkew, and often until the faults end.
                long offsetNs = random.Pick([-1, 1]) * random.Pick([6, 30, 3600]) * ByzantineWorld.Second;
                ByzantineReplica[] struck = kind == Kind.WrongClock ? [replica] : world.Replicas;
                Array.ForEach(struck, each => each.WallOffsetNs = offsetNs);
                world.After(10 * durationNs, () => Array.ForEach(struck, static each => each.WallOffsetNs = 0));
                break;
            case Kind.ValidatorChange:
                Crash(replica, losesPower: false, durationNs);
                replica.RejectedLength = replica.RejectedLength == 0 ? Workload.DisputedLength : 0;
                break;
            default:
                Crash(replica, kind != Kind.Kill, durationNs);
                break;
        }
    }

    private void InjectNetworkFault(Kind kind, ByzantineReplica replica, long durationNs)
    {
        world.After(durationNs, HealNetwork);
        switch (kind)
        {
            case Kind.Partition:
                // Twins end up on opposite sides, where each can help to form a quorum.
                uint[] side = [.. world.Ids.Where(id => !world[id].IsHonest || random.Chance(1, 2))];
                world.Network.Heal();
                world.Partition(side);
                break;
            case Kind.Isolation:
                world.Partition(replica.Address);
                break;
            case Kind.OneWayLink:
                world.Network.Cut(replica.Address, random.Pick(world.Ids));
                break;
            default:
                world.Network.Faults = new NetworkFaults(
                    random.Below(40), random.Below(20), SlowPercent: random.Below(30), SlowMaxNs: 500 * Millisecond);
                break;
        }
    }

    private void InjectDiskFault(Kind kind, ByzantineReplica replica, long durationNs)
    {
        switch (kind)
        {
            case Kind.SlowDisk:
                replica.Ring.Timing = new DiskTiming(Millisecond, random.Pick([10, 100, 1000]) * Millisecond);
                world.After(durationNs, () => replica.Ring.Timing = new DiskTiming());
                break;
            case Kind.FailedSync:
                replica.Ring.FailAfter = random.Below(8);
                break;
            case Kind.FullDisk or Kind.FullDiskEverywhere:
                ByzantineReplica[] full = kind == Kind.FullDisk ? [replica] : world.Replicas;
                Array.ForEach(full, static each => each.Disk.BytesFree = 0);
                world.After(3 * durationNs, () => Array.ForEach(full, each => each.Disk.BytesFree = long.MaxValue));
                break;
            default:
                _ = replica.Disk.TryRot(random);
                break;
        }
    }

    private Frame CrashIfSigned(ByzantineReplica replica, Frame frame)
    {
        if (!_isHealed && Forger.StatementOf(frame) is not null)
        {
            replica.Outgoing = null;
            world.After(0, () => Crash(replica, losesPower: true, 0));
        }

        return frame;
    }

    private void Crash(ByzantineReplica replica, bool losesPower, long downNs)
    {
        if (!replica.IsRunning)
        {
            return;
        }

        world.Signatures.CheckEvidence(replica);
        replica.Crash(losesPower);
        world.After(downNs, () =>
        {
            if (!replica.IsRunning)
            {
                replica.Start();
            }
        });
    }

    private void RestartStopped()
    {
        foreach (ByzantineReplica replica in world.Replicas.Where(static replica => !replica.IsHealthy))
        {
            Crash(replica, losesPower: random.Chance(1, 2), 0);
        }
    }

    private void HealNetwork()
    {
        world.Network.Heal();
        world.Network.Faults = new NetworkFaults();
    }
}
