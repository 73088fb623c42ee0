using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Threading.Tasks;

namespace CoreEngine.CrdtBench;

/// <summary>The CPU time of an operation at one size, and at ten times the size in another engine.</summary>
internal static class ScaleRows
{
    private const int InFlight = 1024;

    /// <summary>A prime step, so that successive calls use elements that are far apart in memory.</summary>
    private const int Stride = 7919;

    /// <summary>What grows beside a client's text: the shard's other documents, or its own document.</summary>
    private enum Beside
    {
        Documents,
        Sessions,
        Entries,
    }

    internal static async Task RunAsync(Report report, string directory)
    {
        List<(string Name, Cost Cost)> small = await MeasureAsync(Path.Combine(directory, "small"), 100_000);
        List<(string Name, Cost Cost)> large = await MeasureAsync(Path.Combine(directory, "large"), 1_000_000);
        report.Heading("CPU per operation by set size, one replica", "1,000,000", "100,000");
        foreach (((string name, Cost before), (_, Cost after)) in small.Zip(large))
        {
            report.Ratio(name, after.CpuNs, before.CpuNs, "ns", after.CpuNs / before.CpuNs, atMost: 2);
        }
    }

    internal static async Task RunClientsAsync(Report report, string directory)
    {
        report.Heading("CPU per exchange of a client's keystroke, one replica", "20,000", "2,000");
        foreach (Beside beside in Enum.GetValues<Beside>())
        {
            Cost before = await ExchangeAsync(Path.Combine(directory, $"few{beside}"), beside, 2_000);
            Cost after = await ExchangeAsync(Path.Combine(directory, $"many{beside}"), beside, 20_000);
            report.Ratio($"{beside}", after.CpuNs, before.CpuNs, "ns", after.CpuNs / before.CpuNs, atMost: 2);
        }
    }

    private static async Task<Cost> ExchangeAsync(string directory, Beside beside, int size)
    {
        await using Replicas replicas = await Replicas.OpenAsync(directory, 1);
        var parallel = new ParallelOptions { MaxDegreeOfParallelism = InFlight / 4 };
        await Parallel.ForAsync(0, size, parallel, async (i, token) =>
        {
            var visitor = new LocalDocument(beside == Beside.Documents ? $"page/{i}" : "page");
            Document visited = await replicas.Engine.Documents.OpenAsync(visitor.Name, token);
            _ = visitor.Commit(new DocumentChange().Set(visitor.Fields("seen"), $"{i}", "yes"));
            DocumentReceipt receipt = beside == Beside.Entries
                ? await visited.Set("set").AddAsync($"{i}", cancellationToken: token)
                : await visited.ImportAsync(visitor.ExportPending(), cancellationToken: token);
            _ = Replicas.IsDone(receipt) ? 0 : throw new InvalidOperationException($"Filling failed: {receipt}");
        });

        Document document = await replicas.Engine.Documents.OpenAsync("page");
        var client = LocalDocument.Load((await document.ExportAsync(default)).Value);
        LocalTextEditor editor = client.Edit(client.Text("body"));
        return await Cost.OfAsync(1, TypeAsync, static pending => pending == 0);

        async ValueTask<int> TypeAsync(long i)
        {
            editor.Text.Insert(editor.Text.Length, "x");
            _ = editor.Flush();
            _ = await document.ImportAsync(client.ExportPending());
            _ = client.Import((await document.ExportAsync(client.Version())).Value);
            return client.PendingChanges;
        }
    }

    private static async Task<List<(string Name, Cost Cost)>> MeasureAsync(string directory, int size)
    {
        await using Replicas replicas = await Replicas.OpenAsync(directory, 1);
        DocumentSet set = await replicas.FillAsync("set", Replicas.Elements(size));
        return
        [
            ("Count", await Cost.OfAsync(1, _ => set.CountAsync(), read => read.Value == size)),
            ("Contains", await Cost.OfAsync(1, i => set.ContainsAsync(Element(i)), static read => read.Value)),
            ("Add", await Cost.OfAsync(InFlight, i => set.AddAsync(Element(i)), Replicas.IsDone)),
            ("Remove and add", await Cost.OfAsync(InFlight, ReplaceAsync, Replicas.IsDone)),
        ];

        // Formatted for each call: reading a million stored strings would add the caller's own cache misses.
        string Element(long i) => $"element-{i * Stride % size}";

        async ValueTask<DocumentReceipt> ReplaceAsync(long i)
        {
            DocumentReceipt removal = await set.RemoveAsync(Element(i));
            return Replicas.IsDone(removal) ? await set.AddAsync(Element(i)) : removal;
        }
    }
}
