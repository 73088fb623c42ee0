// Goal: replicas that share nothing but a network replicate over the fabric, or over trusted plaintext, and recover
// from crashes and partitions. Method: real processes in network and PID namespaces, with non-loopback addresses.
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Model;
using CoreEngine.Nemesis.Cluster;
using CoreEngine.Nemesis.Machine;
using CoreEngine.Nemesis.Mixed;
using Xunit;

namespace CoreEngine.Nemesis;

[Trait("Category", "Long")]
public sealed class FabricTests(ITestOutputHelper notes)
{
    private const int Replicas = 3;

    [NeedsFact(Need.Network | Need.Fabric)]
    public async Task Nemesis_fabric_replica_rejoins_after_a_kill()
    {
        using var stage = new Stage();
        NetworkLab network = await StartAsync(stage, new ClusterShape { IsFabric = true });
        await KillLeaderAsync(stage, network);
        Assert.Matches(
            @"fabric tcp;ofi_rxm .* at 10\.77\.0\.1, .* TLS 1\.3",
            await File.ReadAllTextAsync(stage.Cluster.Replica(1).LogFile));
        notes.WriteLine(await stage.JudgeAsync());
    }

    [NeedsFact(Need.Network | Need.Fabric)]
    public async Task Nemesis_fabric_leaves_no_connection_in_back_off_during_a_partition()
    {
        using var stage = new Stage();
        NetworkLab network = await StartAsync(stage, new ClusterShape { IsFabric = true });
        ServerProcess old = await stage.Cluster.FindLeaderAsync();
        network.Isolate(old.Replica);
        await stage.Cluster.FindLeaderAsync(otherThan: old);
        await stage.Load.GoesOnAsync();
        string Connections() => string.Concat(stage.Cluster.Others(old).Select(
            other => network.Connections(old.Replica, other.Replica)
                + network.Connections(other.Replica, old.Replica)));
        await stage.Cluster.WaitAsync(_ => Connections().Length == 0, "connections stayed open", Connections);
        network.Heal();
        await stage.Cluster.CaughtUpAsync(old);
        notes.WriteLine(await stage.JudgeAsync());
    }

    [NeedsFact(Need.Network | Need.Fabric)]
    public async Task Nemesis_fabric_that_fails_under_a_healthy_control_link_is_reported_and_recovers()
    {
        using var stage = new Stage();
        NetworkLab network = await StartAsync(stage, new ClusterShape { IsFabric = true });
        ServerProcess old = await stage.Cluster.FindLeaderAsync();
        foreach (ServerProcess other in stage.Cluster.Others(old))
        {
            network.DropAllBut(NemesisCluster.PeerPort, old.Replica, other.Replica);
            network.DropAllBut(NemesisCluster.PeerPort, other.Replica, old.Replica);
        }

        await stage.Cluster.FindLeaderAsync(otherThan: old);
        await stage.Load.GoesOnAsync();
        await stage.Cluster.WaitAsync(
            _ => stage.Cluster.Replicas.Any(
                static one => one.Tail().Contains("no firewall blocks", System.StringComparison.Ordinal)),
            "no replica named the remedy");
        network.Heal();
        await stage.Cluster.CaughtUpAsync(old);
        notes.WriteLine(await stage.JudgeAsync());
    }

    [NeedsFact(Need.Network)]
    public async Task Nemesis_plaintext_replicates_on_a_trusted_network()
    {
        using var stage = new Stage();
        await KillLeaderAsync(stage, await StartAsync(stage, new ClusterShape { IsPlaintext = true }));
        notes.WriteLine(await stage.JudgeAsync());
    }

    private static async Task<NetworkLab> StartAsync(Stage stage, ClusterShape shape)
    {
        NetworkLab network = stage.Make(() => new NetworkLab(stage.Scratch, Replicas));
        await stage.StartAsync(shape with { Network = network });
        return network;
    }

    private static async Task KillLeaderAsync(Stage stage, NetworkLab network)
    {
        await (await stage.Cluster.FindLeaderAsync()).KillAsync();
        await stage.Load.GoesOnAsync();
        await new FaultMenu(stage, network, new Dictionary<uint, LoopDisk>(), new Prng(1)).RepairAsync();
    }
}
