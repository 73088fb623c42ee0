using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Context;
using CoreEngine.Documents;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Wire;
using CoreEngine.Tests.Support;
using Xunit;
using static CoreEngine.Tests.Documents.DocumentSteps;

namespace CoreEngine.Tests.Documents;

/// <summary>Values and deleted names leave memory, and nothing that a caller sees changes.</summary>
public sealed class DocumentGrowthTests : IDisposable
{
    private readonly ScratchDirectory _root = new();
    private readonly List<string> _log = [];

    public void Dispose() => _root.Dispose();

    [Fact]
    public void A_store_with_a_file_equals_one_without_through_rollbacks_views_and_compaction()
    {
        using ValueFiles files = FilesIn(Directory.CreateDirectory(_root.Sub("data")).FullName);
        DotStore[] stores = [new(), new() { Placement = files.Placement with { ResidentBytes = 0 } }];
        var random = new Prng(7);
        for (ulong dot = 1; dot <= 3000; dot++)
        {
            byte[] value = new byte[random.Between(1, 9000)];
            Array.Fill(value, (byte)(dot % 251));
            ulong removed = (ulong)random.Between(1, (long)dot + 1);
            foreach (DotStore store in stores)
            {
                _ = store.Add(dot, store.Objects.Open(0, ObjectKind.MvRegister, "r"u8), [(byte)(dot % 5)], value);
                _ = store.Remove(removed);
                (dot % 7 == 0 ? store.RollBack : (Action)store.Commit)();
            }

            stores[1] = dot % 1000 == 0 ? stores[1].ToDense() : stores[1];
        }

        Assert.Equal(stores[0].Digest, stores[1].Digest);
        Assert.Equal(Encode(stores[0]), Encode(stores[1]));
        Assert.True(stores[1].BytesReserved < stores[0].BytesReserved / 4);
        Assert.Empty(Directory.GetFiles(_root.Sub("data")));

        StateView view = stores[1].Open(new VersionVector());
        stores[1].Abandon();
        Assert.Equal(Encode(stores[0]), Encode(stores[1]));
        stores[1].Close(view);
        _ = Assert.Throws<ObjectDisposedException>(() => Encode(stores[1]));
    }

    [Fact]
    public void A_freed_value_is_overwritten_and_a_wrong_one_stops_the_document()
    {
        using ValueFiles files = FilesIn(Directory.CreateDirectory(_root.Sub("data")).FullName);
        files.Stop = fault => _log.Add(fault.Reason);
        using IValueFile file = files.Placement.Open();
        uint[] addresses = [file.Write("secret"u8), file.Write("second"u8), file.Write("third!"u8)];
        file.Free(addresses[0], 6);
        file.Free(addresses[1], 6);
        file.Read(addresses[0], Crc32C.Compute(new byte[6]), new byte[6]);
        _ = Assert.Throws<IOException>(() => file.Read(addresses[0], Crc32C.Compute("secret"u8), new byte[6]));
        Assert.Contains("restart", Assert.Single(_log), StringComparison.Ordinal);
        Assert.Equal(addresses[0], file.Write(new byte[256]));
    }

    [Fact]
    public void A_value_that_cannot_be_written_stays_in_memory_with_a_warning()
    {
        using ValueFiles files = FilesIn(_root.Sub("missing"));
        var store = new DotStore { Placement = files.Placement with { ResidentBytes = 0 } };
        int slot = store.Add(1, store.Objects.Open(0, ObjectKind.MvRegister, "r"u8), [], new byte[1000]);
        Assert.Equal((1000, 0L), (store.ValueOf(slot).Length, store.FileBytes));
        Assert.Contains("keeps new values in memory", Assert.Single(_log), StringComparison.Ordinal);
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task A_packed_name_stays_deleted_for_old_handles_and_clients_and_after_a_restore()
    {
        await using Cluster cluster = await Cluster.OpenAsync(1, QuickClose);
        DocumentCatalog catalog = cluster.Engine(1).Documents;
        Document old = await catalog.OpenAsync("cart");
        var client = new LocalDocument("cart");
        Assert.True(client.Import((await old.ExportAsync(client.Version())).Value).IsApplied);
        _ = client.Commit(new DocumentChange().Add(client.Set("items"), "late"));
        DocumentDirectory directory = old.Replication.Machine.Directory!;
        directory.Packing.NamesMin = 1;
        string[] names = [.. Enumerable.Range(0, 2000).Select(static it => $"{it}"), "cart"];
        foreach (string[] some in names.Chunk(200))
        {
            _ = await Task.WhenAll(some.Select(name => catalog.OpenAsync(name).AsTask()));
            _ = await Task.WhenAll(some.Select(name => catalog.DeleteAsync(name).AsTask()));
        }

        await UntilAsync(() => !directory.Entries.Any());
        Document again = await catalog.OpenAsync("cart");
        Assert.Equal(3UL, again.Identity.Generation);
        Assert.Equal(RefusalCode.DocumentDeleted, (await old.Set("items").AddAsync("late")).Refusal.Code);
        Assert.Equal(Outcome.Refused, (await again.ImportAsync(client.ExportPending())).Outcome);

        using var backup = new MemoryStream();
        _ = await cluster.Engine(1).BackupAsync(backup);
        await using Cluster restored = Cluster.Unformatted(1, static it => QuickClose(it) with { Shards = 2 });
        _ = await restored.RestoreAsync(backup.ToArray());
        await restored.StartAsync(1);
        catalog = restored.Engine(1).Documents;
        foreach (string name in names)
        {
            Assert.Equal(name != "cart", await catalog.IsDeletedAsync(name));
            Assert.False(await catalog.IsDeletedAsync($"unused {name}"));
        }
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task Names_are_not_packed_until_every_member_can_read_them()
    {
        await using Cluster cluster = await Cluster.OpenAsync(
            2, static it => it.Replica == 2 ? QuickClose(it) with { FeatureLevel = 3 } : QuickClose(it));
        Document[] carts = await Task.WhenAll(
            cluster.Replicas.Select(id => cluster.Engine(id).Documents.OpenAsync("cart").AsTask()));
        DocumentDirectory directory = carts[0].Replication.Machine.Directory!;
        Array.ForEach(carts, static it => it.Replication.Machine.Directory!.Packing.NamesMin = 1);
        Assert.Equal(2, (await cluster.Engine(1).Documents.DeleteAsync("cart", 2)).Copies);
        await Ambient.Delay(500);
        Assert.False(directory.Packing.HasRuns);
    }

    private static byte[] Encode(DotStore store)
    {
        var bytes = new ByteBuffer();
        StateWriter.WriteAll(store, bytes);
        return bytes.Written.ToArray();
    }

    private ValueFiles FilesIn(string directory) => new(
        new() { Replica = 1, Directory = directory, Listen = new(0, 0), Log = _log.Add },
        new HeapBudget(null),
        new(default, 1, "notes"));
}
