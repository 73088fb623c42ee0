using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Model;
using CoreEngine.Simulation.Byzantine;
using CoreEngine.Simulation.Scripting;

namespace CoreEngine.Simulation.Tests.Restores;

/// <summary>The servers, their network and their faults, in virtual time. It outlives every history.</summary>
internal sealed class Site : IDisposable
{
    internal const long Second = 1_000_000_000;
    internal const int ServersMax = 5;

    private const int StepsPerInstantMax = 10_000;

    internal Site(ulong seed, SimulationMemory memory)
    {
        (Random, Memory) = (new Prng(seed), memory);
        Cluster = new ClusterId(Random.Next(), Random.Next());
        Network = new SimulatedNetwork(Random.Next(), ServersMax, () => Now, Trace);
    }

    internal Prng Random { get; }

    internal SimulationMemory Memory { get; }

    internal ClusterId Cluster { get; }

    internal SimulatedNetwork Network { get; }

    internal Trace Trace { get; } = new();

    /// <summary>All that have a disk, whether or not they are members.</summary>
    internal List<Server> Servers { get; } = [];

    /// <summary>The notable events that the run has reached.</summary>
    internal HashSet<string> Reached { get; } = [];

    internal long Now { get; private set; } = Second;

    internal long WallNs => 1_700_000_000_000_000_000 + Now;

    public override string ToString() => $"at {Now / 1_000_000} ms\n{string.Join('\n', Servers)}";

    public void Dispose()
    {
        Servers.ForEach(static server => server.Dispose());
        Memory.Reset();
    }

    internal void Reach(string what)
    {
        _ = Reached.Add(what);
        Trace.Say(Now, 0, what);
    }

    internal void RunFor(long durationNs)
    {
        Servers.ForEach(server => Network.Redial(server.Id));
        int steps = 0;
        for (long end = Now + durationNs; Now < end;)
        {
            long next = long.Min(end, Servers.Min(static server => server.NextInstant));
            (steps, Now) = next > Now ? (0, next) : (steps + 1, Now);
            if (steps > StepsPerInstantMax)
            {
                throw new ScenarioException("busy loop: a replica never sleeps");
            }

            Servers.ForEach(static server => server.TurnIfDue());
        }
    }

    internal void Heal()
    {
        Network.Heal();
        Network.Faults = new NetworkFaults();
        Servers.ForEach(static server => server.Heal());
    }

    /// <param name="spared">Only its network fails.</param>
    internal void InjectFault(Server? spared)
    {
        Server server = Random.Pick(Servers);
        switch (Random.Below(server.IsRunning && server != spared ? 7 : 3))
        {
            case 0:
                Reach("partition");
                Network.Isolate(server.Id);
                break;
            case 1:
                Network.Cut(server.Id, Random.Pick(Servers).Id);
                break;
            case 2:
                Network.Faults = new(LossPercent: 10, DuplicatePercent: 5, SlowPercent: 20, SlowMaxNs: Second / 10);
                break;
            case 3:
                server.Ring.Kill();
                server.Dispose();
                break;
            case 4:
                Reach(server.Ring.IsWriting ? "torn write" : "power loss");
                server.Ring.PowerCut();
                server.Dispose();
                break;
            case 5:
                server.Ring.FailAfter = Random.Below(8);
                break;
            default:
                server.Ring.IsHeld = true;
                break;
        }
    }
}
