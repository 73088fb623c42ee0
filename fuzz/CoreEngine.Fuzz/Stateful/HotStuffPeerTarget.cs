using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Fuzz.Targets;
using CoreEngine.IO.Transport;
using CoreEngine.Protocol;
using CoreEngine.Simulation;
using CoreEngine.Simulation.Byzantine;

namespace CoreEngine.Fuzz.Stateful;

/// <summary>Alters the frames of four HotStuff replicas during block sync, snapshot transfer and failover.</summary>
/// <remarks>An input is a list of <see cref="FrameEdit"/>. The replicas must still agree and make progress.</remarks>
internal sealed class HotStuffPeerTarget(ByzantineWorld world, FrameEdit[] edits)
{
    private static readonly SimulationMemory Memory = new();

    /// <summary>The number of frames of each type in an unaltered run.</summary>
    private static readonly Lazy<int[]> Baseline = new(static () => Run([])._sent);

    private readonly int[] _sent = new int[256];
    private bool _hasAltered;

    internal static Target Target { get; } = new(
        "hotstuff-peers",
        static input => Run(FrameEdit.Parse(input, Baseline.Value))._hasAltered,
        FrameEdit.Seeds(Enum.GetValues<MessageType>().Where(static type => type >= MessageType.HotStuffProposal)))
    {
        IsStateful = true,
        InputBytesMax = 12 * FrameEdit.Bytes,
    };

    /// <summary>The message types that the workload sends.</summary>
    internal static IEnumerable<string> SentTypeNames =>
        FrameEdit.SentTypes(Baseline.Value).Select(static type => type.ToString());

    private static HotStuffPeerTarget Run(FrameEdit[] edits)
    {
        var options = new ByzantineOptions
        {
            Snapshots = WorldOptions.NoSnapshots with { LogBytes = 64 * 1024, KeptLogBytes = 0 },
        };
        SynchronizationContext? context = SynchronizationContext.Current;
        SynchronizationContext.SetSynchronizationContext(null);
        try
        {
            using var world = new ByzantineWorld(options, Memory);
            var run = new HotStuffPeerTarget(world, edits);
            run.RunWorkload();
            return run;
        }
        finally
        {
            SynchronizationContext.SetSynchronizationContext(context);
        }
    }

    private void RunWorkload()
    {
        Array.ForEach(world.Replicas, replica => replica.Outgoing = Alter);
        world.StartAll();
        foreach (int padding in (int[])[0, 70_000])
        {
            world[4].Crash();

            // These leave it too far behind to fetch blocks from the memory of its peers.
            Array.ForEach(new int[10], Write);
            Write(padding);
            world.RunFor(200 * ByzantineWorld.Millisecond);
            world[4].Start();
            Converge();
        }

        world[1].Crash();
        Write(0);
        world[1].Start();
        Write(0);
        Converge();
        foreach (ByzantineReplica replica in world.Replicas)
        {
            Task read = world.Clients.ReadAsync(replica);
            world.RunUntil(() => read.IsCompleted);
        }
    }

    private void Write(int padding)
    {
        Task<Receipt> write = world.Clients.WriteAsync(world[2], padding);
        world.RunUntil(() => write.IsCompleted);
        _ = write.GetAwaiter().GetResult();
    }

    private void Converge() => world.RunUntil(
        () => world.Replicas.All(replica => replica.Machine.Entries.Count == world.History.Entries.Count),
        600 * ByzantineWorld.Second);

    private Frame? Alter(Frame frame)
    {
        FrameHeader header = frame.Header;
        if (FrameEdit.ApplyAll(edits, _sent[header.Type]++, ref header, frame.Body, out bool keeps) is { } body)
        {
            if (frame.Type == MessageType.HotStuffSyncReply)
            {
                LogTargets.SealRecords(body);
            }

            _hasAltered = true;
            world[header.From].Endpoint.Send(new Frame(header, body));
        }

        return keeps ? frame : null;
    }
}
