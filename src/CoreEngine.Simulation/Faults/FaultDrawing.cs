using System;
using System.Linq;
using CoreEngine.Model;

namespace CoreEngine.Simulation.Faults;

/// <summary>Generates faults by a swarm's weights. Half target the leader, where they matter most.</summary>
internal sealed class FaultDrawing(World world, Swarm swarm, Prng random)
{
    private const long Millisecond = 1_000_000;

    /// <summary>Largest wall clock step. Safety and HLC timestamp order must not depend on wall clocks.</summary>
    private const long WallStepMaxNs = 60_000 * Millisecond;

    /// <summary>Bound of a monotonic clock's drift, in parts per million: far worse than any oscillator.</summary>
    internal const int DriftMax = 50_000;

    /// <summary>When the next fault is due.</summary>
    internal long Next { get; private set; } = world.Now + swarm.FaultPeriodNs;

    /// <summary>The fault that is due now.</summary>
    internal Fault Draw(Instant now)
    {
        Next = world.Now + random.Between(1, 2 * swarm.FaultPeriodNs);
        FaultKind kind = DrawKind();
        var fault = new Fault(now, kind, AnyReplica(), random.Between(1, 2 * swarm.StabilityNs));
        return kind switch
        {
            FaultKind.FastRestart => fault with { DurationNs = 0 },
            FaultKind.PowerCutAll or FaultKind.Split or FaultKind.Bridge or FaultKind.Swizzle or FaultKind.BitRot =>
                fault with { Amount = (long)(random.Next() >> 32) },
            FaultKind.Transfer => fault with { Other = random.Chance(1, 2) ? AnyReplica() : 0 },
            FaultKind.OneWay or FaultKind.OldFrame => fault with { Other = AnyReplica() },
            FaultKind.SlowLink => fault with { Other = AnyReplica(), Amount = random.Between(10, 1000) * Millisecond },
            FaultKind.Scatter => fault with { Amount = random.Between(1, 200) * Millisecond },
            FaultKind.WallStep => fault with { Amount = random.Between(-WallStepMaxNs, WallStepMaxNs) },
            FaultKind.Drift => fault with { Amount = random.Between(-DriftMax, DriftMax) },
            FaultKind.FailRead => fault with { Amount = random.Between(1, 4), DurationNs = 2 * swarm.StabilityNs },
            FaultKind.LostWrite or FaultKind.MisdirectedWrite =>
                fault with { Amount = random.Between(0, 1 << 20) },
            FaultKind.FailSync => fault with { Amount = random.Between(0, 10), DurationNs = 2 * swarm.StabilityNs },
            FaultKind.MisbehavingApplication => fault with { Amount = random.Between(0, ApplicationFaults.Mistakes) },
            _ => fault,
        };
    }

    /// <summary>Creates the fault for a site that has fired.</summary>
    internal Fault Strike(Instant now, BuggifySite site, uint replica)
    {
        long duration = random.Between(1, 2 * swarm.StabilityNs);
        Fault fault = site switch
        {
            BuggifySite.VoteSent => new Fault(now, FaultKind.PowerCut, replica, random.Between(0, 20 * Millisecond)),
            BuggifySite.ElectionWon or BuggifySite.Committed => new Fault(now, FaultKind.Isolate, replica, duration),
            BuggifySite.InJoint or BuggifySite.Answered or BuggifySite.Winning or BuggifySite.Truncated
                or BuggifySite.NewSegment =>
                new Fault(now, FaultKind.PowerCut, replica, random.Chance(1, 2) ? 0 : duration),
            BuggifySite.AckSent => new Fault(now, FaultKind.OneWay, replica, duration) { Other = LeaderOr(replica) },
            BuggifySite.EntriesSent => new Fault(now, FaultKind.OldFrame, replica, 0) { Other = AnyReplica() },
            BuggifySite.Leading =>
                new Fault(now, FaultKind.Pause, replica, random.Between(600 * Millisecond, 3000 * Millisecond)),
            _ => throw new ArgumentOutOfRangeException(nameof(site)),
        };
        return fault with { Site = site };
    }

    private uint LeaderOr(uint replica) => world.Leader?.Id ?? replica;

    private uint AnyReplica()
    {
        uint any = (uint)random.Between(1, world.Options.Replicas + 1);
        return random.Chance(1, 2) ? world.Leader?.Id ?? any : any;
    }

    private FaultKind DrawKind()
    {
        long drawn = random.Between(0, swarm.Weights.Sum());
        int kind = 0;
        while (drawn >= swarm.Weights[kind])
        {
            drawn -= swarm.Weights[kind++];
        }

        return (FaultKind)kind;
    }
}
