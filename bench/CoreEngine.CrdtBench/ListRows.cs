using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Cli.Bench;
using CoreEngine.Load;

namespace CoreEngine.CrdtBench;

/// <summary>The CPU time of an operation on a list and a tree, and on ones of ten times the size.</summary>
internal static class ListRows
{
    private const int InFlight = 1024;
    private const int Stride = 7919;
    private const int FanOut = 16;

    internal static async Task RunAsync(Report report, string directory)
    {
        List<(string Name, Cost Cost)> small = await MeasureAsync(Path.Combine(directory, "small"), 20_000);
        List<(string Name, Cost Cost)> large = await MeasureAsync(Path.Combine(directory, "large"), 200_000);
        report.Heading("CPU per operation by number of items, one replica", "200,000", "20,000");
        foreach (((string name, Cost before), (_, Cost after)) in small.Zip(large))
        {
            report.Ratio(name, after.CpuNs, before.CpuNs, "ns", after.CpuNs / before.CpuNs, atMost: 2);
        }
    }

    private static async Task<List<(string Name, Cost Cost)>> MeasureAsync(string directory, int size)
    {
        await using Replicas replicas = await Replicas.OpenAsync(directory, 1);
        Document document = replicas.Document;
        (DocumentList list, DocumentTree tree) = (document.List("list"), document.Tree("tree"));
        await FillAsync(document, size, (change, i) => change.Insert(list, Id(i), ItemPosition.Last(), "item"));
        await FillAsync(document, size, (change, i) =>
            change.Insert(tree, Id(i), ItemPosition.Last(i < FanOut ? ItemId.Root : Id((i / FanOut) - 1)), "node"));
        return
        [
            ("List: read at an index", await Cost.OfAsync(
                InFlight, i => list.ReadAsync(Any(i), 1), static read => read.Value!.Count == 1)),
            ("List: move to an index", await Cost.OfAsync(
                InFlight, i => list.MoveAsync(Id(Any(i)), ItemPosition.At(Any(i * 31))), Replicas.IsDone)),
            ("List: remove and insert at an index", await Cost.OfAsync(InFlight, ReplaceAsync, Replicas.IsDone)),
            ("Tree: move a leaf", await Cost.OfAsync(InFlight, MoveLeafAsync, Replicas.IsDone)),
            ("Tree: import a late insertion", await ImportLateAsync(document, size / 10, isMove: false)),
            ("Tree: import a late move of a subtree", await ImportLateAsync(document, size / 10, isMove: true)),
        ];

        int Any(long i) => (int)(i * Stride % size);

        ValueTask<DocumentReceipt> ReplaceAsync(long i) => document.CommitAsync(
            new DocumentChange().Remove(list, Id(Any(i))).Insert(list, Id(Any(i)), ItemPosition.At(Any(i * 17)), "x"));

        ValueTask<DocumentReceipt> MoveLeafAsync(long i) =>
            tree.MoveAsync(Id(size - 1 - (Any(i) / 2)), ItemPosition.First(Id(Any(i * 31) / FanOut)));
    }

    /// <summary>Imports offline changes into a tree that has gained as many nodes since they were made.</summary>
    private static async Task<Cost> ImportLateAsync(Document document, int count, bool isMove)
    {
        string name = isMove ? "moved" : "grown";
        DocumentTree tree = document.Tree(name);
        await FillAsync(document, count + 1, (change, i) => change.Insert(tree, Id(i), ItemPosition.Last(), "node"));
        var local = new LocalDocument(document.Name);
        _ = local.Import((await document.ExportAsync(local.Version())).Value!);
        for (int i = 0; i < count; i++)
        {
            LocalResult result = local.Commit(isMove
                ? new DocumentChange().Move(local.Tree(name), Id(i), ItemPosition.Last(Id(count)))
                : new DocumentChange().Insert(local.Tree(name), ItemId.New(), ItemPosition.Last(), "offline"));
            _ = result.IsApplied ? 0 : throw new InvalidOperationException($"An edit failed: {result.Refusal}");
        }

        await FillAsync(document, count, (change, i) =>
            change.Insert(tree, ItemId.New(), ItemPosition.Last(Id(i)), "online"));
        byte[] delta = local.ExportPending();
        GC.Collect();
        Counters before = ProcessCounters.AtStart();
        DocumentReceipt receipt = await document.ImportAsync(delta);
        Usage usage = ProcessCounters.AtEnd().Since(before);
        return receipt.Result == count
            ? new Cost(count / usage.Seconds, usage.CpuUs * 1000 / count, usage.AllocatedBytes / (double)count)
            : throw new InvalidOperationException($"The import failed: {receipt}");
    }

    private static ItemId Id(int index) => new(index + 2);

    private static async Task FillAsync(Document document, int size, Func<DocumentChange, int, DocumentChange> insert)
    {
        foreach (int[] chunk in Enumerable.Range(0, size).Chunk(1000))
        {
            DocumentReceipt receipt = await document.CommitAsync(chunk.Aggregate(new DocumentChange(), insert));
            _ = Replicas.IsDone(receipt) ? 0 : throw new InvalidOperationException($"Filling failed: {receipt}");
        }
    }
}
