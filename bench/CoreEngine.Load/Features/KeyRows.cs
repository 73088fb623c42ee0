using System;
using System.Collections.Generic;
using System.Diagnostics;
using System.IO;
using System.Linq;
using System.Text;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Load.Cluster;

namespace CoreEngine.Load.Features;

/// <summary>The workload of the Getting started service, without HTTP, through each of three replicas in this process.
/// Writes start on schedule whether or not earlier ones have ended.</summary>
internal sealed class KeyRows(LocalCluster cluster, Action<string> print)
{
    private const int ReportSeconds = 30;
    private const int Items = 1000;
    private static readonly TimeSpan Retention = TimeSpan.FromMinutes(5);

    private readonly IGroup<Stock>[] _groups = [.. cluster.Groups.Select(static group => group.As<Stock>())];
    private readonly Lock _lock = new();
    private long _applied;
    private long _failed;
    private TimeSpan _longest;
    private TimeSpan _longestSinceReport;
    private string? _firstFailure;

    internal static async Task RunAsync(FeatureRun run)
    {
        await using var cluster = new LocalCluster(run.Home) { Configure = static _ => new GroupOptions() };
        await cluster.OpenEnginesAsync(static () => new Stock());
        await new KeyRows(cluster, run.Print).OfferAsync(run.Size, run.Seconds, run.Stop);
    }

    private async Task OfferAsync(long rate, double seconds, CancellationToken cancellationToken)
    {
        // Waits for the first election, as a readiness probe does.
        foreach (IGroup<Stock> group in _groups)
        {
            var read = (await group.CountAsync(Read.Linearizable, cancellationToken)).Point;
            _firstFailure ??= read.IsGranted ? null : read.Refusal.Statement;
        }

        var pending = new Queue<Task>();
        using var timer = new PeriodicTimer(TimeSpan.FromMilliseconds(1));
        var clock = Stopwatch.StartNew();
        long total = (long)(rate * seconds);
        for (long sent = 0, reports = 1; sent < total && await timer.WaitForNextTickAsync(cancellationToken);)
        {
            for (long due = long.Min(total, (long)(clock.Elapsed.TotalSeconds * rate)); sent < due; sent++)
            {
                pending.Enqueue(WriteAsync(sent, TimeSpan.FromSeconds((double)sent / rate), clock));
            }

            while (pending.TryPeek(out Task? oldest) && oldest.IsCompleted)
            {
                await pending.Dequeue();
            }

            if (clock.Elapsed.TotalSeconds >= reports * ReportSeconds && sent < total)
            {
                reports++;
                Report(clock.Elapsed);
            }
        }

        await Task.WhenAll(pending);
        Report(clock.Elapsed);
        if (_firstFailure is not null)
        {
            throw new IOException($"{_failed:N0} writes were not applied; the first failure: {_firstFailure}");
        }
    }

    private async Task WriteAsync(long number, TimeSpan scheduled, Stopwatch clock)
    {
        var key = IdempotencyKey.Of(Encoding.UTF8.GetBytes($"change-{number}"), Retention);
        CommandResult<long> result =
            await _groups[number % _groups.Length].ChangeAsync($"item-{number % Items}", 1, key);
        TimeSpan latency = clock.Elapsed - scheduled;
        lock (_lock)
        {
            bool isApplied = result.Status == CommandStatus.Applied;
            (_applied, _failed) = isApplied ? (_applied + 1, _failed) : (_applied, _failed + 1);
            _firstFailure ??= isApplied ? null : $"{result.Status}: {result.Error}";
            _longest = latency > _longest ? latency : _longest;
            _longestSinceReport = latency > _longestSinceReport ? latency : _longestSinceReport;
        }
    }

    /// <summary>Counts and the rate are since the start. Memory is that of all three replicas.</summary>
    private void Report(TimeSpan elapsed)
    {
        Loop.GroupRuntime first = cluster.Groups[0].Runtime;
        lock (_lock)
        {
            print($"{elapsed.TotalSeconds,5:F0} s: {_applied / elapsed.TotalSeconds:N0} writes/s, {_failed:N0} refused "
                + $"or unknown, {first.Sessions.Keys?.Count:N0} live keys, longest {_longest.TotalMilliseconds:N0} ms "
                + $"({_longestSinceReport.TotalMilliseconds:N0} since the last line), "
                + $"{first.Snapshots.Taken} snapshots, heap {GC.GetTotalMemory(false) >> 20:N0} MiB, "
                + $"resident {Environment.WorkingSet >> 20:N0} MiB");
            _longestSinceReport = default;
        }
    }
}

[Replicated(Deterministic = true)]
internal sealed partial class Stock
{
    private readonly Dictionary<string, long> _items = [];

    [Query]
    public int Count() => _items.Count;

    [Command]
    public long Change(string item, int amount) => _items[item] = _items.GetValueOrDefault(item) + amount;
}
