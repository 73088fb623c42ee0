using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using CoreEngine.Loop;
using CoreEngine.Members.Autopilot;
using CoreEngine.Members.Records;
using CoreEngine.Protocol.Membership;
using CoreEngine.Simulation;

namespace CoreEngine.Fuzz.Stateful;

/// <summary>Three replicas with a Raft group and a document, on simulated disks, network and time.</summary>
/// <remarks>Only one may exist at a time, because they share their memory.</remarks>
internal sealed class FuzzCluster : IDisposable
{
    internal const long Millisecond = 1_000_000;

    private static readonly SimulationMemory Memory = new();

    private readonly SynchronizationContext? _context = SynchronizationContext.Current;

    internal FuzzCluster(bool hasLayout = false)
    {
        // Without a context, continuations run inline and the run is repeatable.
        SynchronizationContext.SetSynchronizationContext(null);
        var options = new WorldOptions
        {
            Seed = 1,
            HeartbeatMs = 25,
            ElectionMinMs = 75,
            ElectionMaxMs = 150,
            ProposalTimeoutMs = 300,
            DigestEvery = 4,
            QuiesceAfterMs = 100,
            Snapshots = WorldOptions.NoSnapshots with { KeptLogBytes = 0 },
            Document = new DocumentOptions { Number = Simulation.Documents.DocumentPart.Number },
        };
        World = new World(options, Memory);
        Replicas = World.Replicas.ToArray();

        // The monitors know only the simulator's own clients, and assume that no frame is forged.
        World.Monitors.IsEnabled = false;
        World.Network.Watcher = null;
        foreach (SimulatedReplica replica in hasLayout ? Replicas : [])
        {
            replica.Opening = static (loop, _, _, _) =>
            {
                loop.Shard.Roster = new Roster(loop.Shard.Options, [], 0, new(loop.Shard.Options, null))
                {
                    Fence = static _ => { },
                };
                foreach (GroupRuntime open in loop.Groups)
                {
                    loop.Shard.Roster.Update(open.Options, Configuration.None, open.Configuration);
                }

                loop.Services.Add(new IntentExchange(loop, replicas: 3));
            };
        }

        World.StartAll();
    }

    internal World World { get; }

    internal SimulatedReplica[] Replicas { get; }

    internal IEnumerable<SimulatedReplica> Running => Replicas.Where(static replica => replica.IsRunning);

    /// <summary>Whether every replica has applied an entry and can write to the document.</summary>
    internal bool IsReady => Running.All(static replica =>
        replica.Group.Frontiers.Applied > 0 && replica.Document!.Document?.Control.Frontiers.Applied > 3);

    /// <summary>The reasons why groups have stopped.</summary>
    internal IEnumerable<EngineFault> Faults => Running
        .SelectMany(static replica => replica.Document!.Groups.Append(replica.Runtime))
        .Select(static group => group.Fault)
        .OfType<EngineFault>();

    /// <summary>Runs until the condition holds or the simulated time is over.</summary>
    internal bool RunUntil(Func<bool> condition, int timeoutMs = 400)
    {
        Array.ForEach(Replicas, static replica => replica.Wake());
        long end = World.Now + (timeoutMs * Millisecond);
        while (!condition() && World.Now < end)
        {
            World.Step(end);
        }

        return condition();
    }

    internal void RunFor(int milliseconds) => RunUntil(static () => false, milliseconds);

    public void Dispose()
    {
        SynchronizationContext.SetSynchronizationContext(_context);
        World.Dispose();
    }
}
