using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Clients;
using CoreEngine.Hosting;
using CoreEngine.Hosting.Tests;
using CoreEngine.Hosting.Tests.Clients;

namespace CoreEngine.Cli.Tests.Lifecycle;

/// <summary>A diskless client, which never restarts, whatever the operator does to the replicas.</summary>
internal sealed class RemotePart : IAsyncDisposable
{
    private readonly SimulatedClientNetwork? _network = Ambient.IsSimulated ? new() : null;
    private readonly HostCluster _client;
    private readonly Task _started;

    internal RemotePart(HostCluster replicas)
    {
        _client = new(Site.MachinesMax, it => Add(it));
        _client.Settings["Cluster"] = replicas.Settings["Cluster"];
        _client.Settings["ProposalTimeout"] = null;
        _client.Settings["ClientAddress"] = replicas.Settings["ClientAddress"] =
            $"127.0.0.{{id}}:{TestPorts.Below(1) + 1}";
        _started = _client.StartWithAsync(1, new() { ["Replica"] = "none" });
    }

    public ValueTask DisposeAsync() => _client.DisposeAsync();

    internal CoreEngineBuilder Add(CoreEngineBuilder engine) =>
        (_network?.AllowClients(engine) ?? engine.AllowClients()).AddGroup<Marks>("marks");

    internal async Task<bool> WriteAsync(int number, CancellationToken token)
    {
        await _started;
        IdempotencyKey? key = number % 2 == 0 ? new(1, (ulong)number, TimeSpan.FromMinutes(5)) : null;
        return (await _client.Group<Marks>().AddAsync(number, key, token)).Status == CommandStatus.Applied;
    }

    /// <summary>The numbers that both the client and a replica find exactly once.</summary>
    internal async Task<IEnumerable<int>> ReadAsync(IGroup<Marks> replica, CancellationToken token)
    {
        QueryResult<int[]>[] reads = [await _client.Group<Marks>().AllAsync(token), await replica.AllAsync(token)];
        return reads.SelectMany(static it => it.IsGranted ? it.Value : throw new IOException($"{it.Point.Refusal}"))
            .CountBy(static it => it).Where(static it => it.Value == 2).Select(static it => it.Key);
    }
}

[Replicated(Deterministic = true)]
internal sealed partial class Marks
{
    private readonly List<int> _numbers = [];

    [Command]
    public void Add(int number) => _numbers.Add(number);

    [Query]
    public int[] All() => [.. _numbers];
}
