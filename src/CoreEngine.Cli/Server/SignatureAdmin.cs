using System.Collections.Generic;
using System.Globalization;
using System.Text.Json;
using System.Threading.Tasks;
using CoreEngine.Cli.Keys;
using CoreEngine.Model;

namespace CoreEngine.Cli.Server;

/// <summary>The CE.ADMIN subcommands and status fields for keys, proofs and evidence.</summary>
internal static class SignatureAdmin
{
    /// <param name="lastWrite">The log index of the connection's last committed write, or 0.</param>
    /// <returns>Null if the subcommand is not one of these.</returns>
    internal static Task<AdminReply>? TryAnswer(ServerState server, string[] words, ulong lastWrite) =>
        (words[0].ToUpperInvariant(), words.Length) switch
        {
            ("EVIDENCE" or "RELOAD-KEYS" or "PROOF" or "OUTCOME" or "LOG-EXCERPT", _) when server.Keys is null =>
                Task.FromResult(AdminReply.Error("ERR this replica has no keys; set \"keys\" in its configuration")),
            ("EVIDENCE", 1) => Task.FromResult(AdminCommand.Json(writer => Write(writer, server.Group.Evidence))),
            ("RELOAD-KEYS", 1) => Task.Run(() => Reload(server.Keys!)),
            (("PROOF" or "OUTCOME" or "LOG-EXCERPT") and var kind, 1) => ProveAsync(server.Group, kind, lastWrite),
            (("PROOF" or "OUTCOME" or "LOG-EXCERPT") and var kind, 2) =>
                ulong.TryParse(words[1], CultureInfo.InvariantCulture, out ulong index) && index > 0
                    ? ProveAsync(server.Group, kind, index)
                    : Task.FromResult(AdminReply.Error("ERR the log index must be a positive integer")),
            _ => null,
        };

    /// <summary>The fields that STATUS and INFO have in common.</summary>
    internal static IEnumerable<(string Name, object Value)> Status(ServerState server)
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

    internal static void WriteStatus(Utf8JsonWriter writer, ServerState server)
    {
        foreach ((string name, object value) in Status(server))
        {
            writer.WritePropertyName(name);
            writer.WriteRawValue(value is string ? $"\"{value}\"" : $"{value}".ToLowerInvariant());
        }
    }

    private static AdminReply Reload(ServedKeys keys)
    {
        try
        {
            return AdminCommand.Json(writer => writer.WriteString("key", keys.Reload().Key.ToString()));
        }
        catch (BadInputException error)
        {
            return AdminReply.Error($"ERR {error.Message}");
        }
    }

    /// <param name="index">0 selects the cluster's latest write.</param>
    private static async Task<AdminReply> ProveAsync(Group group, string kind, ulong index)
    {
        if (index == 0)
        {
            QueryResult<ulong> latest = await group.QueryAsync(
                static (KeyValueMachine machine, bool _) => machine.LastWrite, false, Read.Linearizable);
            return !latest.Point.IsGranted ? AdminCommand.Refused(latest.Point.Refusal)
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
        return !result.IsGranted ? AdminCommand.Refused(result.Refusal) : AdminCommand.Json(writer =>
        {
            writer.WriteNumber("index", index);
            writer.WriteBase64String("base64", result.Proof.ToBytes());
        });
    }

    private static void Write(Utf8JsonWriter writer, IReadOnlyList<Evidence> all)
    {
        writer.WriteStartArray("evidence");
        foreach (Evidence evidence in all)
        {
            writer.WriteStartObject();
            writer.WriteNumber("replica", evidence.Replica);
            writer.WriteString("kind", evidence.Kind);
            writer.WriteNumber("key_epoch", evidence.Epoch);
            writer.WriteBase64String("base64", evidence.ToBytes());
            writer.WriteEndObject();
        }

        writer.WriteEndArray();
    }
}
