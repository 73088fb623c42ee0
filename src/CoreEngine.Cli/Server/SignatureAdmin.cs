using System.Collections.Generic;
using System.Globalization;
using System.Text.Json.Nodes;
using System.Threading.Tasks;
using CoreEngine.Model;
using static CoreEngine.Cli.Server.AdminReports;

namespace CoreEngine.Cli.Server;

/// <summary>The CE.ADMIN subcommands and status fields for keys, proofs and evidence.</summary>
internal static class SignatureAdmin
{
    /// <param name="lastWrite">The log index of the connection's last committed write, or 0.</param>
    internal static async Task<AdminReply> AnswerAsync(
        ServerState server, string name, string[] words, ulong lastWrite) => (name, words) switch
        {
            _ when server.Keys is null =>
                AdminReply.Error("ERR this replica has no keys; set \"keys\" in its configuration"),
            ("EVIDENCE", _) => Fields(("evidence", Rows(server.Group.Evidence, static it => Fields(
                ("replica", it.Replica), ("kind", it.Kind), ("key_epoch", it.Epoch),
                ("base64", JsonValue.Create(it.ToBytes())))))),
            ("RELOAD-KEYS", _) => Fields(("key", $"{(await Task.Run(server.Keys.Reload)).Key}")),
            (_, []) => await ProveAsync(server.Group, name, lastWrite),
            _ => ulong.TryParse(words[0], CultureInfo.InvariantCulture, out ulong index) && index > 0
                ? await ProveAsync(server.Group, name, index)
                : AdminReply.Error("ERR the log index must be a positive integer"),
        };

    /// <summary>The fields that STATUS and INFO have in common.</summary>
    internal static IEnumerable<(string Name, JsonNode? Value)> Status(ServerState server)
    {
        yield return ("protocol", server.Group.HotStuffStatus is null ? "raft" : "hotstuff");
        if (server.Keys is { } served)
        {
            yield return ("key", served.Keys.Member.Key.ToString());
        }

        if (server.Group.HotStuffStatus is { } status)
        {
            yield return ("key_epoch", status.Epoch);
            yield return ("height", status.Height);
            yield return ("voting", status.IsVoting);
            yield return ("tolerated_faults", status.ToleratedFaults);
            yield return ("remaining_faults", status.RemainingFaults);
            yield return ("evidence_count", server.Group.Evidence.Count);
            yield return ("dropped_malformed", status.Dropped.Malformed);
            yield return ("dropped_forged", status.Dropped.Forged);
            yield return ("dropped_stale", status.Dropped.Stale);
            yield return ("dropped_non_member", status.Dropped.NonMember);
            yield return ("dropped_over_budget", status.Dropped.OverBudget);
        }
    }

    /// <param name="index">0 selects the cluster's latest write.</param>
    private static async Task<AdminReply> ProveAsync(Group group, string kind, ulong index)
    {
        if (index == 0)
        {
            QueryResult<ulong> latest = await group.QueryAsync(
                static (KeyValueMachine machine, bool _) => machine.LastWrite, false, Read.Linearizable);
            return !latest.Point.IsGranted ? AdminReply.Refused(latest.Point.Refusal)
                : latest.Value == 0 ? AdminReply.Error("ERR there is no write to prove yet")
                : await ProveAsync(group, kind, latest.Value);
        }

        var at = new LineCoordinate(group.Number, 0, 0, index);
        ProofResult result = await (kind switch
        {
            "OUTCOME" => group.GetOutcomeProofAsync(at),
            "LOG-EXCERPT" => group.GetLogExcerptAsync(at),
            _ => group.GetProofAsync(at),
        });
        return result.IsGranted
            ? Fields(("index", index), ("base64", JsonValue.Create(result.Proof.ToBytes())))
            : AdminReply.Refused(result.Refusal);
    }
}
