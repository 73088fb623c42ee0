using CoreEngine.Simulation;

namespace CoreEngine.Scenarios;

/// <summary>Raft S31, before a group has begun: with which lives of its founders it does.</summary>
internal static class FoundingScenarios
{
    /// <summary>One of three founders loses its disk after the second has met it and before the third has. Each of the
    /// two knows another life of it: they do not begin.</summary>
    internal static void WipedBeforeAllHaveMet(ulong seed)
    {
        using var script = new Script(new WorldOptions { Seed = seed, Replicas = 3 });
        script[1].Start();
        script[2].Start();
        script.Until(
            () => script[2].PeersMet.AcceptedIncarnation(1) == script[1].Incarnation, "the second has met the first");
        script.World.RunFor(Script.Second);
        script[1].Kill();
        script[1].Reformat();
        script[1].Start();
        script[3].Start();
        script.Throughout(
            5 * Script.Second,
            () => !script[1].HasFounded && !script[2].HasFounded && !script[3].HasFounded,
            "nobody begins a group of whose members two say different things");

        // Nothing was promised yet: all directories can be formatted anew.
        foreach (SimulatedReplica replica in script.World.Replicas)
        {
            replica.Kill();
            replica.Reformat();
            replica.Start();
        }

        script.UntilFounded();
        script.Elect(1);
        _ = script.Commit(1);
        script.UntilEqual();
    }
}
