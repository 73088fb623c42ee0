using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Model.Guarantees;
using CoreEngine.Simulation;

namespace CoreEngine.Scenarios;

/// <summary>Reads with a deadline and a fallback. LevelChecker verifies the label and age of every result.</summary>
internal static class FallbackScenarios
{
    private const long LateNsMax = 5 * Script.Millisecond;

    private static readonly Read Quick = Read.Linearizable.Within(Ms(50));

    /// <summary>A cut-off leader or follower serves its old state while the others commit, until it is too old. After
    /// the partition its reads are fresh again.</summary>
    internal static void CutOffReplicaFallsBack(ulong seed)
    {
        using Script script = Script.Started(new WorldOptions { Seed = seed });
        uint cut = seed % 2 == 0 ? 1u : 3u;
        Read read = Quick.OrStale(Ms(5_000));
        _ = script.Commit(1);
        script.Holds(Ask(script, cut, read) is { IsGranted: true, IsDegraded: false }, $"degraded while connected");
        script.World.Network.Isolate(cut);
        long cutNs = script.World.Now;
        script.Holds(Ask(script, cut, read).DegradedBy.Code == RefusalCode.NoQuorum, $"the reason is not NoQuorum");
        script.Holds(script[cut].Runtime.Context.Shard.Counters.ReadsDegraded == 1, $"the fallback was not counted");
        if (cut == 1)
        {
            script.Elect(2, isHeardAlone: false);
        }

        while (script.World.Now - cutNs < 4 * Script.Second)
        {
            _ = script.Commit(2);
            ReadResult old = Ask(script, cut, read);
            script.Holds(old.IsDegraded, $"a cut-off replica answered {old}");
            script.World.RunFor(300 * Script.Millisecond);
        }

        script.World.RunFor(Script.Second);
        Expect(script, Ask(script, cut, read), RefusalCode.NoLeader);
        Expect(script, Ask(script, cut, Quick), RefusalCode.NoLeader);
        Expect(script, Ask(script, cut, Read.Stale(Ms(100)).Within(Ms(50))), RefusalCode.NotFresh);
        ReadResult local = Ask(script, cut, Quick.OrLocal());
        script.Holds(local.IsDegraded && local.Age > Ms(5_000), $"a local fallback ended as {local}");
        script.Free();
        script.UntilEqual();
        script.Holds(Ask(script, cut, read) is { IsGranted: true, IsDegraded: false }, $"degraded after the partition");
    }

    /// <summary>One OrStale read keeps the age known for a thousand times its bound, at four rounds for each bound.
    /// </summary>
    internal static void QuietReplicaKeepsItsAge(ulong seed)
    {
        using Script script = Script.Started(new WorldOptions { Seed = seed });
        uint cut = seed % 2 == 0 ? 1u : 3u;
        Read read = Quick.OrStale(Ms(8_000));
        _ = script.Commit(1);
        _ = Ask(script, cut, read);
        _ = Ask(script, cut, Quick.OrStale(Ms(3_600_000)));
        script.World.RunFor(10 * Script.Second);
        long rounds = Rounds();
        script.World.RunFor(10 * Script.Second);
        script.Holds(Rounds() - rounds <= 6, $"{Rounds() - rounds} rounds in ten quiet seconds");
        script.World.Network.Isolate(cut);
        ReadResult old = Ask(script, cut, read);
        script.Holds(old.IsDegraded && old.Age < Ms(2_200), $"a quiet replica answered {old}");

        long Rounds() => script[1].Runtime.Context.Shard.Counters.ReadRounds;
    }

    /// <summary>The refreshes after a read end, so that an unused group becomes quiescent.</summary>
    internal static void RefreshesEnd(ulong seed)
    {
        using Script script = Script.Started(new WorldOptions { Seed = seed });
        _ = Ask(script, 3, Quick.OrStale(Ms(10)));
        script.Until(() => script[3].Runtime.Reads.Deadline == long.MaxValue, "the refreshes end", 11 * Script.Second);
    }

    /// <summary>A replica that was idle without reads, or has restarted, does not know its age.</summary>
    internal static void UnknownAgeServesOnlyLocal(ulong seed)
    {
        using Script script = Script.Started(new WorldOptions { Seed = seed });
        _ = Ask(script, 3, Quick);
        script.World.RunFor(10 * Script.Second);
        foreach (uint replica in (uint[])[3, 2])
        {
            script.World.Network.Isolate(replica);
            if (replica == 3)
            {
                StopAndStart(script, replica);
            }

            ReadResult stale = Ask(script, replica, Quick.OrStale(Ms(3_600_000)));
            script.Holds(stale.Refusal.IsTransient, $"a state of unknown age was answered as {stale}");
            ReadResult local = Ask(script, replica, Quick.OrLocal());
            script.Holds(local is { IsDegraded: true, Age: null }, $"a local fallback ended as {local}");
        }
    }

    /// <summary>Alone, a replica serves what it had at a clean stop. After a crash it refuses, also if it is stopped
    /// cleanly since, until a leader has confirmed or replaced the end of its log.</summary>
    internal static void RestartDoesNotGoBack(ulong seed)
    {
        using Script script = Script.Started(new WorldOptions { Seed = seed });
        uint cut = seed % 2 == 0 ? 1u : 3u;
        ulong index = script.Commit(cut).Coordinate.Index;
        script.World.Network.Isolate(cut);
        script.EntriesOnlyTo(cut == 1 ? [] : [2]);
        script.Append(1, 5);
        for (int stops = 1; stops <= 2; stops++)
        {
            StopAndStart(script, cut);
            script.Holds(Ask(script, cut, Read.Local).Index >= index, $"went back after {stops} clean stops");
        }

        script.Free();
        script.UntilEqual();
        script.Elect(2);
        index = script.Commit(2).Coordinate.Index;
        script.UntilSpread(2);
        script.EntriesOnlyTo();
        script.World.Network.Isolate(2);
        script.Append(2, 5);
        script.World.RunFor(100 * Script.Millisecond);
        script.Restart(2);
        Expect(script, Ask(script, 2, Read.Local), RefusalCode.NotReached);
        StopAndStart(script, 2);
        Expect(script, Ask(script, 2, Quick.OrLocal()), RefusalCode.NoLeader);
        script.Elect(3);
        script.Free();
        script.UntilEqual();
        script.Holds(Ask(script, 2, Read.Local).Index >= index, $"still refuses, although it has caught up");
    }

    /// <summary>Reads of one turn share a batch, and those of many turns exceed the batches. Each ends at its own
    /// deadline, and those without one outlast them.</summary>
    internal static void EachReadKeepsItsDeadline(ulong seed)
    {
        using Script script = Script.Started(new WorldOptions { Seed = seed });
        script.World.Network.Isolate(3);
        List<(long DueNs, Task<QueryResult<int>> Read)> pending = [];
        List<Task<QueryResult<int>>> patient = [];
        for (int turn = 0; turn < 200 || pending.Count > 0; turn++)
        {
            if (turn < 200)
            {
                patient.Add(script[3].CountAsync());
                foreach (int ms in (int[])[90, 20, 55])
                {
                    Read read = Read.Linearizable.Within(Ms(ms)).OrLocal();
                    pending.Add((script.World.Now + (ms * Script.Millisecond), script[3].CountAsync(read)));
                }
            }

            script.World.RunFor(Script.Millisecond);
            foreach ((long dueNs, Task<QueryResult<int>> read) in pending)
            {
                long lateNs = script.World.Now - dueNs;
                bool isRight = read.IsCompleted ? read.Result.Point.IsDegraded && lateNs > -LateNsMax
                    : lateNs <= LateNsMax;
                script.Holds(isRight, $"{lateNs} ns after its deadline a read is {read.Status}");
            }

            _ = pending.RemoveAll(static one => one.Read.IsCompleted);
        }

        script.Holds(!patient.Exists(static read => read.IsCompleted), $"a read ended at the deadline of another");
        script.Until(() => patient.TrueForAll(static read => read.IsCompleted), "all reads end", 5 * Script.Second);
        script.Until(() => !script[3].Runtime.Reads.IsWaiting, "all batches are released", 2 * Script.Second);
    }

    /// <summary>A token that is not reached falls back. One of another group or history never does, nor does a level
    /// that the group lacks.</summary>
    internal static void OnlyTransientRefusalsFallBack(ulong seed)
    {
        using Script script = Script.Started(new WorldOptions { Seed = seed });
        SessionToken token = script.Commit(1).Token;
        script.UntilEqual();
        Read future = Read.AtLeast(token with { Index = ulong.MaxValue });
        Expect(script, Ask(script, 3, future), RefusalCode.NotReached);
        _ = Ask(script, 3, Quick);
        foreach (Read level in (Read[])[future, Read.AsOf(token.Index + 100)])
        {
            ReadResult old = Ask(script, 3, level.Within(Ms(20)).OrStale(Ms(5_000)));
            script.Holds(old.DegradedBy.Code == RefusalCode.NotReached, $"{level} ended as {old}");
        }

        Expect(script, Ask(script, 3, Read.AtLeast(token with { Group = 9 }).OrLocal()), RefusalCode.NoHistory);
        Read other = Read.AtLeast(token with { LeaderEpoch = token.LeaderEpoch + 1 });
        Expect(script, Ask(script, 3, other.OrLocal()), RefusalCode.NoHistory);
        Expect(script, Ask(script, 1, Read.Lease.OrLocal()), RefusalCode.LeaseOff);

        Task<QueryResult<int>>[] crowd = [.. Enumerable.Range(0, 4_097).Select(_ => script[3].CountAsync(future))];
        script.Holds(Ask(script, 3, Read.AtLeast(token)).IsGranted, $"waiting tokens crowded out one that is reached");
        Expect(script, crowd[^1].Result.Point, RefusalCode.QueueFull);
    }

    /// <summary>A replica that gets heartbeats but no entries is refused once it exceeds either bound.</summary>
    internal static void BothBoundsHold(ulong seed)
    {
        using Script script = Script.Started(new WorldOptions { Seed = seed });
        Read read = Read.Stale(Ms(1_000), 2).Within(Ms(50));
        _ = Ask(script, 3, read);
        script.EntriesOnlyTo(1, 2);
        _ = script.Commit(1);
        ReadResult behind = Ask(script, 3, read);
        script.Holds(behind is { IsGranted: true, Guarantee.Recency.VersionsMax: 2 }, $"it ended as {behind}");
        script.World.RunFor(Script.Second);
        Expect(script, Ask(script, 3, read), RefusalCode.NotReached);
        script.Holds(Ask(script, 3, Read.StaleEntries(2)).IsGranted, $"the bound in entries alone was refused");
        _ = script.Commit(1);
        _ = script.Commit(1);
        Expect(script, Ask(script, 3, Read.Stale(Ms(60_000), 2).Within(Ms(50))), RefusalCode.NotReached);
    }

    /// <summary>Every level with every fallback, among writes, partitions and restarts.</summary>
    internal static void LabelsHoldUnderFaults(ulong seed)
    {
        var lease = new LeaseOptions { Duration = Ms(300) };
        using Script script = Script.Started(new WorldOptions { Seed = seed, Lease = lease });
        script.OnlyCandidate(0);
        _ = script.Commit(1);
        var random = new Prng(seed);
        List<Task<QueryResult<int>>> reads = [];
        for (int step = 0; step < 600; step++)
        {
            uint replica = (uint)random.Between(1, 4);
            if (step % 100 == 20)
            {
                script.World.Network.Heal();
                script.World.Network.Isolate(replica);
            }
            else if (step % 250 == 249)
            {
                script.Restart(replica);
            }

            Read[] levels =
            [
                Read.Linearizable, Read.Lease, Read.Local, Read.Stale(Ms(100)), Read.StaleEntries(2),
                Read.Stale(Ms(100), 2), Read.AtLeast(script.World.Monitors.Levels.Token),
            ];
            Read level = levels[random.Between(0, levels.Length)].Within(Ms((int)random.Between(1, 80)));
            Read[] choices = [level, level.OrLocal(), level.OrStale(Ms(700))];
            reads.Add(script[replica].CountAsync(choices[random.Between(0, choices.Length)]));
            _ = script[replica].ProposeAsync(script.World.NextValue());
            script.World.RunFor(15 * Script.Millisecond);
        }

        int degraded = reads.Count(static read => read.IsCompleted && read.Result.Point.IsDegraded);
        script.Holds(degraded >= 20, $"only {degraded} reads fell back");
    }

    private static TimeSpan Ms(int milliseconds) => TimeSpan.FromMilliseconds(milliseconds);

    private static void StopAndStart(Script script, uint replica)
    {
        script[replica].BeginStop();
        script.Until(script[replica].TryStop, "the replica stops");
        script[replica].Start();
    }

    /// <summary>Reads, and requires an answer by the read's deadline.</summary>
    private static ReadResult Ask(Script script, uint replica, Read read)
    {
        Task<QueryResult<int>> pending = script[replica].CountAsync(read);
        long withinNs = read.TimeoutNs == 0 ? 3 * Script.Second : read.TimeoutNs + LateNsMax;
        script.Until(() => pending.IsCompleted, $"a read of {read} ends", withinNs);
        return pending.Result.Point;
    }

    private static void Expect(Script script, in ReadResult point, RefusalCode code) => script.Holds(
        point.Refusal.Code == code && point.Guarantee == Guarantee.Bottom, $"expected {code}, but got {point}");
}
