using System;
using System.Linq;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Simulation.Byzantine;

namespace CoreEngine.Simulation.Efficiency;

/// <summary>The one thing that goes wrong in a trial. The follower is the callers' replica, unless that leads.
/// </summary>
internal enum TrialFault
{
    None,

    /// <summary>The leader is killed, and later restarts.</summary>
    LeaderRestarts,

    /// <summary>A follower is down while the load runs again, and then catches up.</summary>
    FollowerRestarts,

    /// <summary>The same, and its links break for a second while it catches up.</summary>
    CatchUpBreaks,

    /// <summary>The link between the leader and the follower is reset during a write.</summary>
    LinkResets,

    /// <summary>The leader's bulk connections stall, as when large packets are dropped.</summary>
    LeaderBulkStalls,

    /// <summary>All connections from and to the leader stall.</summary>
    LeaderIsolated,

    LeaderDiskHangs,

    LeaderDiskThrottled,

    FollowerDiskHangs,
}

/// <summary>Callers that each make one call after another.</summary>
/// <param name="At">The replica that they call, or 0 for all.</param>
/// <param name="PauseMs">The longest pause between two calls of a caller.</param>
internal sealed record Load(int Callers = 0, int Bytes = 16, uint At = 1, int PauseMs = 0, bool IsRead = false)
{
    public override string ToString() => Callers == 0
        ? "idle"
        : $"{Callers} {(IsRead ? "readers" : $"writers of {Bytes} bytes")} at "
            + $"{(At == 0 ? "all replicas" : $"replica {At}")}, pauses up to {PauseMs} ms";
}

/// <summary>Everything that decides one run on real links.</summary>
internal sealed record Trial(Conditions Conditions, Load Load, TrialFault Fault = TrialFault.None)
{
    /// <summary>Bounds the bytes that all callers have pending, and with them the cost of a run.</summary>
    private const int PendingBytesMax = 1024 * 1024;

    /// <summary>The most time that a call of a generated load needs, well within the callers' timeout.</summary>
    private const double CallSecondsMax = 3;

    /// <summary>Half of the trials have no fault.</summary>
    internal static Trial Draw(ulong seed)
    {
        var random = new Prng(seed);
        Conditions conditions = DrawConditions(random) with { Seed = seed };
        TrialFault fault = random.Chance(1, 2) ? TrialFault.None : (TrialFault)random.Between(1, 10);
        bool isSnapshotSent = fault is TrialFault.FollowerRestarts or TrialFault.CatchUpBreaks
            && conditions.Kind != Replicated.Document && random.Chance(1, 2);
        conditions = conditions with { SnapshotBytes = isSnapshotSent ? (int)random.Between(1, 7) << 20 : 0 };
        return new Trial(conditions, DrawLoad(random, conditions), fault);
    }

    public override string ToString() => $"{Conditions}; {Load}; fault {Fault}";

    private static Conditions DrawConditions(Prng random)
    {
        Replicated kind = random.Pick([Replicated.Raft, Replicated.Raft, Replicated.HotStuff, Replicated.Document]);
        int replicas = kind == Replicated.HotStuff ? 4 : random.Pick([3, 3, 5]);
        return new Conditions
        {
            Kind = kind,
            Replicas = replicas,
            RoundTripsMs = Spread(random, replicas * (replicas - 1) / 2, random.Pick([0.1, 20]), 300),
            JitterPercent = random.Pick([1, 5, 20]),
            LossPerMille = random.Pick([0, 0, 0, 2]),
            QueueMs = random.Pick([0, 20]),
            UplinksMbit = Spread(random, replicas, 5, 10_000),
            FsyncsMs = Spread(random, replicas, 0.1, random.Pick([10, 500])),
            DisksMBps = Spread(random, replicas, random.Pick([1, 100]), 2000),
            Groups = kind == Replicated.Raft ? random.Pick([1, 1, 3]) : 1,
            HasDocument = kind == Replicated.Raft && random.Chance(1, 4),
        };
    }

    private static Load DrawLoad(Prng random, Conditions conditions)
    {
        bool isDocument = conditions.Kind == Replicated.Document;
        int largest = conditions.Kind == Replicated.Raft ? 500_000 : CrdtLimits.ValueBytesMax;
        var load = new Load(
            Callers: random.Pick([0, 1, 1, 64, 64, 64]),
            Bytes: random.Pick([16, 1000, 64 * 1024, largest]),
            At: (uint)random.Between(0, conditions.Replicas + 1),
            IsRead: !isDocument && random.Chance(1, 6));
        load = load with { Bytes = load.IsRead ? 16 : load.Bytes };
        load = load with
        {
            Callers = int.Min(load.Callers, PendingBytesMax / load.Bytes),
            PauseMs = load.Callers == 1 ? random.Pick([0, 2000]) : load.IsRead ? 100 : 0,
        };
        while (load.Bytes > 1000 && new Physics(conditions, load, 1, Allowances.Granted).LoadedSeconds > CallSecondsMax)
        {
            load = load.Callers > 1 ? load with { Callers = load.Callers / 2 } : load with { Bytes = load.Bytes / 2 };
        }

        return load;
    }

    /// <summary>Values within a factor of three of each other, at a scale that is uniform in its logarithm.</summary>
    private static double[] Spread(Prng random, int count, double low, double high)
    {
        double scale = low * Math.Pow(2 * high / low, random.Between(0, 1000) / 1000.0);
        return [.. Enumerable.Range(0, count).Select(
            _ => Math.Round(Math.Clamp(scale * random.Between(333, 1000) / 1000, low, high), 1))];
    }
}
