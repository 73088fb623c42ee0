using System.Collections.Generic;
using System.Linq;
using CoreEngine.Model;

namespace CoreEngine.Simulation.Byzantine;

/// <summary>The shape of a simulated HotStuff cluster.</summary>
internal sealed record ByzantineOptions
{
    public ulong Seed { get; init; } = 1;

    /// <summary>The initial members have the IDs from 1 to this.</summary>
    public int Members { get; init; } = 4;

    /// <summary>The number of further replicas, which a reconfiguration can add.</summary>
    public int Spares { get; init; }

    /// <summary>The IDs of the replicas that may break the protocol.</summary>
    public IReadOnlyList<uint> Faulty { get; init; } = [];

    /// <summary>Each faulty replica runs twice, with one key and separate disks.</summary>
    public bool HasTwins { get; init; }

    public long SegmentBytes { get; init; } = 1024 * 1024;

    /// <summary>The proposal queue and timeout are as in production, instead of small.</summary>
    public bool HasDefaultLimits { get; init; }

    public int RoundsPerLeader { get; init; }

    public int DigestEvery { get; init; } = 64;

    public bool IsInline { get; init; } = true;

    public long ScrubBytesPerSecond { get; init; }

    /// <summary>The IDs of the replicas whose volumes hold only <see cref="VolumeBytes"/>.</summary>
    public IReadOnlyList<uint> SmallVolumes { get; init; } = [];

    public long VolumeBytes { get; init; }

    public SnapshotOptions Snapshots { get; init; } = WorldOptions.NoSnapshots;

    internal static ByzantineOptions Draw(Prng random)
    {
        int members = random.Pick([4, 4, 4, 5, 7]);
        int spares = members == 4 ? random.Pick([0, 0, 3]) : 0;
        int faulty = random.Chance(1, 8) ? 0 : (members - 1) / 3;

        // Replica 1 leads first, so it is faulty more often than the others.
        uint first = random.Chance(1, 3) ? 1 : (uint)random.Between(1, members);
        uint[] ids = [.. Enumerable.Range(1, members + spares).Select(static id => (uint)id)];
        uint[] small = random.Pick<uint[]>([[], [], ids, [.. ids.Where(_ => random.Chance(1, 2))]]);
        return new ByzantineOptions
        {
            Seed = random.Next(),
            Members = members,
            Spares = spares,
            Faulty = [.. Enumerable.Range(0, faulty).Select(i => first + (uint)i)],
            HasTwins = random.Chance(1, 2),
            RoundsPerLeader = random.Pick([0, 0, 0, 1, 2, 10]),
            DigestEvery = random.Pick([32, 256, 4096]),
            IsInline = random.Chance(2, 3),
            ScrubBytesPerSecond = random.Pick([0, 0, 4 << 20]),
            SmallVolumes = small,
            VolumeBytes = random.Pick([4, 5, 6]) << 20,
            Snapshots = WorldOptions.NoSnapshots with
            {
                // A small volume needs snapshots, but may fill up long before their threshold.
                LogBytes = random.Pick([small.Length > 0 ? 1 << 30 : 0, 32 << 10, 256 << 10]),
                KeptLogBytes = random.Pick([0, 64 << 10]),
            },
        };
    }
}
