using System.Collections.Generic;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Simulation;
using CoreEngine.Simulation.Scripting;

namespace CoreEngine.Scenarios;

/// <summary>Small proposals that gather before a write: <see cref="EngineOptions.GatherFor"/>.</summary>
internal static class GatheringScenarios
{
    private const int GatherMs = 10;
    private const int Proposals = 200;

    /// <summary>One proposal a millisecond: each waits for the next write at most, and there are as many writes as
    /// gatherings. Without it there is one for nearly every proposal.</summary>
    internal static void FewerWritesServeAsMany(ulong seed)
    {
        long gathered = WritesOf(seed, GatherMs, out long slowest);
        long single = WritesOf(seed, 0, out _);
        if (gathered > 2 * Proposals / GatherMs || single < Proposals / 2)
        {
            throw new ScenarioException($"{gathered} writes while proposals gathered, {single} otherwise");
        }

        if (slowest > 2 * GatherMs * Script.Millisecond)
        {
            throw new ScenarioException($"a proposal took {slowest} ns");
        }
    }

    /// <summary>Who is alone does not wait for anybody, at the leader and at a follower; the next one waits, and is not
    /// forgotten.</summary>
    internal static void TheFirstOneLeavesAtOnce(ulong seed)
    {
        using Script script = Script.Started(new WorldOptions { Seed = seed, GatherMicros = GatherMs * 1000 });
        foreach (uint replica in new uint[] { 1, 2 })
        {
            script.Throughout(Script.Second, static () => true, "nobody proposes");
            long start = script.World.Now;
            _ = script.Commit(replica);
            long took = script.World.Now - start;
            script.Holds(took < GatherMs * Script.Millisecond / 2, $"the only proposal took {took} ns");
            _ = script.Commit(replica);
            took = script.World.Now - start;
            script.Holds(took < 3 * GatherMs * Script.Millisecond, $"the second one took {took} ns");
        }

        script.UntilEqual();
    }

    /// <summary>Hosts that each propose again when they are answered, and began in two parts, soon go together: one
    /// write for all of them in each round, not one for each part.</summary>
    internal static void HostsThatTakeTurns_ComeTogether(ulong seed)
    {
        const int Hosts = 16;
        const int Rounds = 100;
        using Script script = Script.Started(new WorldOptions { Seed = seed });
        _ = script.Commit(1);
        long before = script[1].Loop!.Submissions;
        var hosts = new List<Task>();
        for (int i = 0; i < Hosts; i++)
        {
            if (i == Hosts / 2)
            {
                script.Throughout(Script.Millisecond / 20, static () => true, "the first ones are written");
            }

            hosts.Add(ProposeAsync());
        }

        script.Until(() => hosts.TrueForAll(static host => host.IsCompleted), "all have proposed");
        script.Holds(hosts.TrueForAll(static host => host.IsCompletedSuccessfully), $"a proposal was refused");
        long writes = script[1].Loop!.Submissions - before;
        script.Holds(writes < Rounds * 5 / 4, $"{writes} writes for {Rounds} rounds");

        async Task ProposeAsync()
        {
            for (int i = 0; i < Rounds; i++)
            {
                Receipt receipt = await script[1].ProposeAsync(script.World.NextValue()).ConfigureAwait(false);
                if (receipt.Outcome != Outcome.Committed)
                {
                    throw new ScenarioException(receipt.ToString());
                }
            }
        }
    }

    private static long WritesOf(ulong seed, int gatherMs, out long slowest)
    {
        using Script script = Script.Started(new WorldOptions { Seed = seed, GatherMicros = gatherMs * 1000 });
        _ = script.Commit(1);
        long before = script[1].Loop!.Submissions;
        var pending = new Queue<(Task<Receipt> Receipt, long Start)>();
        long longest = 0;
        for (int i = 0; i < Proposals; i++)
        {
            pending.Enqueue((script[1].ProposeAsync(script.World.NextValue()), script.World.Now));
            script.Throughout(Script.Millisecond, () => Note(script, pending, ref longest), "proposals are decided");
        }

        script.Until(() => Note(script, pending, ref longest) && pending.Count == 0, "the last ones are decided");
        slowest = longest;
        return script[1].Loop!.Submissions - before;
    }

    private static bool Note(Script script, Queue<(Task<Receipt> Receipt, long Start)> pending, ref long longest)
    {
        while (pending.TryPeek(out (Task<Receipt> Receipt, long Start) first) && first.Receipt.IsCompleted)
        {
            longest = long.Max(longest, script.World.Now - first.Start);
            _ = pending.Dequeue();
        }

        return true;
    }
}
