using System.Linq;
using CoreEngine.Model;
using CoreEngine.Protocol.Membership;

namespace CoreEngine.Simulation.Faults;

/// <summary>Generates grids, moves between zones and zone outages as ordinary faults, so that plans replay them.
/// </summary>
internal static class ZoneFaults
{
    /// <summary>Marks a membership change's amount, above its random bits.</summary>
    private const long Mark = 1L << 32;

    /// <summary>Turns half of the membership changes into changes of the grid, and a few into outages.</summary>
    internal static Fault[] Vary(Fault change, World world, Swarm swarm, Prng random)
    {
        Configuration newest = world.Monitors.Configurations.Newest;
        uint[] zone = [.. world.Replicas.Select(static it => it.Id)
            .Where(id => ZoneOf(newest, id) == ZoneOf(newest, change.Replica))];
        var outage = new Fault(change.At, FaultKind.PowerCut, change.Replica, random.Between(1, 2 * swarm.StabilityNs));
        return random.Between(0, 12) switch
        {
            0 => [.. zone.Select(id => outage with { Replica = id })],
            1 => [outage with { Kind = FaultKind.Split, Amount = zone.Sum(static id => 1L << (int)id) }],
            < 8 when !swarm.HasZoneSettings => [change with { Amount = change.Amount | Mark }],
            _ => [change],
        };
    }

    internal static bool IsChange(in Fault fault) => (fault.Amount & Mark) != 0;

    /// <summary>Gives every member a zone, moves some, and picks a rule. The engine must refuse invalid grids.
    /// </summary>
    internal static MembershipChange Plan(Configuration seen, in Fault fault)
    {
        var random = new Prng((ulong)fault.Amount);
        int[] rules = [MembershipChange.NoGrid, 0, 1, 1, 1, 2];
        return new MembershipChange
        {
            Set =
            [
                .. seen.Members.ToArray().Select(row => Member.Of(row) with
                {
                    Zone = random.Chance(1, 8) ? $"z{random.Between(0, 5)}" : ZoneOf(seen, row.Replica),
                }),
            ],
            GridFailures = rules[random.Between(0, rules.Length)],
            ElectionSize = 0,
            CommitSize = 0,
            StaysJoint = random.Chance(1, 4),
        };
    }

    private static string ZoneOf(Configuration seen, uint replica) => seen.Find(replica)?.Zone ?? $"z{replica % 3}";
}
