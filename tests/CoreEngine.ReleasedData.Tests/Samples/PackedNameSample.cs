using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Text;
using System.Threading.Tasks;
using CoreEngine.Model;
using static CoreEngine.ReleasedData.Tests.Samples.SampleDirectory;

namespace CoreEngine.ReleasedData.Tests.Samples;

/// <summary>Named documents at feature level 7, with so many deleted names that some are packed, and with more values
/// than stay in memory. Both are written before and after a snapshot.</summary>
internal sealed class PackedNameSample : ISample
{
    /// <summary>Packing begins at 4,096 deleted names.</summary>
    private const int NamesInSnapshot = 4200;
    private const int Names = 4600;
    private const int ReusedNames = 40;
    private const int ValueBytes = 32 << 10;

    /// <summary>12 MiB, of which an eighth of the budget stays in memory.</summary>
    private const int Values = 384;

    public SnapshotOptions Snapshots => new() { LogBytes = 1 << 18 };

    public long? MemoryBudgetBytes => 80 << 20;

    public Task OpenAsync(IReadOnlyList<Replica> replicas) => replicas[0].Engine.Documents.ListAsync().AsTask();

    public async Task WriteAsync(IReadOnlyList<Replica> replicas)
    {
        Engine engine = replicas[0].Engine;
        Document large = await engine.Documents.OpenAsync("large");
        await DeleteAsync(engine.Documents, 0, NamesInSnapshot);
        await UntilPackedAsync(large);
        for (int field = 0; field < Values; field++)
        {
            await SetAsync(large, field, "first");
        }

        // Writing a value again causes the documents' snapshot by policy. Everything after it is in the log tail.
        string[] earlier = SnapshotsOf(replicas[0]);
        await UntilAsync(async () =>
        {
            await SetAsync(large, 1, "first");
            return SnapshotsOf(replicas[0]).Except(earlier).Any();
        });

        await DeleteAsync(engine.Documents, NamesInSnapshot, Names);
        await SetAsync(large, 0, "second");
        await SetAsync(large, Values - 1, "second");
        Expect(Outcome.Acknowledged, (await large.Fields("values").RemoveAsync($"{Values - 2}")).Outcome);
    }

    public async Task CheckAsync(IReadOnlyList<Replica> replicas, int restarts)
    {
        DocumentCatalog documents = replicas[0].Engine.Documents;
        Document large = await documents.OpenAsync("large");
        await UntilPackedAsync(large);
        await PrintValuesAsync(large);
        await SetAsync(large, Values - 3 - restarts, $"new{restarts}");

        int deleted = 0;
        for (int name = 0; name < Names; name++)
        {
            deleted += await documents.IsDeletedAsync($"{name}") ? 1 : 0;
        }

        Console.WriteLine($"names: {deleted} deleted, {(await documents.ListAsync()).Count} listed");
        Console.WriteLine($"an unused name is deleted: {await documents.IsDeletedAsync($"{Names}")}");

        // About one name in six is packed, so some of these are.
        long[] counts = await Task.WhenAll(Enumerable.Range(0, ReusedNames * (restarts + 1)).Select(async name =>
        {
            Document document = await documents.OpenAsync($"{name}");
            Expect(Outcome.Acknowledged, (await document.Counter("count").AddAsync(1)).Outcome);
            return (await document.Counter("count").ReadAsync()).Value;
        }));
        Console.WriteLine($"reused names: {counts.Length}, which count {counts.Sum()}");
    }

    private static async Task SetAsync(Document document, int field, string version) => Expect(
        Outcome.Acknowledged,
        (await document.Fields("values").SetAsync($"{field}", ValueOf(field, version))).Outcome);

    /// <summary>The padding keeps the archive small.</summary>
    private static string ValueOf(int field, string version) => $"{version} {field}".PadRight(ValueBytes, '.');

    private static async Task DeleteAsync(DocumentCatalog documents, int first, int end)
    {
        foreach (int[] names in Enumerable.Range(first, end - first).Chunk(200))
        {
            _ = await Task.WhenAll(names.Select(name => documents.OpenAsync($"{name}").AsTask()));
            await Task.WhenAll(names.Select(async name =>
                Expect(Outcome.Acknowledged, (await documents.DeleteAsync($"{name}")).Outcome)));
        }
    }

    private static Task UntilPackedAsync(Document document) =>
        UntilAsync(() => Task.FromResult(document.Control.FeatureLevel >= 7));

    /// <summary>The finished snapshots, except those of the engine's own group.</summary>
    private static string[] SnapshotsOf(Replica replica) =>
    [
        .. Directory.GetFiles(replica.PathOf("replica-1"), "snap-*").Where(static file =>
            !Path.HasExtension(file) && !file.Contains("snap-00000000-", StringComparison.Ordinal)),
    ];

    private static async Task PrintValuesAsync(Document document)
    {
        List<string> versions = [];
        for (int field = 0; field < Values; field++)
        {
            byte[]? bytes = (await document.Fields("values").ReadAsync($"{field}")).Value;
            string? value = bytes is null ? null : Encoding.UTF8.GetString(bytes);
            string version = value?.Split(' ')[0] ?? "absent";
            Expect(true, value is null || value == ValueOf(field, version), $"Whether value {field} is whole");
            versions.Add(version);
        }

        IEnumerable<string> changed = versions.Index().Where(static it => it.Item != "first")
            .Select(static it => $"{it.Index} {it.Item}");
        Console.WriteLine($"values that are not the first: {string.Join(", ", changed)}");
    }
}
