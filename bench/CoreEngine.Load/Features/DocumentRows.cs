using System;
using System.Collections.Generic;
using System.Diagnostics;
using System.IO;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Cli.Bench;
using CoreEngine.Cli.Workload;
using CoreEngine.Model;

namespace CoreEngine.Load.Features;

/// <summary>Documents on three replicas: changes per second, how soon others see them, and what comparing costs.
/// </summary>
/// <remarks>All three engines share this process and its cores; costs are of all three together.</remarks>
internal sealed class DocumentRows(FeatureRun run)
{
    private const int KeysPerChange = 1_000;
    private const int Differences = 100;
    private const int ValueBytes = 200 * 1024;
    private const long EventBytes = 16 * 1024 * 1024;
    private const long FewEventBytes = 1024 * 1024;

    internal static Task RunAsync(FeatureRun run) => new DocumentRows(run).RunAsync();

    private async Task RunAsync()
    {
        // First: memory that an earlier load has left to pools, and that goes meanwhile, would count as a saving.
        await CompareAsync();
        await using (DocumentTrio trio = await DocumentTrio.OpenAsync(run, "changes", EventBytes))
        {
            foreach (int outstanding in new[] { 1, 1024 })
            {
                await IncrementAsync(trio, outstanding);
            }

            await SeeAsync(trio);
        }

        await NamedDocumentRows.RunAsync(run);
    }

    private async Task IncrementAsync(DocumentTrio trio, int outstanding)
    {
        _ = await LoadAsync(trio[0], outstanding, run.Seconds / 3);
        _ = await trio.SettleAsync();
        long sent = (await trio.StatusAsync()).Sum(static status => status.BytesSent);
        Counters before = ProcessCounters.AtStart();
        (Latencies latencies, MediumClass medium) = await LoadAsync(trio[0], outstanding, run.Seconds);
        Usage usage = ProcessCounters.AtEnd().Since(before);
        _ = await trio.SettleAsync();
        double wire = (await trio.StatusAsync()).Sum(static status => status.BytesSent) - sent;
        var key = new RowKey("document-increment", 8, outstanding);
        run.Rows.Add(Measurement.Of(key, latencies.Count / usage.Seconds, latencies, usage) with
        {
            WritesPerSecond = -1,
            Durability = $"LocalDurable/{medium.ToString().ToLowerInvariant()}",
            Remark = $"{wire / latencies.Count:N1} B sent per change by all, to two others",
        });
    }

    private async Task<(Latencies Latencies, MediumClass Medium)> LoadAsync(
        Document document, int outstanding, double seconds)
    {
        var latencies = new Latencies();
        MediumClass medium = default;
        DocumentCounter counter = document.Counter("load");
        long end = Stopwatch.GetTimestamp() + (long)(seconds * Stopwatch.Frequency);
        await Task.WhenAll(Enumerable.Range(0, outstanding).Select(_ => Task.Run(
            async () =>
            {
                while (Stopwatch.GetTimestamp() < end)
                {
                    long start = Stopwatch.GetTimestamp();
                    DocumentReceipt receipt = await counter.AddAsync(1, 1, run.Stop);
                    latencies.RecordSince(start);
                    medium = receipt.Medium;
                    Require(receipt);
                }
            },
            run.Stop)));
        return (latencies, medium);
    }

    /// <summary>One change after the other: when it is durable at its writer, and when another replica, which makes it
    /// durable first, shows it.</summary>
    private async Task SeeAsync(DocumentTrio trio)
    {
        var durable = new Latencies();
        var visible = new Latencies();
        long end = Stopwatch.GetTimestamp() + (long)(run.Seconds * Stopwatch.Frequency);
        while (Stopwatch.GetTimestamp() < end)
        {
            long start = Stopwatch.GetTimestamp();
            DocumentReceipt receipt = await trio[0].Counter("seen").AddAsync(1, 1, run.Stop);
            durable.RecordSince(start);
            Require(receipt);
            await trio.ReachAsync(1, receipt.Token);
            visible.RecordSince(start);
        }

        run.Print($"a change is visible at another replica, durable at both, after {Quantiles(visible)}");
        run.Print($"  durable at the writer: {Quantiles(durable)}");
        run.Print("  (Akka.NET by its defaults: deltas every 400 ms, gossip every 2 s, both in memory)");
    }

    private static string Quantiles(Latencies latencies) =>
        $"p50 {latencies.PercentileUs(0.5) / 1000:N2} ms, p99 {latencies.PercentileUs(0.99) / 1000:N2} ms";

    /// <summary>A replica that comes late, and one that differs in little, while events are gone.</summary>
    private async Task CompareAsync()
    {
        await using DocumentTrio trio = await DocumentTrio.OpenAsync(run, "compare", FewEventBytes);
        long empty = GC.GetTotalMemory(forceFullCollection: true);
        await trio.StopAsync(2);
        long heap = GC.GetTotalMemory(forceFullCollection: true);
        int keys = (int)run.Size;
        for (int first = 0; first < keys; first += KeysPerChange)
        {
            await ChangeAsync(trio[0], first, int.Min(KeysPerChange, keys - first), adds: true);
        }

        await ChurnAsync(trio[0]);
        _ = await trio.SettleAsync();
        long held = (GC.GetTotalMemory(forceFullCollection: true) - heap) / 2;
        DocumentStatus full = await trio[0].StatusAsync(run.Stop);
        run.Print($"{full.Entries:N0} entries: {full.Bytes / (double)full.Entries:N1} B of names and elements each, "
            + $"{held / (double)full.Entries:N0} B of managed memory each, with the events and changes that are kept");
        await CatchUpAsync(trio, $"a replica without any of {keys:N0} keys");

        await trio.StopAsync(2);
        await ChangeAsync(trio[0], keys, Differences / 2, adds: true);
        await ChangeAsync(trio[0], 0, Differences / 2, adds: false);
        await ChurnAsync(trio[0]);
        _ = await trio.SettleAsync();
        await CatchUpAsync(
            trio, $"a replica that lacks {Differences / 2} new ones of {keys:N0} keys and {Differences / 2} removals");
        await RemoveAllAsync(trio, keys, empty);
    }

    /// <summary>Starts the third replica and waits until it has all.</summary>
    private async Task CatchUpAsync(DocumentTrio trio, string what)
    {
        DocumentToken token = await trio.SettleAsync();
        IReadOnlyList<DocumentStatus> before = await trio.StatusAsync();
        long start = Stopwatch.GetTimestamp();
        await trio.StartAsync(2);
        await trio.ReachAsync(2, token);
        double seconds = Stopwatch.GetElapsedTime(start).TotalSeconds;
        IReadOnlyList<DocumentStatus> after = await trio.StatusAsync();
        long bytes = after.Sum(static s => s.BytesSent) - before.Sum(static s => s.BytesSent);
        long messages = after.Sum(static s => s.MessagesSent) - before.Sum(static s => s.MessagesSent);
        run.Print($"{what} has them {seconds * 1000:N0} ms after its engine was started; {bytes:N0} B in {messages:N0} "
            + $"messages by all three, {HowCompared(after[2])}");
    }

    private static string HowCompared(DocumentStatus late) => late.StatesFetched > 0
        ? $"by comparing states, round trips: {late.StateQuestions:N0}"
        : "BY EVENTS: nothing was compared";

    /// <summary>What is left of removed elements once every replica has their removal.</summary>
    /// <param name="empty">Managed memory of the three replicas before there was anything in the document.</param>
    private async Task RemoveAllAsync(DocumentTrio trio, int keys, long empty)
    {
        for (int first = Differences / 2; first < keys + (Differences / 2); first += KeysPerChange)
        {
            int count = int.Min(KeysPerChange, keys + (Differences / 2) - first);
            await ChangeAsync(trio[0], first, count, adds: false);
        }

        _ = await trio.SettleAsync();
        bool isCut = await trio.IsCutAsync();
        DocumentStatus left = await trio[1].StatusAsync(run.Stop);
        long reserved = (GC.GetTotalMemory(forceFullCollection: true) - empty) / 3;
        run.Print(
            $"after removing all {keys:N0} keys{(isCut ? " and a stable cut" : ", NO STABLE CUT YET")}, a peer has "
            + $"{left.Entries:N0} entries and {left.Bytes:N0} B of names and elements, the register of this load among "
            + $"them: {left.Bytes / (double)keys:N2} B for each removed key");
        run.Print(
            $"  managed memory that each replica still holds beyond an empty one's: {reserved:N0} B, with the newest "
            + $"changes of its log and {left.EventBytes:N0} B of kept events: "
            + $"{reserved / (double)keys:N0} B for each removed key");
    }

    private async Task ChangeAsync(Document document, int first, int count, bool adds)
    {
        var change = new DocumentChange();
        DocumentSet keys = document.Set("keys");
        for (int key = first; key < first + count; key++)
        {
            _ = adds ? change.Add(keys, $"key-{key}") : change.Remove(keys, $"key-{key}");
        }

        Require(await document.CommitAsync(change, 1, run.Stop));
    }

    /// <summary>Writes one register until the events before are kept no longer.</summary>
    private async Task ChurnAsync(Document document)
    {
        var change = new DocumentChange();
        byte[] large = new byte[ValueBytes];
        for (long written = 0; written < 2 * FewEventBytes; written += ValueBytes)
        {
            Require(await document.CommitAsync(change.Clear().Set(document.Register("churn"), large), 1, run.Stop));
        }

        Require(await document.CommitAsync(change.Clear().Set(document.Register("churn"), "done"), 1, run.Stop));
    }

    private static void Require(in DocumentReceipt receipt)
    {
        if (receipt.Outcome != Outcome.Acknowledged)
        {
            throw new IOException($"a change was not made: {receipt}");
        }
    }
}
