using System;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.Linq;
using System.Text;
using System.Threading.Tasks;
using CoreEngine.Documents;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Types;
using CoreEngine.Scenarios;
using CoreEngine.Simulation.Documents;
using Xunit;

namespace CoreEngine.Simulation.Tests;

/// <summary>
/// Goal: named documents are created without a network, converge, and stay deleted. Method: replicas create, write and
/// delete few names under partitions, kills and power cuts; the result is compared with what they were told.
/// </summary>
public sealed class NamedDocumentWorldTests
{
    private const long FirstUseNs = 10 * Script.Second;
    private static readonly string[] Names = ["ann", "bob", "cy"];

    private readonly List<Attempt> _attempts = [];

    /// <summary>The highest generation that each replica has shown for each name.</summary>
    private readonly Dictionary<(uint Replica, string Name), ulong> _seen = [];

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public void NamedDocuments_ConvergeAndStayDeleted(ulong seed) => Run(seed, steps: 60);

    [Fact]
    [Trait("Category", "Long")]
    public void NamedDocuments_ConvergeAndStayDeleted_InManyWorlds()
    {
        for (ulong seed = 3; seed < 43; seed++)
        {
            new NamedDocumentWorldTests().Run(seed, steps: 120);
        }
    }

    private static WorldOptions Options(ulong seed) => new()
    {
        Seed = seed,
        NamedDocumentsFromNs = FirstUseNs,
        Document = new DocumentOptions
        {
            Copies = 1,
            Number = DocumentPart.Number,
            ReportEvery = TimeSpan.FromMilliseconds(200),

            // With few events retained, a stale replica learns of deletions from a state transfer.
            EventBytes = seed % 2 == 0 ? 256 : 1024 * 1024,
            Snapshots = new SnapshotOptions { LogBytes = 8192, KeptLogBytes = 0 },
        },
    };

    private static DocumentPart? PartitionOf(SimulatedReplica replica) =>
        replica.Document?.Partition is { IsOpen: true, Replication.Begun.Task.IsCompleted: true } part ? part : null;

    private static ulong GenerationOf(DocumentPart part, string name) =>
        part.Replication!.Machine.Directory!.Find(name)?.Generation
        ?? DeletedNames.GenerationOf(part.State.Store, Encoding.UTF8.GetBytes(name));

    [SuppressMessage("Reliability", "CA2025", Justification = "calls advance only while the world steps")]
    private void Run(ulong seed, int steps)
    {
        using var script = new Script(Options(seed));
        World world = script.World;
        StartApart(script);
        var chance = new Prng(seed);
        for (int step = 0; step < steps; step++)
        {
            Disturb(script, chance);
            for (int call = 0; call < 4; call++)
            {
                SimulatedReplica replica = world[(uint)chance.Between(1, 4)];
                _ = CallAsync(replica, Names[chance.Between(0, Names.Length)], deletes: chance.Chance(1, 8));
                world.RunFor(chance.Between(0, 100 * Script.Millisecond));
                CheckNothingReturns(world, seed);
            }
        }

        script.Free();
        Array.ForEach([.. world.Replicas.ToArray().Where(static each => !each.IsRunning)], static each => each.Start());
        script.Until(
            () => world.Replicas.ToArray().All(static it =>
                PartitionOf(it)?.Replication!.Control.Configuration.Level == FeatureLevels.PackedNames),
            $"seed {seed} packs names",
            200 * Script.Second);
        world.RunFor(Script.Second);
        script.Until(() => AreSettled(world), $"the named documents of seed {seed} converge", 200 * Script.Second);
        Assert.Contains(_attempts, static attempt => attempt is { Item: null, IsAcknowledged: true });
        foreach (SimulatedReplica replica in world.Replicas)
        {
            CheckContents(PartitionOf(replica)!, seed);
            Assert.Equal(PartitionOf(world[1])!.State.Store.Digest, PartitionOf(replica)!.State.Store.Digest);
        }
    }

    /// <summary>Every replica writes its first named document after a restart and without any link.</summary>
    private void StartApart(Script script)
    {
        script.World.StartAll();
        script.World.RunFor(FirstUseNs / 2);
        script.Cut(1, 2);
        script.Cut(1, 3);
        script.Cut(2, 3);
        script.World.PowerCutAll();
        script.World.StartAll();
        foreach (SimulatedReplica replica in script.World.Replicas)
        {
            script.Until(() => PartitionOf(replica) is not null, "a replica opens named documents alone", FirstUseNs);
            Task call = CallAsync(replica, Names[0], deletes: false);
            script.Until(() => call.IsCompleted, "it creates and writes one", Script.Second);
            Assert.True(_attempts[^1].IsAcknowledged);
        }
    }

    private static void Disturb(Script script, Prng chance)
    {
        SimulatedReplica replica = script[(uint)chance.Between(1, 4)];
        long fault = chance.Between(0, 12);
        if (!replica.IsRunning)
        {
            replica.Start();
            return;
        }

        switch (fault)
        {
            case 0:
                replica.Kill();
                break;
            case 1:
                replica.PowerCut();
                break;
            case < 6:
                script.Cut(replica.Id, (replica.Id % 3) + 1);
                break;
            case < 8:
                script.Free();
                break;
            default:
                script.World.RunFor(chance.Between(0, Script.Second));
                break;
        }
    }

    private async Task CallAsync(SimulatedReplica replica, string name, bool deletes)
    {
        if (PartitionOf(replica) is not { Document: { } partition } part)
        {
            return;
        }

        replica.Wake();
        byte[] key = Encoding.UTF8.GetBytes(name);
        if (deletes)
        {
            ulong generation = GenerationOf(part, name);
            var deletion = new Attempt(name, generation + (generation & 1), null);
            _attempts.Add(deletion);
            DocumentReceipt receipt = await NamedDocuments.DeleteAsync(partition, name, key, 1, default)
                .ConfigureAwait(false);
            deletion.IsAcknowledged = receipt.Outcome == Outcome.Acknowledged;
            return;
        }

        _attempts.Add(new Attempt(name, GenerationOf(part, name) | 1, null));
        Document document = await NamedDocuments.OpenAsync(partition, name, key, TimeSpan.Zero, default)
            .ConfigureAwait(false);
        var write = new Attempt(name, document.Identity.Generation, $"item {_attempts.Count}");
        _attempts.Add(write);
        replica.Wake();
        DocumentChange change = new DocumentChange()
            .Add(document.Set("items"), write.Item!).Add(document.Counter("count"), 1);
        write.IsAcknowledged =
            (await document.CommitAsync(change).ConfigureAwait(false)).Outcome == Outcome.Acknowledged;
    }

    /// <summary>A retired actor's events are withdrawn until they are reapplied, so it ends this check.</summary>
    private void CheckNothingReturns(World world, ulong seed)
    {
        foreach (SimulatedReplica replica in world.Replicas)
        {
            foreach (string name in PartitionOf(replica) is { State.Ends.Count: 0 } ? Names : [])
            {
                ulong generation = GenerationOf(PartitionOf(replica)!, name);
                Assert.True(generation >= _seen.GetValueOrDefault((replica.Id, name)), $"seed {seed}: {name}");
                _seen[(replica.Id, name)] = generation;
            }
        }
    }

    /// <summary>Events that are stable everywhere include all that was proposed before.</summary>
    private static bool AreSettled(World world) => world.Replicas.ToArray().All(replica =>
        PartitionOf(replica) is { State: { ToReapply.Count: 0, Actor: not 0 } state } part
        && part.Log.Frontiers.Applied == part.Log.Frontiers.Appended && part.Log.Queue.Bytes == 0
        && state.Stable[state.Actor] == state.Vector[state.Actor]
        && PartitionOf(world[1])?.State.Vector.Equals(state.Vector) == true);

    private void CheckContents(DocumentPart part, ulong seed)
    {
        DotStore store = part.State.Store;
        int objects = 0;
        foreach (string name in Names)
        {
            ulong generation = GenerationOf(part, name);
            Attempt[] all = [.. _attempts.Where(attempt => attempt.Name == name)];
            Assert.InRange(
                generation,
                all.Max(static attempt => attempt.IsAcknowledged ? attempt.Generation : 0),
                all.Max(static attempt => attempt.Generation));

            byte[] root = DocumentDirectory.RootOf(Encoding.UTF8.GetBytes(name), generation);
            int set = store.Objects.Find(DocumentMap.PathOf(root, ObjectKind.Set, "items"));
            int counter = store.Objects.Find(DocumentMap.PathOf(root, ObjectKind.Counter, "count"));
            int found = 0;
            foreach (Attempt write in all.Where(static attempt => attempt.Item is not null))
            {
                bool isThere = set >= 0 && store.First(set, Encoding.UTF8.GetBytes(write.Item!)) >= 0;
                bool isCurrent = write.Generation == generation;
                Assert.True(isThere ? isCurrent : !(isCurrent && write.IsAcknowledged), $"seed {seed}: {write}");
                found += isThere ? 1 : 0;
            }

            Assert.Equal(found, CounterRule.Value(store, counter));
            Assert.Equal(generation, DeletedNames.GenerationOf(store, Encoding.UTF8.GetBytes(name)));
            objects += (int)(generation & 1) + (found == 0 ? 0 : 3);
        }

        // A register, map, set and counter for each live document: the deleted left nothing but packed names.
        Assert.Equal(objects, LiveObjects(store, 0));
    }

    private static int LiveObjects(DotStore store, int row)
    {
        int below = 0;
        for (int child = store.Objects[row].FirstChild; child != 0; child = store.Objects[child].NextSibling)
        {
            below += LiveObjects(store, child);
        }

        bool isCounted = row != 0 && store.Objects[row].Kind != DeletedNames.Kind;
        return below + (isCounted && (below > 0 || store.Objects[row].Entries > 0) ? 1 : 0);
    }

    /// <param name="Item">Null for a creation or a deletion.</param>
    private sealed record Attempt(string Name, ulong Generation, string? Item)
    {
        internal bool IsAcknowledged { get; set; }
    }
}
