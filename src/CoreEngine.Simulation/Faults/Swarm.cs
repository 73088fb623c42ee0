using System;
using CoreEngine.Model;

namespace CoreEngine.Simulation.Faults;

/// <summary>
/// The simulation parameters of one seed, drawn once, so that seeds differ in kind and not only in order (swarm
/// testing, Groce and others 2012). Periods are mean virtual nanoseconds; 0 means never.
/// </summary>
internal sealed record Swarm
{
    private const long Millisecond = 1_000_000;

    /// <summary>The number of initial members.</summary>
    internal required int Founders { get; init; }

    /// <summary>Replicas that wait to be added.</summary>
    internal required int Spares { get; init; }

    /// <summary>The total number of replicas.</summary>
    internal int Replicas => Founders + Spares;

    /// <summary>Mean time between membership changes; 0 means never.</summary>
    internal required long ChangePeriodNs { get; init; }

    internal required NetworkFaults Network { get; init; }

    internal required DiskTiming Disk { get; init; }

    internal required int ProposalTimeoutMs { get; init; }

    /// <summary>Mean time between faults of any kind.</summary>
    internal required long FaultPeriodNs { get; init; }

    /// <summary>How long a partition, pause, crash or slow disk lasts.</summary>
    internal required long StabilityNs { get; init; }

    /// <summary>Weights of the kinds of faults, by <see cref="FaultKind"/>; some are 0.</summary>
    internal required int[] Weights { get; init; }

    /// <summary>Mean time between bursts of operations.</summary>
    internal required long BurstPeriodNs { get; init; }

    /// <summary>Operations that a client starts at once: 1 makes batches of one entry.</summary>
    internal required int BurstMax { get; init; }

    /// <summary>The percentage of operations that are reads.</summary>
    internal required int ReadPercent { get; init; }

    /// <summary>The percentage of proposals made in sessions.</summary>
    internal required int SessionPercent { get; init; }

    /// <summary>The percentage of operations sent to the leader, if any. The rest go to any replica.</summary>
    internal required int LeaderPercent { get; init; }

    /// <summary>Operations that may wait at a replica: 1 makes appends of one entry.</summary>
    internal required int OutstandingMax { get; init; }

    /// <summary>Whether corruption may affect a majority. The group may then stop but must stay safe.</summary>
    internal required bool IsBeyondContract { get; init; }

    /// <summary>The maximum wall clock offset.</summary>
    internal required long WallSkewNs { get; init; }

    /// <summary>Pending bytes needed to start a second concurrent write; null for the default.</summary>
    internal required int? SubmitBytesMin { get; init; }

    /// <summary>The number of groups per replica.</summary>
    internal required int Groups { get; init; }

    /// <summary>Idle time after which a group quiesces; 0 means never.</summary>
    internal required int QuiesceAfterMs { get; init; }

    /// <summary>Whether the fault-free phase starts with equal delays and without the leader, so that only randomized
    /// timeouts can break election ties.</summary>
    internal required bool IsLockstep { get; init; }

    /// <summary>When replicas take snapshots, and how much log they retain.</summary>
    internal required SnapshotOptions Snapshots { get; init; }

    /// <summary>Scrub rate in bytes per second. If 0, only recovery or a read finds corruption.</summary>
    internal required long ScrubBytesPerSecond { get; init; }

    /// <summary>The minimum interval between the starts of two scrub passes.</summary>
    internal required int ScrubEveryMs { get; init; }

    /// <summary>Whether the run ends with permanent quorum loss and forced recovery from one survivor.</summary>
    internal required bool LosesQuorum { get; init; }

    /// <summary>Batch delay for small proposals, in microseconds; usually 0.</summary>
    internal required int GatherMicros { get; init; }

    /// <summary>The newest part of a log that stays uncompressed: all of it, or little.</summary>
    internal required long UncompressedLogBytes { get; init; }

    /// <inheritdoc cref="SimulatorOptions.HasZones"/>
    internal bool HasZones { get; private init; }

    /// <inheritdoc cref="SimulatorOptions.HasZoneSettings"/>
    internal bool HasZoneSettings { get; init; }

    internal Swarm WithZones() => this with
    {
        HasZones = true,
        Founders = Founders == 7 ? 9 : Founders,
        ChangePeriodNs = ChangePeriodNs == 0 ? 400 * Millisecond : ChangePeriodNs,
    };

    internal static Swarm Draw(Prng random)
    {
        int burstMax = random.Chance(1, 3) ? 1 : (int)random.Between(2, 40);
        long operationPeriod = random.Between(2, 8) * Millisecond;
        long size = random.Between(0, 10);
        int[] weights = DrawWeights(random);
        weights[(int)FaultKind.Kill]++;

        // Persistent disk faults would disable a minority in every seed, so enable them rarely and one at a time.
        for (int kind = (int)FaultKind.BitRot; kind <= (int)FaultKind.ReplaceDisk; kind++)
        {
            weights[kind] = random.Chance(1, 5) ? 1 : 0;
        }

        bool isBeyondContract = random.Chance(1, 8);
        weights[(int)FaultKind.BitRot] *= 2;
        weights[(int)FaultKind.BitRot] += isBeyondContract ? 20 : 0;

        int founders = FoundersOf(size);
        return new Swarm
        {
            Founders = founders,
            Network = DrawNetwork(random),
            Disk = random.Chance(1, 4)
                ? new DiskTiming(WriteMinNs: Millisecond, WriteMaxNs: random.Between(2, 40) * Millisecond)
                : new DiskTiming(),
            ProposalTimeoutMs = (int)random.Between(500, 5000),
            FaultPeriodNs = random.Between(50, 2500) * Millisecond,
            StabilityNs = random.Between(50, 3000) * Millisecond,
            Weights = weights,
            BurstPeriodNs = operationPeriod * (burstMax + 1) / 2,
            BurstMax = burstMax,
            ReadPercent = (int)random.Between(0, 60),
            LeaderPercent = (int)random.Between(0, 101),
            OutstandingMax = random.Chance(1, 3) ? 1 : (int)random.Between(2, 200),
            IsBeyondContract = isBeyondContract,
            WallSkewNs = random.Chance(1, 2) ? random.Between(1, 2000) * Millisecond : 1,
            SubmitBytesMin = random.Chance(1, 3) ? 64 : null,
            IsLockstep = random.Chance(1, 8),
            SessionPercent = random.Chance(1, 4) ? 0 : (int)random.Between(1, 100),
            Groups = (int)long.Max(1, random.Between(-2, 5)),
            QuiesceAfterMs = DrawQuiesceAfter(random),
            Snapshots = DrawSnapshots(random),
            ScrubBytesPerSecond = random.Chance(1, 4) ? 0 : random.Between(64, 1024) * 1024,
            ScrubEveryMs = (int)random.Between(50, 3000),
            ChangePeriodNs = DrawChangePeriod(random),
            Spares = (int)long.Max(0, random.Between(-1, SparesOf(founders) + 1)),
            LosesQuorum = random.Chance(1, 10),
            GatherMicros = random.Chance(1, 8) ? (int)random.Between(100, 20_000) : 0,
            UncompressedLogBytes = random.Chance(1, 2) ? random.Between(0, 2) * 1024 * 1024 : long.MaxValue,
        };
    }

    /// <summary>A lease that holds against every drift that faults may cause.</summary>
    internal static LeaseOptions LeaseOf(Prng random) => new()
    {
        Duration = TimeSpan.FromMilliseconds(random.Between(100, 601)),
        Clock = new ClockBound(FaultDrawing.DriftMax + 1_000, 1_000),
    };

    private static int[] DrawWeights(Prng random)
    {
        int[] weights = new int[FaultDriver.Kinds];
        for (int i = 0; i < weights.Length; i++)
        {
            // Membership changes use a separate RNG.
            bool isDrawn = (FaultKind)i is not (FaultKind.ChangeMembers or FaultKind.MisbehavingApplication)
                && random.Chance(2, 3);
            weights[i] = isDrawn ? (int)random.Between(1, 10) : 0;
        }

        // Application mistakes matter most where snapshots are frequent.
        int snapshots = weights[(int)FaultKind.TakeSnapshot];
        weights[(int)FaultKind.MisbehavingApplication] = snapshots >= 8 ? 4 * snapshots : 0;
        return weights;
    }

    private static int FoundersOf(long size) => size < 5 ? 3 : size < 9 ? 5 : 7;

    /// <summary>Larger groups get fewer spares, because every replica costs run time.</summary>
    private static int SparesOf(int founders) => founders == 3 ? 2 : founders == 5 ? 1 : 0;

    private static long DrawChangePeriod(Prng random) =>
        random.Chance(1, 3) ? 0 : random.Between(50, 1500) * Millisecond;

    private static int DrawQuiesceAfter(Prng random) =>
        random.Chance(1, 4) ? 0 : (int)random.Between(1, random.Chance(1, 2) ? 20 : 1000);

    /// <summary>Mostly small logs, so that trims and snapshot installs are frequent. Some runs never trim.</summary>
    private static SnapshotOptions DrawSnapshots(Prng random) => new()
    {
        LogBytes = random.Chance(1, 4) ? 0 : random.Between(1, 64) * 1024,
        Age = random.Chance(1, 3) ? TimeSpan.FromMilliseconds(random.Between(200, 5000)) : TimeSpan.Zero,
        KeptLogBytes = random.Chance(1, 2) ? 0 : random.Between(1, 256) * 1024,
        SendBytesPerSecond = random.Chance(1, 3) ? random.Between(16, 256) * 1024 : 64L * 1024 * 1024,
    };

    private static NetworkFaults DrawNetwork(Prng random) => new(
        LossPercent: random.Chance(1, 2) ? (int)random.Between(0, 25) : 0,
        DuplicatePercent: random.Chance(1, 2) ? (int)random.Between(0, 30) : 0,
        DelayMinNs: 20_000,
        DelayMaxNs: random.Chance(1, 3) ? random.Between(1, 40) * Millisecond : 200_000,
        SlowPercent: random.Chance(1, 3) ? (int)random.Between(1, 10) : 0,
        SlowMaxNs: random.Between(1, 400) * Millisecond);
}
