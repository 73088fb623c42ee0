using System;
using System.CommandLine;
using System.Globalization;
using System.Linq;
using System.Text.Json;
using System.Threading.Tasks;
using CoreEngine.Load.Cluster;
using CoreEngine.Load.Fabric;
using CoreEngine.Load.Gates;
using CoreEngine.Load.Hosts;
using CoreEngine.Load.Peers;

namespace CoreEngine.Load;

/// <summary>The load tool: raw disk, log, cluster, side by side in one run.</summary>
internal static class Program
{
    internal static Task<int> Main(string[] arguments)
    {
        RootCommand root = BenchCommand.Create();
        root.Subcommands.Add(GatesCommand.Create());
        root.Subcommands.Add(PeersCommand.Create());
        root.Subcommands.Add(Width.WidthCommand.Create());
        root.Subcommands.Add(Cost.CostCommand.Create());
        root.Subcommands.Add(Failover.Create());
        root.Subcommands.Add(Regions.RegionsCommand.Create());
        root.Subcommands.Add(HostsCommand.Create());
        root.Subcommands.Add(FabricCommand.Create());
        root.Subcommands.Add(Clients.ClientsCommand.Create());
        foreach (Command feature in FeatureCommands.Create())
        {
            root.Subcommands.Add(feature);
        }

        root.Subcommands.Add(ReplicaCommandLine.Create());
        root.Subcommands.Add(Features.PauseReplica.Create());
        root.Subcommands.Add(Features.GrowthReplica.Create());
        root.Subcommands.Add(Clients.Instance.Create());
        root.Subcommands.Add(DotNextNode.Create());

        // A cancelled run still closes its replicas and removes its directories.
        var configuration = new InvocationConfiguration { ProcessTerminationTimeout = TimeSpan.FromSeconds(30) };
        return root.Parse(arguments).InvokeAsync(configuration);
    }
}

/// <summary>A replica's own process; not for people.</summary>
internal static class ReplicaCommandLine
{
    internal static Command Create()
    {
        var replica = new Option<uint>("--id") { Required = true };
        var directory = new Option<string>("--directory") { Required = true };
        var ports = new Option<string>("--ports") { Required = true };
        var queueBytes = new Option<int>("--queue-bytes") { Required = true };
        var shape = new Option<string>("--shape") { Required = true };
        var command = new Command("replica", "one replica of the load's cluster")
        {
            replica, directory, ports, queueBytes, shape,
        };
        command.Hidden = true;
        command.SetAction((parsed, _) => ReplicaHost.RunAsync(new ReplicaSettings(
            parsed.GetRequiredValue(replica),
            parsed.GetRequiredValue(directory),
            [.. parsed.GetRequiredValue(ports).Split(',').Select(PortOf)],
            parsed.GetRequiredValue(queueBytes))
        {
            Shape = JsonSerializer.Deserialize<ReplicaShape>(parsed.GetRequiredValue(shape), ReplicaJson.Options)!,
        }, Console.In, Console.Out));
        return command;
    }

    private static int PortOf(string text) => int.Parse(text, CultureInfo.InvariantCulture);
}
