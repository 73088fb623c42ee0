using CoreEngine.Model;

namespace CoreEngine.Simulation.Faults;

/// <summary>Generates membership changes from a separate RNG, so that runs without them are unaffected.</summary>
internal sealed class MemberDrawing(World world, Swarm swarm, Prng random)
{
    /// <summary>When the next change is due; <see cref="long.MaxValue"/> if changes are disabled.</summary>
    internal long Next { get; private set; } = swarm.ChangePeriodNs == 0
        ? long.MaxValue
        : world.Now + swarm.ChangePeriodNs;

    /// <summary>Generates the change that is due now, or with zones sometimes an outage.</summary>
    internal Fault[] Draw(Instant now)
    {
        Next = world.Now + random.Between(1, 2 * swarm.ChangePeriodNs);
        uint any = (uint)random.Between(1, world.Options.Replicas + 1);
        uint at = random.Chance(1, 2) ? world.Leader?.Id ?? any : any;
        var change = new Fault(now, FaultKind.ChangeMembers, at, 0)
        {
            Other = (uint)random.Between(1, world.Options.Replicas + 1),
            Amount = (long)(random.Next() >> 32),
        };
        return swarm.HasZones ? ZoneFaults.Vary(change, world, swarm, random) : [change];
    }
}
