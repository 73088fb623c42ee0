using System;
using System.Linq;
using System.Text.Json.Nodes;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Administration;
using CoreEngine.Model;

namespace CoreEngine.Cli.Server;

/// <summary>The reply to an admin command.</summary>
/// <param name="IsError">The text is an error, its first word the kind. Otherwise it is JSON.</param>
internal readonly record struct AdminReply(bool IsError, string Text)
{
    public static implicit operator AdminReply(JsonObject fields) => new(false, fields.ToJsonString());

    internal static AdminReply Error(string text) => new(true, text);

    internal static AdminReply Refused(object cause) => Error($"{AdminCommand.RefusedWord} {cause}");
}

/// <summary>Carries <see cref="AdminCommands"/> and the server's own reports over RESP, as CE.ADMIN.</summary>
internal static class AdminCommand
{
    /// <summary>First word of an error that is a typed refusal of the engine: nothing has happened.</summary>
    internal const string RefusedWord = "REFUSED";

    private const string Usage =
        "ERR unknown subcommand or wrong arguments for 'ce.admin'; use STATUS, MEMBERS, DOCUMENTS, "
        + "TRANSFER [replica] [ms], ADD replica address [key], REMOVE replica, SNAPSHOT, FORCE-RECOVER "
        + "accept-data-loss, PROOF [index], OUTCOME [index], EVIDENCE, RELOAD-KEYS, ROTATE-KEY key, "
        + "WITHDRAW, RESTART-SIGNERS, BACKUP, FEED, REPLACE old new address [key], ABANDON, ERASE-HISTORY";

    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(20);

    /// <param name="lastWrite">The log index of the connection's last committed write, or 0.</param>
    internal static async Task<AdminReply> AnswerAsync(ServerState server, string name, string[] words, ulong lastWrite)
    {
        try
        {
            return (name, words, server.Group.HotStuffStatus is not null) switch
            {
                ("STATUS", [], _) => await AdminReports.StatusAsync(server),
                ("MEMBERS", [], _) => AdminReports.Members(server),
                ("DOCUMENTS", [], _) => await AdminReports.DocumentsAsync(server.Documents),
                ("EVIDENCE" or "RELOAD-KEYS", [], _) or ("PROOF" or "OUTCOME" or "LOG-EXCERPT", [] or [_], _) =>
                    await SignatureAdmin.AnswerAsync(server, name, words, lastWrite),
                ("ADD", [_, _], true) => AdminReply.Error(
                    "ERR a HotStuff member needs a key; pass its .pub file with --key"),
                ("ADD", [_, _, _], false) or ("ROTATE-KEY" or "WITHDRAW" or "RESTART-SIGNERS", _, false) =>
                    AdminReply.Error("ERR this needs a HotStuff group; a Raft replica announces its own key when it "
                        + "joins or reloads keys"),
                ("REMOVE", [var word], _) when uint.TryParse(word, out uint id) && id > 0
                    && server.Engine.Host.Members.All(it => it.Replica != id) =>
                    AdminReply.Refused(new Refusal(RefusalCode.NoSuchMember, id)),
                ("TRANSFER", [] or [_], _) => await ChangeAsync(server, name, [words is [var to] ? to : "0", "5000"]),
                _ => await ChangeAsync(server, name, words),
            };
        }
        catch (Exception error) when (error is ArgumentException or FormatException or BadInputException)
        {
            return AdminReply.Error($"ERR {error.Message}");
        }
    }

    private static async Task<AdminReply> ChangeAsync(ServerState server, string name, string[] words)
    {
        (Engine engine, Group group) = (server.Engine.Host, server.Group);
        using var timeout = new CancellationTokenSource(name == "TRANSFER" ? Timeout.InfiniteTimeSpan : Patience);
        AdminResult result;
        try
        {
            if (server.Documents is not null && name is "ADD" or "REMOVE" or "REPLACE" or "FORCE-RECOVER")
            {
                // A change covers only open groups, and the document opens in the background.
                _ = await engine.Host.Documents.ControlAsync(timeout.Token);
            }

            var commands = new AdminCommands(engine, null, timeout.Token, timeout.Token) { Only = group };
            if (commands.TryStart(name, words) is not { } running)
            {
                return AdminReply.Error(Usage);
            }

            result = await running;
        }
        catch (OperationCanceledException)
        {
            string wait = engine.PendingReplicaChange is { } pending ? $" ({pending.Status})" : "";
            result = new(Outcome.Unknown, name == "SNAPSHOT"
                ? "timed out; the snapshot is still being written"
                : name == "ERASE-HISTORY" ? "timed out; each member logs HistoryErased once it has finished"
                : $"the change has not finished{wait}; see 'admin members', or repeat the command to wait");
        }

        // A newcomer that needs longer to catch up than a reply may take is a learner by then.
        bool isAdded = name == "ADD" && words is [var id, _] && group.Members.Members.Any(it => $"{it.Replica}" == id);
        ulong epoch = ulong.Max(group.Members.Epoch, group.Runtime.View.Read().Status.RemovedAt);
        return result.Outcome == Outcome.Refused ? AdminReply.Refused(result.Message)
            : result.Outcome != Outcome.Committed && !isAdded ? AdminReply.Error($"UNKNOWN {result.Message}")
            : result.Figures ?? new() { ["epoch"] = epoch, ["result"] = result.Message };
    }
}
