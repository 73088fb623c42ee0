// Goal: 'coreengine-lab bench --peers' measures replicas that run on other machines. Method: each replica in a network
// namespace of its own, with an address that is no loopback address and links by TLS; the tool runs in one more.
using System;
using System.Globalization;
using System.IO;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Nemesis.Cluster;
using CoreEngine.Nemesis.Machine;
using Xunit;

namespace CoreEngine.Nemesis;

public sealed class RemoteBenchTests
{
    private const int Replicas = 3;

    [NeedsFact(Need.Network)]
    [Trait("Category", "Long")]
    public async Task Nemesis_bench_measures_replicas_on_other_machines()
    {
        using var stage = new Stage();
        NetworkLab network = stage.Make(() => new NetworkLab(stage.Scratch, Replicas));
        NemesisCluster cluster = await stage.StartReplicasAsync(
            new ClusterShape { Replicas = Replicas, Network = network });
        string[] arguments =
        [
            "bench", "--peers", string.Join(',', cluster.Endpoints), "--bind", "br0", "--cores", "0",
            "--seconds", "0.3", "--repetitions", "1", "--payloads", "16", "--outstanding", "1", "64",
        ];
        ChildResult bench = await ChildProcess.RunAsync(
            [.. network.ThroughHub(), .. ToolProcess.Command(arguments)], timeout: NemesisCluster.Patience);

        string output = bench.RequireSuccess();
        Assert.Contains("remote-resp", output, StringComparison.Ordinal);
        Assert.Contains("the replicas agree", output, StringComparison.Ordinal);

        // Whoever runs such a replica is told what that means.
        ServerProcess first = cluster.Replicas[0];
        await first.StopCleanlyAsync();
        Assert.Contains(
            string.Create(CultureInfo.InvariantCulture, $"serving remote clients at {first.Client} in plaintext"),
            await File.ReadAllTextAsync(first.LogFile),
            StringComparison.Ordinal);
    }
}
