using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;

namespace CoreEngine.Cli.Demo.Bank;

/// <summary>Five replicas of a sharded store under the bank's workload, and the faults that they can be given.
/// </summary>
internal sealed class BankCluster : IDisposable
{
    internal const int ReplicaCount = 5;

    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(90);

    private readonly ServerCluster _cluster;
    private readonly BankConnection[] _replicas;
    private readonly CancellationTokenSource _stop;
    private readonly HashSet<uint> _killed = [];
    private Task _load = Task.CompletedTask;

    internal BankCluster(DemoDirectory directory, bool withTls, CancellationToken stop)
    {
        _cluster = DemoCluster.Format(
            directory.Path, withTls, partitioned: 2, replicas: ReplicaCount, segmentBytes: 1024 * 1024);
        _replicas = [.. _cluster.Replicas.Select(static process => new BankConnection(process))];
        _stop = CancellationTokenSource.CreateLinkedTokenSource(stop);
        Clients = new BankClients(_replicas, Record);
    }

    internal BankRecord Record { get; } = new();

    internal BankClients Clients { get; }

    /// <summary>Starts the replicas, creates the accounts and starts the clients.</summary>
    internal async Task StartAsync()
    {
        await _cluster.StartAsync();
        await UntilAsync("the accounts were not created", () => Clients.TryOpenAccountsAsync(_stop.Token));
        _load = Clients.RunAsync(_stop.Token);
    }

    /// <summary>Sends SIGKILL to these replicas at once.</summary>
    internal Task KillAsync(params uint[] replicas)
    {
        _killed.UnionWith(replicas);
        return Task.WhenAll(replicas.Select(replica => _replicas[replica - 1].Process.KillAsync()));
    }

    /// <summary>Starts replicas that were killed.</summary>
    internal async Task RestartAsync(params uint[] replicas)
    {
        await Task.WhenAll(replicas.Select(replica => _replicas[replica - 1].Process.StartAsync()));
        _killed.ExceptWith(replicas);
    }

    /// <summary>Separates replicas 4 and 5 from the others. Each side keeps the quorum of a data group.</summary>
    internal void Partition() => _cluster.Partition();

    internal void Heal() => _cluster.Heal();

    /// <summary>Moves the last accounts to a new group.</summary>
    internal Task SplitAsync() => UntilAsync(
        "the split did not finish",
        async () => await _replicas[0].CallAsync(_stop.Token, BankServer.Split) is [BankServer.Ok, ..]);

    /// <returns>A line for each range, or null if replica 1 cannot read the map.</returns>
    internal async Task<string[]?> TryReadMapAsync() =>
        await _replicas[0].CallAsync(_stop.Token, BankServer.Map) is [BankServer.Ok, .. string[] lines] ? lines : null;

    /// <summary>Lets the clients work for a time.</summary>
    internal Task WaitAsync(TimeSpan duration)
    {
        long end = Environment.TickCount64 + (long)duration.TotalMilliseconds;
        return UntilAsync("the wait did not end", () => Task.FromResult(Environment.TickCount64 >= end), duration);
    }

    /// <summary>Waits until a transfer has committed through each running replica, and a snapshot was read.</summary>
    internal Task ProgressAsync()
    {
        Dictionary<uint, long> before = _replicas.Select(static replica => replica.Process.Replica).Except(_killed)
            .ToDictionary(static replica => replica, Clients.CommitsThrough);
        long audits = Record.Counts.Audits;
        return UntilAsync(
            $"transfers through replicas {string.Join(", ", before.Keys)} and snapshot reads did not all continue",
            () => Task.FromResult(
                Record.Counts.Audits > audits && before.All(old => Clients.CommitsThrough(old.Key) > old.Value)));
    }

    /// <summary>Stops the clients, resolves the remaining outcomes, reads the final balances and checks everything.
    /// </summary>
    internal async Task<BankReport> FinishAsync()
    {
        Clients.Drain();
        await UntilAsync("not every outcome was resolved", () => Task.FromResult(_load.IsCompletedSuccessfully));
        bool isExplained = true;
        foreach (BankConnection replica in _replicas)
        {
            Account[]? accounts = null;
            await UntilAsync(
                $"replica {replica.Process.Replica} did not read the final balances",
                async () => (accounts = await Clients.TryAuditAsync(replica, _stop.Token)) is not null);
            isExplained &= Record.Explains(accounts!);
        }

        return new BankReport(Record.Counts, isExplained, Record.Events);
    }

    /// <summary>Polls a condition, and fails early if a client or a replica has failed.</summary>
    internal async Task UntilAsync(string otherwise, Func<Task<bool>> condition, TimeSpan extra = default)
    {
        long deadline = Environment.TickCount64 + (long)(Timeout + extra).TotalMilliseconds;
        while (!await condition())
        {
            await (_load.IsFaulted ? _load : Task.Delay(20, _stop.Token));
            if (_cluster.Replicas.FirstOrDefault(one => !one.IsRunning && !_killed.Contains(one.Replica)) is { } ended)
            {
                throw new ClusterException($"replica {ended.Replica} exited by itself:\n{ended.Tail()}");
            }

            if (Environment.TickCount64 > deadline)
            {
                throw new ClusterException($"{otherwise} within {Timeout.TotalSeconds:0} s: {Record.Counts}");
            }
        }
    }

    public void Dispose()
    {
        _stop.Cancel();
        _cluster.Dispose();
        _stop.Dispose();
    }
}
