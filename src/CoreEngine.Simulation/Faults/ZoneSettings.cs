using System;
using CoreEngine.Model;

namespace CoreEngine.Simulation.Faults;

/// <summary>Draws the settings with which the replicas themselves store zones, move leaders and demote voters.
/// </summary>
internal static class ZoneSettings
{
    internal static Func<EngineOptions, EngineOptions> Draw(Prng random)
    {
        (long zones, long regions) = (random.Between(2, 6), random.Between(1, 4));
        string[] preferred = random.Chance(1, 3) ? [] : [ZoneOf(random.Between(0, zones)), "r0"];
        bool followsWriters = random.Chance(1, 2);
        int? grid = random.Chance(1, 3) ? 1 : null;
        TimeSpan? timeout = random.Chance(3, 4) ? TimeSpan.FromMilliseconds(random.Between(1200, 2000)) : null;
        int votersMin = (int)random.Between(2, 5);
        return options => options with
        {
            Zone = ZoneOf(options.Replica % zones),
            PreferredZones = preferred,
            LeaderFollowsWriters = followsWriters,
            GridFailures = grid,
            InSyncTimeout = timeout,
            MinInSync = votersMin,
        };

        string ZoneOf(long zone) => $"r{zone % regions}/z{zone}";
    }
}
