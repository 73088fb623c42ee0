using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Threading.Tasks;

namespace CoreEngine.CrdtBench;

/// <summary>The CPU time of an operation on a set, and on one of ten times the size in another engine.</summary>
internal static class ScaleRows
{
    private const int InFlight = 1024;

    /// <summary>A prime step, so that successive calls use elements that are far apart in memory.</summary>
    private const int Stride = 7919;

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
