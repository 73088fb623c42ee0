using System;
using System.CommandLine;
using System.Linq;
using System.Net;
using System.Text.Json;
using System.Threading;
using System.Threading.Tasks;
using DotNext.Net.Cluster.Consensus.Raft;
using DotNext.Net.Cluster.Consensus.Raft.Membership;
using WriteAheadLog = DotNext.Net.Cluster.Consensus.Raft.StateMachine.WriteAheadLog;

namespace CoreEngine.Load.Peers;

/// <summary>One member of a DotNext.Net.Cluster Raft cluster.</summary>
internal static class DotNextNode
{
    internal const string CommandName = "dotnext-node";

    /// <summary>The package's version.</summary>
    internal static string Version => typeof(RaftCluster).Assembly.GetName().Version!.ToString(3);

    internal static Command Create()
    {
        var settings = new Argument<string>("settings");
        var command = new Command(CommandName, "one member of the dotNext cluster") { settings };
        command.Hidden = true;
        command.SetAction((parsed, cancellationToken) => RunAsync(
            JsonSerializer.Deserialize<NodeSettings>(parsed.GetRequiredValue(settings))!, cancellationToken));
        return command;
    }

    private static async Task RunAsync(NodeSettings settings, CancellationToken cancellationToken)
    {
        // Its API reference recommends private memory for write performance. The default chunk is one page per file.
        var options = new WriteAheadLog.Options
        {
            Location = settings.Directory,
            MemoryManagement = WriteAheadLog.MemoryManagementStrategy.PrivateMemory,
            ChunkSize = 512 * 1024,
            ConcurrencyLevel = settings.Callers,
        };
        await using var log = new WriteAheadLog(
            options, DotNext.Net.Cluster.Consensus.Raft.StateMachine.IStateMachine.CreateNoOp(100_000));
        await using var cluster = new RaftCluster(Configure(settings)) { AuditTrail = log };
        await cluster.StartAsync(cancellationToken);
        await LibraryNode.ServeAsync(
            () => new(cluster.Leader is { IsRemote: false }),
            payload => cluster.ReplicateAsync(new ReadOnlyMemory<byte>(payload), context: null, cancellationToken),
            cancellationToken);
        await cluster.StopAsync(cancellationToken);
    }

    private static RaftCluster.TcpConfiguration Configure(NodeSettings settings)
    {
        IPEndPoint[] members = [.. settings.Ports.Select(static port => new IPEndPoint(IPAddress.Loopback, port))];

        // The block size is that of its sample. The timeouts are long, so that load does not cause elections.
        var configuration = new RaftCluster.TcpConfiguration(members[settings.Index])
        {
            ColdStart = false,
            ConfigurationStorage = null,
            TransmissionBlockSize = 4096,
            LowerElectionTimeout = 2000,
            UpperElectionTimeout = 3500,
        };
        var storage = (InMemoryClusterConfigurationStorage<EndPoint>)configuration.ConfigurationStorage!;
        InMemoryClusterConfigurationStorage<EndPoint>.Builder builder = storage.CreateInitialConfigurationBuilder();
        builder.UnionWith(members);
        builder.Build();
        return configuration;
    }
}
