using System;
using System.Linq;
using System.Text;
using System.Text.Json.Nodes;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Cli.Resp;
using CoreEngine.Crypto;
using CoreEngine.Model.Signing;
using CoreEngine.Nemesis.Machine;

namespace CoreEngine.Nemesis.Cluster;

/// <summary>Checks that faults have cost no HotStuff replica its vote or its proofs, and made none equivocate.
/// </summary>
internal static class SignatureAudit
{
    private const uint ServerGroup = 1;

    /// <exception cref="ClusterException">A check failed.</exception>
    internal static async Task<string> RunAsync(NemesisCluster cluster, Scratch scratch)
    {
        TrustedKeys keys = KeyFiles.LoadTrusted(scratch.Sub(ServerCluster.KeyFolder));
        uint equivocator = cluster.Shape.Equivocator;
        int records = 0;
        foreach (ServerProcess replica in cluster.Replicas)
        {
            async Task<JsonNode> AdminAsync(string what) =>
                JsonNode.Parse((await cluster.CallAsync(replica, ["CE.ADMIN", what])).String!)!;

            string value = $"replica {replica.Replica}";
            Require((bool)(await AdminAsync("STATUS"))["voting"]!, $"{value} no longer votes");

            // PROOF proves its connection's last write, whatever other clients write meanwhile.
            using RespConnection connection = await cluster.ConnectAsync(replica);
            _ = await NemesisCluster.CallAsync(replica, connection, ["SET", "audit", value]);
            RespReply reply = await NemesisCluster.CallAsync(replica, connection, ["CE.ADMIN", "PROOF"]);
            var proof = CommitProof.Parse(BytesOf(JsonNode.Parse(reply.String!)!));

            // The server of an earlier release gives a proof without an outcome.
            bool isValid = replica.Tool is null
                ? proof.TryVerify(keys, cluster.Id, ServerGroup, out VerifiedCommit? commit, out string? error)
                : proof.TryVerifyInclusion(keys, cluster.Id, ServerGroup, out commit, out error);
            Require(
                isValid && commit!.Command.Span.EndsWith(Encoding.ASCII.GetBytes(value)),
                $"{value} cannot prove its last write: {error}");
            JsonArray evidence = (await AdminAsync("EVIDENCE"))["evidence"]!.AsArray();
            Require(
                evidence.All(item => Evidence.Verify(BytesOf(item!), keys)?.Replica == equivocator),
                $"{value} holds evidence that is invalid or accuses an honest replica: {evidence}");
            records += evidence.Count;
        }

        Require(equivocator == 0 || records > 0, $"no replica holds evidence against replica {equivocator}");
        return $"{cluster.Replicas.Count} proofs and {records} evidence records verified";
    }

    private static byte[] BytesOf(JsonNode item) => Convert.FromBase64String((string)item["base64"]!);

    private static void Require(bool condition, string failure)
    {
        if (!condition)
        {
            throw new ClusterException(failure);
        }
    }
}
