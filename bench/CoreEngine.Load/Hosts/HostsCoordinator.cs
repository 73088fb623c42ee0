using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Bench;
using CoreEngine.Load.Cluster;
using CoreEngine.Model;
using Spectre.Console;

namespace CoreEngine.Load.Hosts;

/// <summary>The first host: admits the others, starts its own replica, and measures the rows.</summary>
internal sealed class HostsCoordinator(HostsPlan plan, ReplicaSettings own, IAnsiConsole console)
{
    private const double SettleSeconds = 0.3;

    private readonly ClusterId _cluster = ClusterId.Read(RandomNumberGenerator.GetBytes(ClusterId.Bytes));
    private readonly string _home = Path.GetDirectoryName(own.Directory)!;
    private readonly SortedDictionary<uint, HostConnection> _hosts = [];

    /// <returns>Whether every row passed its checks.</returns>
    internal async Task<bool> RunAsync(TimeSpan wait, string? jsonPath, CancellationToken cancellationToken)
    {
        try
        {
            Engine.Format(own.Directory, _cluster, own.Replica);
            LoadCluster.WriteCredentials(own, _cluster);
            await AdmitAsync(wait, cancellationToken);
            foreach ((uint id, HostConnection host) in _hosts)
            {
                await host.SendAsync(new HostWelcome(_cluster.ToString(), FilesOf(id)));
            }

            List<ReplicaProcess> replicas =
            [
                ReplicaProcess.Start(own, cancellationToken),
                .. _hosts.Select(host => new ReplicaProcess(
                    plan.SettingsOf(host.Key, _home), host.Value.Writer, host.Value.Reader, cancellationToken)),
            ];
            await using var cluster = new LoadCluster(_home, _cluster, replicas, cancellationToken);
            RowSet rows = await MeasureAsync(cluster, cancellationToken);
            console.WriteLine($"medians of {plan.Repetitions} repetitions on {replicas.Count} hosts");
            Report.WriteTable(console, rows.All);
            if (jsonPath is not null)
            {
                RowsJson.Write(jsonPath, rows.All);
            }

            bool passed = !rows.IsBroken;
            foreach (HostConnection host in _hosts.Values)
            {
                await host.SendAsync(new ReplicaCommand(ReplicaVerb.Exit));
                await host.SendAsync(passed);
            }

            return passed;
        }
        finally
        {
            _hosts.Values.ToList().ForEach(static host => host.Dispose());
        }
    }

    /// <summary>Listens on the replica's own port, which is free until the replica starts.</summary>
    private async Task AdmitAsync(TimeSpan wait, CancellationToken cancellationToken)
    {
        uint[] others = [.. Enumerable.Range(2, plan.Ports.Length - 1).Select(static id => (uint)id)];
        using var listener = new TcpListener(own.AddressOf(1));
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        timeout.CancelAfter(wait);
        listener.Start();
        console.WriteLine($"host 1: waiting at {own.AddressOf(1)} for {others.Length} more");
        try
        {
            while (_hosts.Count < others.Length)
            {
                Socket socket = await listener.AcceptSocketAsync(timeout.Token);
                await AdmitAsync(socket, others, timeout.Token);
            }
        }
        catch (OperationCanceledException error) when (!cancellationToken.IsCancellationRequested)
        {
            string missing = string.Join(", ", others.Except(_hosts.Keys).Select(own.AddressOf));
            throw new IOException(
                $"{missing} did not join within {wait.TotalSeconds} s; run the same command there, or raise --wait",
                error);
        }
    }

    private async Task AdmitAsync(Socket socket, uint[] others, CancellationToken cancellationToken)
    {
        HostConnection? host = new(socket);
        try
        {
            IPAddress remote = host.Remote;
            uint[] expected = [.. others.Except(_hosts.Keys).Where(id => own.AddressOf(id).Address.Equals(remote))];
            HostHello? hello = expected.Length > 0 ? await host.ReceiveAsync<HostHello>(cancellationToken) : null;
            string? error = hello is null || !expected.Contains(hello.Id)
                ? $"{host.Remote} is not a missing host of the coordinator's list"
                : hello.Plan == plan.Text ? null
                : $"{host.Remote} has other arguments than the coordinator: {hello.Plan} instead of {plan.Text}";
            if (error is not null)
            {
                await host.SendAsync(new HostWelcome(string.Empty, [], error));
                throw new IOException(error);
            }

            console.WriteLine($"host {hello!.Id}: {hello.Machine}");
            _hosts.Add(hello.Id, host);
            host = null;
        }
        catch (IOException error)
        {
            await System.Console.Error.WriteLineAsync(
                $"refused a connection, still waiting: {error.Message}", cancellationToken);
        }
        finally
        {
            host?.Dispose();
        }
    }

    /// <summary>The public files, and the private ones of this replica.</summary>
    private Dictionary<string, string> FilesOf(uint id) => Directory.GetDirectories(_home)
        .Where(folder => folder != own.Directory)
        .SelectMany(Directory.GetFiles)
        .Where(file => Path.GetExtension(file) is ".pem" or ".pub"
            || Path.GetFileName(file).StartsWith($"replica-{id}.", StringComparison.Ordinal))
        .ToDictionary(file => Path.GetRelativePath(_home, file), File.ReadAllText);

    private async Task<RowSet> MeasureAsync(LoadCluster cluster, CancellationToken cancellationToken)
    {
        await cluster.ReadyAsync();
        string backends = (await cluster.LeaderAsync()).Status.Backends;
        await System.Console.Out.WriteLineAsync($"engine:  {backends}", cancellationToken);
        if (plan.WarmSeconds > 0)
        {
            await cluster.WarmAsync(plan.Payloads[0], plan.WarmSeconds);
            await cluster.OutgrowAsync(plan.WarmSeconds);
        }

        string layer = plan.Shape.Protocol + (plan.Shape.IsTls ? "-tls" : string.Empty);
        var rows = new RowSet(BenchRun.Progress);
        var runner = new Runner<Measurement>(plan.Repetitions) { IsOrderFixed = true };
        foreach (RowKey key in plan.Payloads.SelectMany(
            _ => plan.Outstanding, (payload, outstanding) => new RowKey(layer, payload, outstanding)).Distinct())
        {
            runner.Add($"{key}", async () => rows.Add(await cluster.MeasureAsync(key, SettleSeconds, plan.Seconds)));
        }

        await runner.RunAsync(cancellationToken);
        return rows;
    }
}
