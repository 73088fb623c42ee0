using System.Linq;
using System.Text.Json.Nodes;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Cli.Resp;
using CoreEngine.Crypto;

namespace CoreEngine.Nemesis.Cluster;

/// <summary>Gives a running HotStuff replica a new key, as an operator does.</summary>
internal static class KeyRotation
{
    internal static async Task RunAsync(Stage stage, ServerProcess replica)
    {
        NemesisCluster cluster = stage.Cluster;
        string[] status = ["CE.ADMIN", "STATUS"];
        ulong epoch = EpochOf(await cluster.CallAsync(replica, status));
        using SigningKey key = SigningKey.Generate();
        string file = new KeyDirectory(stage.Scratch.Sub(ServerCluster.KeyFolder)).Add(replica.Replica, key);
        await cluster.CallAsync(replica, ["CE.ADMIN", "RELOAD-KEYS"]);
        string[] rotate = ["CE.ADMIN", "ROTATE-KEY", $"{KeyFiles.LoadMember(file)}"];
        await Task.WhenAll(cluster.Replicas.TakeLast(2).Select(approver => cluster.CallAsync(approver, rotate)));
        await Task.WhenAll(
            cluster.Replicas.Select(each => cluster.CallAsync(each, status, reply => EpochOf(reply) > epoch)));
    }

    private static ulong EpochOf(RespReply status) => (ulong)JsonNode.Parse(status.Text.Span)!["key_epoch"]!;
}
