using System;
using System.CommandLine;
using System.Diagnostics;
using System.IO;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;

namespace CoreEngine.Load.Features;

/// <summary>Counts what old data costs in disk work, traffic and memory, in processes of their own.</summary>
internal sealed class GrowthRows(FeatureRun run, long bytes, GrowthNode[] nodes)
{
    private const double MB = 1e6;
    private const double MiB = 1 << 20;
    private const int Periods = 48;
    private const int PeriodMs = 500;

    internal static Option<string[]> Rows { get; } = Options
        .List<string>("--rows", "the kinds of data", ["sqlite", "names", "rooms"])
        .AcceptOnlyFromAmong("sqlite", "names", "rooms");

    private string Backup => run.PathOf("backup");

    internal static async Task RunAsync(FeatureRun run)
    {
        foreach (long bytes in (long[])[run.Size * 100_000, run.Size * 1_000_000])
        {
            foreach (string kind in run.Get(Rows)!)
            {
                await RunAsync(run, kind, bytes);
            }
        }
    }

    private static async Task RunAsync(FeatureRun run, string kind, long bytes)
    {
        // The counters miss io_uring, and would include the scrubber. Little log keeps that out of a restart's count.
        string[] counted = kind != "sqlite" ? [] :
        [
            "DiskRing=Portable", "ScrubBytesPerSecond=0", $"SegmentBytes={long.Max(1, (bytes / 100) >> 20) << 20}",
            "Groups:main:Snapshots:KeptLogBytes=1",
        ];
        int replicas = kind == "names" ? 1 : 3;
        string address = $"Address=127.0.0.1:{(FreePorts.Below(replicas + 9) + 9) / 10}{{id}}";
        string[] settings = ["Cluster=growth", $"Replicas={replicas}", address, .. counted];
        GrowthNode[] nodes =
        [
            .. from id in Enumerable.Range(1, replicas)
               select new GrowthNode(run, kind, run.PathOf($"replica-{id}"), [$"Replica={id}", .. settings]),
        ];
        try
        {
            run.Print($"{kind}, {replicas} replicas with heaps of 256 MiB {string.Join(' ', counted)}");
            var rows = new GrowthRows(run, bytes, nodes);
            await rows.AtAllAsync(static node => node.StartAsync());
            await (kind switch
            {
                "sqlite" => rows.SqliteAsync(),
                "names" => rows.NamesAsync(),
                _ => rows.RoomsAsync(),
            });
        }
        finally
        {
            Array.ForEach(nodes, static node => node.Wipe());
            File.Delete(run.PathOf("backup"));
        }
    }

    private Task AtAllAsync(Func<GrowthNode, Task> work) => Task.WhenAll(nodes.Select(work));

    private async Task SqliteAsync()
    {
        (GrowthNode first, GrowthNode last) = (nodes[0], nodes[^1]);
        long rows = bytes / GrowthReplica.RowBytes;
        _ = await first.AskAsync("rows", rows);
        await AtAllAsync(static node => node.UntilAsync("read"));
        await AtAllAsync(static node => node.AskAsync("snapshot"));
        await AtAllAsync(static node => node.SettleAsync());

        long before = first.ReadBytes;
        await last.StopAsync();
        await last.StartAsync();
        await AtAllAsync(static node => node.SettleAsync());
        Print("read by a clean restart, with its log and program", last.ReadBytes, bytes);
        Print("read by a peer meanwhile", first.ReadBytes - before, bytes);

        before = first.WrittenBytes;
        _ = await first.AskAsync("backup", Backup);
        await first.SettleAsync();
        Print("written by a backup", first.WrittenBytes - before, bytes);

        await last.StopAsync();
        _ = await first.AskAsync("rows", rows / 5);
        _ = await Task.WhenAll(nodes[..^1].Select(static node => node.AskAsync("snapshot")));
        await last.StartAsync();
        await last.UntilAsync("read");
        Print("received in a catch-up", last.ReceivedBytes, bytes / 5);

        await first.StopAsync();
        await first.StartAsync($"Groups:main:Snapshots:Age={PeriodMs}ms");
        for (int period = 0; period < Periods; period++)
        {
            await Task.WhenAll(first.AskAsync("rows", 1), Task.Delay(PeriodMs, run.Stop));
        }

        await first.SettleAsync();
        long taken = await first.AskAsync("snapshots");
        run.Print($"  {taken} snapshots for one write in each of {Periods} periods, with Age={PeriodMs}ms");

        void Print(string what, long cost, long size) =>
            run.Print($"  {what}: {cost / MB:N1} MB for {size / MB:N0} MB, ratio {(double)cost / size:N2}");
    }

    private async Task NamesAsync()
    {
        long empty = await HeapAfterAsync(1);
        long used = await HeapAfterAsync(bytes / 500);
        await nodes[0].StopAsync();
        await nodes[0].StartAsync();
        long restarted = await HeapAfterAsync(1);
        run.Print($"  heap after {bytes / 500:N0} documents were created and deleted: {empty / MiB:N1} MiB when empty "
            + $"+ {(used - empty) / MiB:N1} MiB; after a restart + {(restarted - empty) / MiB:N1} MiB");

        async Task<long> HeapAfterAsync(long documents)
        {
            _ = await nodes[0].AskAsync("churn", documents);

            // Events are kept until a cut covers them.
            await Task.Delay(TimeSpan.FromSeconds(5), run.Stop);
            return await nodes[0].AskAsync("heap");
        }
    }

    private async Task RoomsAsync()
    {
        long rooms = 4 * bytes / GrowthReplica.RoomBytes;
        long edits = 0;
        await StepAsync($"wrote {rooms:N0} rooms, {4 * bytes / MB:N0} MB", () => nodes[0].AskAsync("rooms", rooms));
        await StepAsync("killed and restarted one", () => nodes[1].StartAsync());
        nodes[2].Wipe();
        await StepAsync("healed a wiped one", () => nodes[2].StartAsync());
        await StepAsync("backed up and restored all", async () =>
        {
            _ = await nodes[2].AskAsync("backup", Backup);
            Array.ForEach(nodes, static node => node.Wipe());
            await AtAllAsync(node => node.StartAsync($"RestoreFrom={Backup}"));
        });

        // After each step, every replica must have each hundredth room, the earlier edits and some new ones.
        async Task StepAsync(string what, Func<Task> step)
        {
            long start = Stopwatch.GetTimestamp();
            await step();
            await AtAllAsync(node => node.AskAsync("check", rooms));
            await AtAllAsync(node => node.AskAsync("edited", edits));
            _ = await nodes[1].AskAsync("edit", edits += 20);
            await AtAllAsync(node => node.AskAsync("edited", edits));
            long[] heaps = await Task.WhenAll(nodes.Select(static node => node.AskAsync("heap")));
            run.Print($"  {what} in {Stopwatch.GetElapsedTime(start).TotalSeconds:N0} s; largest heap "
                + $"{heaps.Max() / MiB:N0} MiB, peak resident {nodes.Max(it => it.PeakResidentBytes) / MiB:N0} MiB");
        }
    }
}
