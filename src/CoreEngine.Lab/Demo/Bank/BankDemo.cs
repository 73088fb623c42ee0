using System;
using System.Collections.Generic;
using System.IO;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Workload;
using CoreEngine.Simulation.Histories;

namespace CoreEngine.Cli.Demo.Bank;

/// <summary>Bank transfers over five processes, through a shard split, SIGKILLs and a partition.</summary>
internal sealed class BankDemo(DemoOptions options, BankCluster cluster, TextWriter output)
{
    /// <summary>The checker holds the whole history in memory.</summary>
    internal const int SecondsMax = 600;

    private BankCounts _shown;

    /// <returns>The checks that failed.</returns>
    internal static async Task<IReadOnlyList<string>> RunAsync(
        DemoOptions options, DemoDirectory directory, TextWriter output, CancellationToken stop)
    {
        string path = options.History ?? directory.File("history.jsonl");
        await using FileStream history = HistoryFiles.Create(path);
        BankReport report;
        using (var cluster = new BankCluster(directory, options.Tls, stop))
        {
            try
            {
                await new BankDemo(options, cluster, output).InjectFaultsAsync();
                report = await cluster.FinishAsync();
            }
            finally
            {
                TransactionFile.Write(history, cluster.Record.Events);
            }
        }

        await output.WriteLineAsync(CancellationToken.None);
        IReadOnlyList<string> failed = report.Write(output);
        if (failed.Count > 0 || (options.History ?? options.Keep) is not null)
        {
            await output.WriteLineAsync(
                $"check the history again with: coreengine-lab check {path}", CancellationToken.None);
        }

        return failed;
    }

    private async Task InjectFaultsAsync()
    {
        await output.WriteLineAsync(
            $"{BankCluster.ReplicaCount} processes hold {Account.Count} accounts of {Account.OpeningBalance} each.");
        await output.WriteLineAsync(
            "Each range of accounts is a shard. Of two transfers that touch one account at once, one aborts.\n"
            + "A snapshot reads all accounts at one moment.");
        await cluster.StartAsync();
        await ShowMapAsync();
        await WorkAsync(0.15);
        await ShowCountsAsync("no faults");

        await cluster.SplitAsync();
        await WorkAsync(0.15);
        await ShowCountsAsync("split under load");
        await ShowMapAsync();

        await KillAndRestartAsync(3);
        await KillAndRestartAsync(2, 5);

        cluster.Partition();
        await cluster.WaitAsync(options.Part(0.2));
        await ShowCountsAsync("partition 1 2 3 | 4 5");
        cluster.Heal();
        await WorkAsync(0.1);
        await ShowCountsAsync("partition healed");

        await cluster.KillAsync(1, 2, 3, 4, 5);
        await cluster.RestartAsync(1, 2, 3, 4, 5);
        await WorkAsync(0.1);
        await ShowCountsAsync("SIGKILL all, restart");
    }

    private async Task KillAndRestartAsync(params uint[] replicas)
    {
        await cluster.KillAsync(replicas);
        await WorkAsync(0.15);
        await cluster.RestartAsync(replicas);
        await cluster.ProgressAsync();
        await ShowCountsAsync($"SIGKILL {string.Join(" and ", replicas)}, restart");
    }

    /// <summary>Waits until all running replicas serve, then lets the clients work for a part of the run.</summary>
    private async Task WorkAsync(double fraction)
    {
        await cluster.ProgressAsync();
        await cluster.WaitAsync(options.Part(fraction));
    }

    private Task ShowCountsAsync(string name)
    {
        (BankCounts before, _shown) = (_shown, cluster.Record.Counts);
        return output.WriteLineAsync(
            $"{name,-26}{_shown.Committed - before.Committed,6} committed{_shown.Aborted - before.Aborted,6} aborted"
            + $"{_shown.Unknown - before.Unknown,4} unknown{_shown.Audits - before.Audits,5} snapshots");
    }

    private async Task ShowMapAsync()
    {
        string[]? lines = null;
        await cluster.UntilAsync(
            "the map was not read", async () => (lines = await cluster.TryReadMapAsync()) is not null);
        Array.ForEach(lines!, line => output.WriteLine($"    {line}"));
    }
}
