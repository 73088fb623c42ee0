using System;
using System.Collections.Concurrent;
using System.Linq;
using System.Net;
using System.Threading.Tasks;
using CoreEngine.Loop;
using CoreEngine.Model;
using Xunit;

namespace CoreEngine.Tests.Support;

/// <summary>A cluster with one group of <see cref="RecordingMachine"/>s.</summary>
internal sealed class Cluster(int size) : DiskCluster(size)
{
    internal static readonly TimeSpan Patience = TimeSpan.FromSeconds(40);
    internal static readonly ClusterId Id = DefaultId;

    private readonly ConcurrentDictionary<uint, RecordingMachine> _machines = [];

    internal GroupOptions GroupOptions { get; set; } = GroupOptions.Raft();

    internal static IPEndPoint FreeAddress() => TestPorts.NextAddress();

    internal static Cluster Unformatted(int replicas, Func<EngineOptions, EngineOptions> options) =>
        new(replicas) { Options = options };

    internal static async Task<Cluster> OpenAsync(
        int replicas, Func<EngineOptions, EngineOptions>? options = null, GroupOptions? group = null)
    {
        var cluster = new Cluster(replicas);
        cluster.Options = options ?? cluster.Options;
        cluster.GroupOptions = group ?? cluster.GroupOptions;
        for (uint replica = 1; replica <= replicas; replica++)
        {
            cluster.Format(replica);
            await cluster.StartAsync(replica);
        }

        return cluster;
    }

    internal GroupRuntime Runtime(uint replica) => Group(replica).Runtime;

    internal RecordingMachine Machine(uint replica) => _machines[replica];

    internal async Task StartAsync(uint replica, RecordingMachine? machine = null)
    {
        _ = await OpenEngineAsync(replica);
        _ = await StartGroupAsync(replica, _machines[replica] = machine ?? new RecordingMachine(), GroupOptions);
    }

    /// <summary>Proposes until the first proposal commits: from then on there is a leader.</summary>
    internal async Task<uint> LeaderAsync(uint through = 1)
    {
        using var patience = CancelledAfter(Patience);
        Receipt receipt;
        do
        {
            receipt = await Group(through).ProposeAsync(RecordingMachine.Command(0), patience.Token);
        }
        while (receipt.Outcome != Outcome.Committed);

        return Group(through).Status.Leader;
    }

    /// <summary>Proposes and demands that it commits.</summary>
    internal async Task<Receipt> CommitAsync(ulong head, int length = 8, uint replica = 1)
    {
        // The first election may outlast a proposal's wait for a leader. Any later refusal fails the test.
        bool isBootstrapping = Group(replica).Frontiers.Committed == 0;
        long deadline = Ambient.TickCount + 60_000;
        Receipt receipt;
        do
        {
            receipt = await Group(replica).ProposeAsync(RecordingMachine.Command(head, length));
        }
        while (isBootstrapping && receipt.Refusal.Code == RefusalCode.NoLeader && Ambient.TickCount < deadline);

        Assert.True(receipt.Outcome == Outcome.Committed, receipt.ToString());
        return receipt;
    }

    /// <summary>A replica beyond the initial members joins, and knows only replica 1.</summary>
    protected override EngineOptions Configure(EngineOptions options) => Replicas.Contains(options.Replica)
        ? options with { Cluster = Id }
        : options with { Cluster = Id, Join = true, Peers = [new Peer(1, Address(1))] };
}
