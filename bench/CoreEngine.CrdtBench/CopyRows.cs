using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;

namespace CoreEngine.CrdtBench;

/// <summary>What the default of a majority costs, against one copy.</summary>
internal static class CopyRows
{
    private const double RatioMin = 0.7;
    private const int Rounds = 5;

    internal static async Task RunAsync(Report report, string directory)
    {
        await using Replicas replicas = await Replicas.OpenAsync(directory, 3);
        DocumentCounter counter = replicas.Document.Counter("counter");
        report.Heading("Durable increments, three replicas", "default", "copies: 1");
        foreach (int inFlight in new[] { 256, 1024, 1 })
        {
            // The median round, because the first measurement of all also waits for the JIT.
            List<(Cost One, Cost Majority)> rounds = [];
            while (rounds.Count < Rounds)
            {
                rounds.Add((await MeasureAsync(inFlight, 1), await MeasureAsync(inFlight, null)));
            }

            (Cost one, Cost majority) =
                rounds.OrderBy(round => round.Majority.PerSecond / round.One.PerSecond).ElementAt(Rounds / 2);
            report.Ratio(
                $"{inFlight:N0} in flight",
                majority.PerSecond,
                one.PerSecond,
                "per s",
                majority.PerSecond / one.PerSecond,
                inFlight == 256 ? RatioMin : null);
            report.Figures("  CPU", majority.CpuNs, one.CpuNs, "ns");
            report.Figures("  allocated", majority.Bytes, one.Bytes, "B");
        }

        async Task<Cost> MeasureAsync(int inFlight, int? copies)
        {
            Cost cost = await Cost.OfAsync(inFlight, _ => counter.AddAsync(1, copies), Replicas.IsDone);
            await replicas.SettleAsync();
            return cost;
        }
    }
}
