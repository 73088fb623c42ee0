using System;
using System.Linq;
using System.Text;
using System.Threading.Tasks;
using CoreEngine.Documents;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Control;
using CoreEngine.Protocol.Time;
using CoreEngine.Protocol.Wire;
using CoreEngine.Scenarios;
using CoreEngine.Simulation.Documents;
using Xunit;

namespace CoreEngine.Simulation.Tests;

/// <summary>A wall clock that jumps by years and returns leaves a document replicating and ordered by time.</summary>
public sealed class DocumentClockTests
{
    private const long Year = 365L * 24 * 3600 * Script.Second;

    [Theory]
    [Trait("Category", "Slow")]
    [InlineData(5, 1, false, 1)]
    [InlineData(5, 1, true, 1)]
    [InlineData(5, 1, false, 300)]
    [InlineData(5, 3, true, 1)]
    [InlineData(-5, 1, false, 1)]
    [InlineData(-5, 1, false, 300)]
    public void Document_RecoversFromAClockJump(int years, int affected, bool restarts, int writes)
    {
        // 300 writes exceed EventBytes, so that the state is transferred instead of the events.
        using var script = new Script(new WorldOptions
        {
            Seed = 1,
            Document = new DocumentOptions { Number = DocumentPart.Number, EventBytes = 1024, Copies = 1 },
        });
        World world = script.World;
        Start(script);
        Array.ForEach(world.Replicas[..affected].ToArray(), replica => replica.WallOffsetNs = years * Year);
        for (int i = 0; i < writes; i++)
        {
            Write(script, 2, "during");
            Write(script, 1, "during");
        }

        world.RunFor(100 * Script.Second);
        Array.ForEach(world.Replicas.ToArray(), static replica => replica.WallOffsetNs = 0);
        if (restarts)
        {
            world.PowerCutAll();
            Start(script);
        }

        script.Until(
            () => DocumentConvergence.AreEqual(world, DocumentConvergence.All(world)),
            "all converge",
            5 * Script.Second);

        // Of concurrent writes the later one wins, although the other replica wrote more often.
        script.Cut(1, 2);
        script.Cut(1, 3);
        for (int i = 0; i < 20; i++)
        {
            Write(script, 1, "earlier");
        }

        world.RunFor(Script.Second);
        Write(script, 2, "later");
        script.Free();
        script.Until(() => AllRead(world, "later"), "the later write wins");
        world.PowerCutAll();
        Start(script);
        Assert.True(AllRead(world, "later"));

        DocumentReplication document = script[1].Document!.Replication!;
        _ = document.Machine.State.PrepareOrdered(
            Assign("ordered").Operations,
            0,
            new ByteBuffer(),
            out OrderedChange? change,
            null,
            document.WallTimestamp());
        Assert.InRange((long)HybridClock.MillisecondsOf(change!.Timestamp), 1, (world.Wall / Script.Millisecond) + 500);
    }

    private static void Start(Script script)
    {
        script.World.StartAll();
        script.Until(
            () => script.World.Replicas.ToArray().All(
                static replica => replica.Document?.Replication?.ControlClient?.MayWrite == true),
            "all may write");
    }

    private static DocumentChange Assign(string value) =>
        new DocumentChange().Write(OperationCode.Assign, DocumentObjects.Owner, default, DocumentObjects.Name(value));

    private static void Write(Script script, uint replica, string value)
    {
        Task<DocumentReceipt> pending = script[replica].Document!.Document!.CommitAsync(Assign(value)).AsTask();
        script[replica].Wake();
        script.Until(() => pending.IsCompleted, "the write completes");
        Assert.Equal(Outcome.Acknowledged, pending.Result.Outcome);
    }

    private static bool AllRead(World world, string expected) => world.Replicas.ToArray().All(replica =>
    {
        DotStore store = replica.Document!.State.Store;
        return DocumentRegister.TryRead(store, store.Objects.Find(DocumentObjects.Owner), out ReadOnlySpan<byte> value)
            && Encoding.UTF8.GetString(value) == expected;
    });
}
