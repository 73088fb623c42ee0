using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using static CoreEngine.Cli.Demo.DemoReport;

namespace CoreEngine.Cli.Demo.Documents;

/// <summary>The results of the document demo.</summary>
internal sealed class MergeResults
{
    /// <summary>The error of a majority write at the partitioned replica; null if it committed.</summary>
    internal string? OrderedWrite { get; set; }

    /// <summary>The changes that the partitioned replica reported as having too few copies.</summary>
    internal int LocalOnly { get; set; }

    /// <summary>Items that each replica sold during the partition.</summary>
    internal IReadOnlyList<int> Sold { get; set; } = [];

    /// <summary>The replicas at the end of the partition.</summary>
    internal IReadOnlyList<DocumentView> Apart { get; set; } = [];

    /// <summary>The replicas once they were equal again.</summary>
    internal IReadOnlyList<DocumentView> Merged { get; set; } = [];

    /// <summary>Time from healing the partition to convergence.</summary>
    internal TimeSpan MergeTime { get; set; }

    /// <summary>Total bytes that the replicas sent to converge.</summary>
    internal long MergeBytes { get; set; }

    /// <summary>The reply that a client of the partitioned replica got from another replica.</summary>
    internal string TokenReply { get; set; } = string.Empty;
}

/// <summary>Checks and reports the results of the document demo.</summary>
internal static class MergeReport
{
    /// <summary>Writes the report.</summary>
    /// <returns>Descriptions of the failed checks; empty if all passed.</returns>
    internal static IReadOnlyList<string> Write(TextWriter output, MergeResults results)
    {
        DocumentView merged = results.Merged[0];
        output.WriteLine();
        Line(output, "apart", $"{Digests(results.Apart)}");
        Line(output, "merged", $"{Digests(results.Merged)}");
        Line(output, "after", $"{results.MergeTime.TotalMilliseconds:0} ms from healing to equal digests");
        Line(
            output,
            "sent",
            $"{results.MergeBytes:N0} bytes sent to converge; the state has {merged.Entries:N0} entries, "
            + $"{merged.Bytes:N0} bytes of names and values");
        Line(output, "visits", $"{merged.Visits:N0}, including the increments of all three replicas");
        Line(output, "stock", $"{merged.Left} left of {MergeRun.Pieces}; sold {string.Join(" + ", results.Sold)}");
        Line(output, "cart", $"{merged.Cart.Count} items; milk was added and removed concurrently, and the add wins");
        return Conclude(output, [.. FindFailures(results)]);
    }

    private static IEnumerable<string> FindFailures(MergeResults results)
    {
        if (results.OrderedWrite is null)
        {
            yield return "a write that needs a majority was committed without one";
        }

        if (results.LocalOnly == 0)
        {
            yield return "the partitioned replica acknowledged changes that only it had";
        }

        if (results.Apart.Select(static view => view.Digest).Distinct().Count() == 1)
        {
            yield return "the replicas did not diverge during the partition";
        }

        if (results.Merged.Select(static view => view.Digest).Distinct().Count() != 1)
        {
            yield return "the replicas' states differ";
        }

        foreach (DocumentView view in results.Merged)
        {
            if (view.Visits != MergeRun.AllVisits)
            {
                yield return $"replica {view.Replica} counts {view.Visits} visits of {MergeRun.AllVisits}";
            }

            if (view.Left != MergeRun.Pieces - results.Sold.Sum() || view.Left < 0)
            {
                yield return $"replica {view.Replica} has {view.Left} pieces left; {results.Sold.Sum()} of "
                    + $"{MergeRun.Pieces} were sold";
            }

            if (!view.Cart.Contains("milk") || !view.Cart.Contains("tea") || view.Cart.Contains("bread"))
            {
                yield return $"replica {view.Replica} has the wrong cart: {string.Join(", ", view.Cart)}";
            }
        }

        if (results.MergeBytes >= results.Merged[0].Bytes)
        {
            yield return "converging transferred as many bytes as the whole state";
        }

        if (results.TokenReply != "OK")
        {
            yield return $"a client's token was answered {results.TokenReply}";
        }
    }

    private static string Digests(IEnumerable<DocumentView> views) =>
        string.Join("  ", views.Select(static view => $"replica {view.Replica} {view.Digest[..16]}"));
}
