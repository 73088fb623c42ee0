using System;
using System.Collections.Generic;
using System.Diagnostics;
using System.Globalization;
using System.IO;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Bench;
using CoreEngine.Model;

namespace CoreEngine.Load.Features;

/// <summary>Documents on three replicas: changes per second, how soon others see them, and what comparing costs.
/// </summary>
/// <remarks>All three engines share this process and its cores; costs are of all three together.</remarks>
internal static class DocumentRows
{
    private const int KeysPerChange = 1_000;
    private const int Differences = 100;
    private const int ValueBytes = 200 * 1024;
    private const long EventBytes = 16 * 1024 * 1024;
    private const long FewEventBytes = 1024 * 1024;

    internal static async Task RunAsync(FeatureRun run, CancellationToken cancellationToken)
    {
        // First: memory that an earlier load has left to pools, and that goes meanwhile, would count as a saving.
        await CompareAsync(run, cancellationToken);
        await using (DocumentTrio trio = await DocumentTrio.OpenAsync(
            Path.Combine(run.Directory, "changes"), EventBytes, cancellationToken))
        {
            foreach (int outstanding in new[] { 1, 1024 })
            {
                await IncrementAsync(run, trio, outstanding, cancellationToken);
            }

            await SeeAsync(run, trio, cancellationToken);
        }

        await NamedDocumentRows.RunAsync(run, cancellationToken);
    }

    private static async Task IncrementAsync(
        FeatureRun run, DocumentTrio trio, int outstanding, CancellationToken cancellationToken)
    {
        _ = await LoadAsync(trio[0], outstanding, run.Seconds / 3, cancellationToken);
        _ = await trio.SettleAsync(cancellationToken);
        long sent = (await trio.StatusAsync(cancellationToken)).Sum(static status => status.BytesSent);
        long allocated = GC.GetTotalAllocatedBytes();
        int collections = GC.CollectionCount(0);
        TimeSpan cpu = Environment.CpuUsage.TotalTime;
        long start = Stopwatch.GetTimestamp();
        (Latencies latencies, MediumClass medium) =
            await LoadAsync(trio[0], outstanding, run.Seconds, cancellationToken);
        double seconds = Stopwatch.GetElapsedTime(start).TotalSeconds;
        long count = latencies.Count;
        double cpuUs = (Environment.CpuUsage.TotalTime - cpu).TotalMicroseconds / count;
        double bytes = (GC.GetTotalAllocatedBytes() - allocated) / (double)count;
        _ = await trio.SettleAsync(cancellationToken);
        double wire = (await trio.StatusAsync(cancellationToken)).Sum(static status => status.BytesSent) - sent;
        run.Add(Measurement.Of(new RowKey("document-increment", 8, outstanding), count / seconds, latencies) with
        {
            BytesPerOp = bytes,
            Collections = GC.CollectionCount(0) - collections,
            CpuUsPerOp = cpuUs,
            WritesPerSecond = -1,
            Durability = $"LocalDurable/{medium.ToString().ToLowerInvariant()}",
            Remark = string.Create(
                CultureInfo.InvariantCulture, $"{wire / count:N1} B sent per change by all, to two others"),
        });
    }

    private static async Task<(Latencies Latencies, MediumClass Medium)> LoadAsync(
        Document document, int outstanding, double seconds, CancellationToken cancellationToken)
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
                    DocumentReceipt receipt = await counter.AddAsync(1, 1, cancellationToken);
                    latencies.RecordSince(start);
                    medium = receipt.Medium;
                    Require(receipt);
                }
            },
            cancellationToken)));
        return (latencies, medium);
    }

    /// <summary>One change after the other: when it is durable at its writer, and when another replica, which makes it
    /// durable first, shows it.</summary>
    private static async Task SeeAsync(FeatureRun run, DocumentTrio trio, CancellationToken cancellationToken)
    {
        var durable = new Latencies();
        var visible = new Latencies();
        long end = Stopwatch.GetTimestamp() + (long)(run.Seconds * Stopwatch.Frequency);
        while (Stopwatch.GetTimestamp() < end)
        {
            long start = Stopwatch.GetTimestamp();
            DocumentReceipt receipt = await trio[0].Counter("seen").AddAsync(1, 1, cancellationToken);
            durable.RecordSince(start);
            Require(receipt);
            await trio.ReachAsync(1, receipt.Token, cancellationToken);
            visible.RecordSince(start);
        }

        run.Print($"a change is visible at another replica, durable at both, after {Quantiles(visible)}");
        run.Print($"  durable at the writer: {Quantiles(durable)}");
        run.Print("  (Akka.NET by its defaults: deltas every 400 ms, gossip every 2 s, both in memory)");
    }

    private static string Quantiles(Latencies latencies) => string.Create(
        CultureInfo.InvariantCulture,
        $"p50 {latencies.PercentileUs(0.5) / 1000:N2} ms, p99 {latencies.PercentileUs(0.99) / 1000:N2} ms");

    /// <summary>A replica that comes late, and one that differs in little, while events are gone.</summary>
    private static async Task CompareAsync(FeatureRun run, CancellationToken cancellationToken)
    {
        await using DocumentTrio trio = await DocumentTrio.OpenAsync(
            Path.Combine(run.Directory, "compare"), FewEventBytes, cancellationToken);
        long empty = GC.GetTotalMemory(forceFullCollection: true);
        await trio.StopAsync(2);
        long heap = GC.GetTotalMemory(forceFullCollection: true);
        int keys = (int)run.Size;
        for (int first = 0; first < keys; first += KeysPerChange)
        {
            await AddAsync(trio[0], first, int.Min(KeysPerChange, keys - first), cancellationToken);
        }

        await ChurnAsync(trio[0], cancellationToken);
        _ = await trio.SettleAsync(cancellationToken);
        long held = (GC.GetTotalMemory(forceFullCollection: true) - heap) / 2;
        DocumentStatus full = await trio[0].StatusAsync(cancellationToken);
        run.Print(string.Create(
            CultureInfo.InvariantCulture,
            $"{full.Entries:N0} entries: {full.Bytes / (double)full.Entries:N1} B of names and elements each, "
            + $"{held / (double)full.Entries:N0} B of managed memory each, with the events and changes that are kept"));
        await CatchUpAsync(run, trio, $"a replica without any of {keys:N0} keys", cancellationToken);

        await trio.StopAsync(2);
        await AddAsync(trio[0], keys, Differences / 2, cancellationToken);
        await RemoveAsync(trio[0], 0, Differences / 2, cancellationToken);
        await ChurnAsync(trio[0], cancellationToken);
        _ = await trio.SettleAsync(cancellationToken);
        await CatchUpAsync(
            run,
            trio,
            $"a replica that lacks {Differences / 2} new ones of {keys:N0} keys and {Differences / 2} removals",
            cancellationToken);
        await RemoveAllAsync(run, trio, keys, empty, cancellationToken);
    }

    /// <summary>Starts the third replica and waits until it has all.</summary>
    private static async Task CatchUpAsync(
        FeatureRun run, DocumentTrio trio, string what, CancellationToken cancellationToken)
    {
        DocumentToken token = await trio.SettleAsync(cancellationToken);
        IReadOnlyList<DocumentStatus> before = await trio.StatusAsync(cancellationToken);
        long start = Stopwatch.GetTimestamp();
        await trio.StartAsync(2, cancellationToken);
        await trio.ReachAsync(2, token, cancellationToken);
        double seconds = Stopwatch.GetElapsedTime(start).TotalSeconds;
        IReadOnlyList<DocumentStatus> after = await trio.StatusAsync(cancellationToken);
        long bytes = after.Sum(static s => s.BytesSent) - before.Sum(static s => s.BytesSent);
        long messages = after.Sum(static s => s.MessagesSent) - before.Sum(static s => s.MessagesSent);
        run.Print(string.Create(
            CultureInfo.InvariantCulture,
            $"{what} has them {seconds * 1000:N0} ms after its engine was started; {bytes:N0} B in {messages:N0} "
            + $"messages by all three, {HowCompared(after[2])}"));
    }

    private static string HowCompared(DocumentStatus late) => late.StatesFetched > 0
        ? string.Create(CultureInfo.InvariantCulture, $"by comparing states, round trips: {late.StateQuestions:N0}")
        : "BY EVENTS: nothing was compared";

    /// <summary>What is left of removed elements once every replica has their removal.</summary>
    /// <param name="empty">Managed memory of the three replicas before there was anything in the document.</param>
    private static async Task RemoveAllAsync(
        FeatureRun run, DocumentTrio trio, int keys, long empty, CancellationToken cancellationToken)
    {
        for (int first = Differences / 2; first < keys + (Differences / 2); first += KeysPerChange)
        {
            int count = int.Min(KeysPerChange, keys + (Differences / 2) - first);
            await RemoveAsync(trio[0], first, count, cancellationToken);
        }

        _ = await trio.SettleAsync(cancellationToken);
        bool isCut = await trio.IsCutAsync(cancellationToken);
        DocumentStatus left = await trio[1].StatusAsync(cancellationToken);
        long reserved = (GC.GetTotalMemory(forceFullCollection: true) - empty) / 3;
        run.Print(string.Create(
            CultureInfo.InvariantCulture,
            $"after removing all {keys:N0} keys{(isCut ? " and a stable cut" : ", NO STABLE CUT YET")}, a peer has "
            + $"{left.Entries:N0} entries and {left.Bytes:N0} B of names and elements, the register of this load among "
            + $"them: {left.Bytes / (double)keys:N2} B for each removed key"));
        run.Print(string.Create(
            CultureInfo.InvariantCulture,
            $"  managed memory that each replica still holds beyond an empty one's: {reserved:N0} B, with the newest "
            + $"changes of its log and {left.EventBytes:N0} B of kept events: "
            + $"{reserved / (double)keys:N0} B for each removed key"));
    }

    private static async Task RemoveAsync(Document document, int first, int count, CancellationToken cancellationToken)
    {
        var change = new DocumentChange();
        for (int key = first; key < first + count; key++)
        {
            _ = change.Remove(document.Set("keys"), NameOf(key));
        }

        Require(await document.CommitAsync(change, 1, cancellationToken));
    }

    private static async Task AddAsync(Document document, int first, int count, CancellationToken cancellationToken)
    {
        var change = new DocumentChange();
        for (int key = first; key < first + count; key++)
        {
            _ = change.Add(document.Set("keys"), NameOf(key));
        }

        Require(await document.CommitAsync(change, 1, cancellationToken));
    }

    /// <summary>Writes one register until the events before are kept no longer.</summary>
    private static async Task ChurnAsync(Document document, CancellationToken cancellationToken)
    {
        var change = new DocumentChange();
        byte[] large = new byte[ValueBytes];
        for (long written = 0; written < 2 * FewEventBytes; written += ValueBytes)
        {
            Require(await document.CommitAsync(
                change.Clear().Set(document.Register("churn"), large), 1, cancellationToken));
        }

        Require(await document.CommitAsync(
            change.Clear().Set(document.Register("churn"), "done"), 1, cancellationToken));
    }

    private static string NameOf(int key) => string.Create(CultureInfo.InvariantCulture, $"key-{key}");

    private static void Require(in DocumentReceipt receipt)
    {
        if (receipt.Outcome != Outcome.Acknowledged)
        {
            throw new IOException($"a change was not made: {receipt}");
        }
    }
}
