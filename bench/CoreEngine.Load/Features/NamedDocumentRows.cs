using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;

namespace CoreEngine.Load.Features;

/// <summary>Many named documents: the memory of an idle one, and the CPU time of each operation at two counts.
/// </summary>
/// <remarks>Three replicas share this process. CPU time is of all three; memory is per replica.</remarks>
internal sealed class NamedDocumentRows(DocumentTrio trio, CancellationToken cancellationToken)
{
    private const int Replicas = 3;
    private const int Callers = 256;
    private const int Rounds = 5;
    private const int OperationsPerRound = 10_000;

    private readonly DocumentCatalog _catalog = trio.EngineAt(0).Documents;
    private int _count;

    internal static async Task RunAsync(FeatureRun run)
    {
        await using DocumentTrio trio = await DocumentTrio.OpenAsync(
            run, "named", new NamedDocumentOptions().EventBytes);
        var rows = new NamedDocumentRows(trio, run.Stop);
        int large = (int)run.Size;
        int small = large / 10;
        await rows.GrowAsync(small);

        // The first pass lets the JIT finish.
        _ = await rows.MeasureAsync();
        List<(string Name, double CpuUs)> before = await rows.MeasureAsync();
        (long heap, long resident) = await rows.MemoryAsync();
        await rows.GrowAsync(large);
        (long grownHeap, long grownResident) = await rows.MemoryAsync();
        List<(string Name, double CpuUs)> after = await rows.MeasureAsync();
        long added = Replicas * (long)(large - small);
        run.Print($"an idle named document with one element takes {(grownHeap - heap) / added:N0} B of heap and "
            + $"{(grownResident - resident) / added:N0} B of resident memory on each replica");
        foreach (((string name, double few), (_, double many)) in before.Zip(after))
        {
            run.Print($"{name}: {few:N2} us of CPU among {small:N0} documents, {many:N2} us among {large:N0}, "
                + $"ratio {many / few:N2}");
        }
    }

    private static string NameOf(int index) => $"user-{index}";

    private static void Require(bool holds) =>
        _ = holds ? 0 : throw new InvalidOperationException("An operation on a named document failed.");

    private static Task ForAllAsync(int count, Func<int, Task> operation) =>
        Task.WhenAll(Enumerable.Range(0, Callers).Select(async caller =>
        {
            for (int i = caller; i < count; i += Callers)
            {
                await operation(i);
            }
        }));

    private async Task GrowAsync(int count)
    {
        int first = _count;
        await ForAllAsync(count - first, i => WriteAsync(NameOf(first + i)));
        _count = count;
        await ReplicateAsync();
    }

    private async Task<List<(string Name, double CpuUs)>> MeasureAsync() =>
    [
        ("open and write", await MedianAsync(OperationsPerRound, _ => WriteAsync(AnyName()))),
        ("open and read", await MedianAsync(OperationsPerRound, _ => ReadAsync(AnyName()))),
        ("create, write and delete", await MedianAsync(OperationsPerRound / 4, i => ChurnAsync($"guest-{i}"))),
        ("list, per name", await MedianAsync(1, async _ => Require(await ListAsync() == _count)) / _count),
    ];

    private async Task<double> MedianAsync(int count, Func<int, Task> operation)
    {
        var runner = new Runner<Throughput>(Rounds);
        runner.Add("", () => Throughput.OfAsync(async () =>
        {
            await ForAllAsync(count, operation);
            await ReplicateAsync();
            return count;
        }));
        await runner.RunAsync(cancellationToken);
        return runner.Of("", static round => round.CpuUs).Median;
    }

    private string AnyName() => NameOf(System.Security.Cryptography.RandomNumberGenerator.GetInt32(_count));

    private async Task<int> ListAsync() => (await _catalog.ListAsync("", cancellationToken)).Count;

    private async Task WriteAsync(string name)
    {
        Document document = await _catalog.OpenAsync(name, cancellationToken);
        Require((await document.Set("cart").AddAsync("pear", 1, cancellationToken)).Outcome == Outcome.Acknowledged);
    }

    private async Task ReadAsync(string name)
    {
        Document document = await _catalog.OpenAsync(name, cancellationToken);
        Require((await document.Set("cart").ContainsAsync("pear", default, cancellationToken)).Value);
    }

    private async Task ChurnAsync(string name)
    {
        await WriteAsync(name);
        Require((await _catalog.DeleteAsync(name, 1, cancellationToken)).Result == 1);
    }

    /// <summary>Waits until all replicas have every earlier write: they share one log.</summary>
    private async Task<Document> ReplicateAsync()
    {
        Document document = await _catalog.OpenAsync(NameOf(0), cancellationToken);
        Require((await document.Counter("rounds").AddAsync(1, Replicas, cancellationToken)).Copies == Replicas);
        return document;
    }

    /// <summary>Measured once the retained events have been dropped, which makes the documents idle.</summary>
    private async Task<(long Heap, long Resident)> MemoryAsync()
    {
        for (int replica = 0; replica < Replicas; replica++)
        {
            Document document = await trio.EngineAt(replica).Documents.OpenAsync(NameOf(0), cancellationToken);
            while ((await document.StatusAsync(cancellationToken)).EventBytes > 64 * 1024)
            {
                await Task.Delay(50, cancellationToken);
            }
        }

        GC.Collect(GC.MaxGeneration, GCCollectionMode.Aggressive, blocking: true, compacting: true);
        return (GC.GetTotalMemory(forceFullCollection: true), Environment.WorkingSet);
    }
}
