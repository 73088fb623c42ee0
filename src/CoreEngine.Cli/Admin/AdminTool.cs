using System;
using System.Collections.Generic;
using System.CommandLine;
using System.IO;
using System.Linq;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Inspection;
using CoreEngine.Cli.Keys;
using CoreEngine.Cli.Resp;
using CoreEngine.Cli.Server;
using CoreEngine.Crypto;
using CoreEngine.Diagnostics;

namespace CoreEngine.Cli.Admin;

/// <summary><c>coreengine admin</c>: asks a running server over its client port, or a service over HTTP.</summary>
internal static class AdminTool
{
    private static readonly Option<bool> AsJson = new("--json")
    {
        Description = "Prints the result or error as one JSON object.",
        Recursive = true,
    };

    private static readonly Option<string?> GroupName =
        Syntax.Option<string?>("--group", "With a URL: only this group. Default: all groups.");

    private static readonly Option<string?> KeyFile =
        Syntax.Option<string?>("--key", "HotStuff: the new replica's .pub file.");

    internal static Command Create()
    {
        var target = Syntax.Option<uint>("--to", "The ID of the new leader. Default: the most suitable other replica.");
        var within =
            Syntax.Option<int>("--within-ms", 5000, "Timeout in milliseconds, after which the current leader stays.");
        Command transfer = Ask(
            new("transfer", "Hands leadership to another replica.") { target, within, GroupName },
            parsed => [$"{parsed.GetValue(target)}", $"{parsed.GetValue(within)}", .. GroupOf(parsed)]);
        return AdminConnection.AddUrlOptions(new Command("admin", "Administers running replicas.")
        {
            AsJson,
            Plain("status", "Shows the replica's role, its log frontiers, whether it is ready, and its problems."),
            Plain("members", "Lists the cluster's members."),
            Plain("documents", "Shows the document's size, each peer's lag and which replica delays the stable cut."),
            Plain("abandon", "Stops the unfinished change of members that 'members' shows."),
            transfer, Add(), Remove(), Replace(), Snapshot(), EraseHistory(), Rebuild(), ForceRecover(),
            Proof(), Evidence(), RotateKey(), ReadRows(),
            Plain("reload-keys", "Makes the replica load new private keys and shares from its key directory."),
            Plain("restart-signers", "HotStuff: votes to sign without the endorsement of previous keys that are lost."),
            Plain("withdraw", "HotStuff: cancels this member's approval of a change that is not in effect yet."),
        });
    }

    private static Command Plain(string name, string description) => Ask(new(name, description), static _ => []);

    /// <summary>Makes a command send its own name, followed by its arguments.</summary>
    private static Command Ask(Command command, Func<ParseResult, IEnumerable<string>> arguments)
    {
        command.SetAction((parsed, stop) =>
            AskAsync(parsed, [command.Name.ToUpperInvariant(), .. arguments(parsed)], static reply => reply, stop));
        return command;
    }

    private static Command Proof()
    {
        var index = Syntax.Option<ulong?>("--index", "The write's log index. Default: the latest write.");
        var file = Syntax.Required<string>("--out", "The file to create.");
        var outcome = new Option<bool>("--outcome") { Description = "Proves even a refused or repeated write." };
        var excerpt = new Option<bool>("--log-excerpt")
        {
            Description = "Proves an old write, without its outcome. The file reveals the writes next to it.",
        };
        var proof = new Command("proof", "Key-value server: exports proof of a write, for 'verify-certificate'.")
        {
            index, file, outcome, excerpt,
        };
        proof.SetAction((parsed, stop) => AskAsync(
            parsed,
            [
                parsed.GetValue(outcome) ? "OUTCOME" : parsed.GetValue(excerpt) ? "LOG-EXCERPT" : "PROOF",
                .. parsed.GetValue(index) is { } wanted ? [$"{wanted}"] : (string[])[],
            ],
            reply => Exports.SaveProof(reply, parsed.GetRequiredValue(file)),
            stop));
        return proof;
    }

    private static Command Evidence()
    {
        var folder = Syntax.Option<string?>("--out", "Also exports the evidence to this directory.").AsPath();
        var evidence = new Command("evidence", "Key-value server: lists the members caught equivocating.") { folder };
        evidence.SetAction((parsed, stop) => AskAsync(
            parsed, ["EVIDENCE"], reply => Exports.SaveEvidence(reply, parsed.GetValue(folder)), stop));
        return evidence;
    }

    private static Command RotateKey()
    {
        var file = new Argument<string>("FILE") { Description = "The member's new .pub file." };
        return Ask(
            new("rotate-key", "HotStuff: approves a member's new key.") { file },
            parsed => [KeyOf(parsed.GetRequiredValue(file))]);
    }

    private static string KeyOf(string file) => KeyInput.Read(() => KeyFiles.LoadMember(file)).ToString();

    private static string[] KeyOf(ParseResult parsed) => parsed.GetValue(KeyFile) is { } file ? [KeyOf(file)] : [];

    private static Command Add()
    {
        var pairs = new Argument<string[]>("REPLICA ADDRESS")
        {
            Description = "The ID of a replica that waits to join, and its peer HOST:PORT. Or several pairs.",
            Arity = new(2, ArgumentArity.OneOrMore.MaximumNumberOfValues),
        };
        return Ask(
            new("add", "Adds replicas. With Raft they are learners until they catch up.") { pairs, KeyFile },
            parsed => parsed.GetRequiredValue(pairs).Concat(KeyOf(parsed)));
    }

    private static Command Remove()
    {
        var ids = new Argument<uint[]>("REPLICA") { Description = "One or more IDs." };
        ids.Arity = ArgumentArity.OneOrMore;
        return Ask(new("remove", "Removes replicas.") { ids }, parsed => parsed.GetValue(ids)!.Select(id => $"{id}"));
    }

    private static Command Replace()
    {
        Argument<string>[] arguments =
        [
            new("OLD") { Description = "The ID of the replica to retire." },
            new("NEW") { Description = "Its successor's ID, which may be OLD after a lost disk." },
            new("ADDRESS") { Description = "The successor's peer address, as HOST:PORT." },
        ];
        var replace = new Command("replace", "Replaces a replica.") { KeyFile };
        Array.ForEach(arguments, replace.Add);
        return Ask(replace, parsed => arguments.Select(parsed.GetRequiredValue).Concat(KeyOf(parsed)));
    }

    private static Command Snapshot() =>
        Ask(new("snapshot", "Makes the replica write a snapshot and trim its log.") { GroupName }, GroupOf);

    private static Command EraseHistory()
    {
        var group = Syntax.Option<string?>("--group", "The group's name. Required with a URL.");
        return Ask(
            new("erase-history", "Removes deleted data from every member's log and snapshots.") { group },
            parsed => parsed.GetValue(group) is { } name ? [name] : []);
    }

    private static Command Rebuild()
    {
        var group = Syntax.Required<string>("--group", "The group's name.");
        return Ask(
            new("rebuild", "With a URL: replaces this replica's state with a peer's.") { group },
            parsed => [parsed.GetRequiredValue(group)]);
    }

    private static Command ReadRows()
    {
        var stale = Syntax.Option<bool>("--allow-stale", "Reads what the replica has applied, without a quorum.");
        return RowsCommand.Declare(
            "With a URL: lists, reads or exports a class's rows.",
            [],
            [stale],
            (parsed, words, stop) => AskAsync(
                parsed,
                parsed.GetValue(stale) ? ["ROWS", "stale", .. words] : ["ROWS", .. words],
                static reply => reply,
                stop));
    }

    private static string[] GroupOf(ParseResult parsed) => parsed.GetValue(GroupName) is { } name ? [name] : [];

    private static Command ForceRecover()
    {
        var accept = Syntax.Option<bool>(
            "--accept-data-loss", "Confirms that writes stored only on the lost replicas will be lost.");
        var recover = new Command(
            "force-recover", "Makes this replica the only member after a permanent loss of quorum.") { accept };
        return Ask(recover, parsed => parsed.GetValue(accept)
            ? ["accept-data-loss"]
            : throw new BadInputException(
                "forced recovery may lose acknowledged writes; choose the survivor with the longest log (see 'admin "
                + "status') and pass --accept-data-loss"));
    }

    /// <param name="export">Turns a successful reply into the JSON to show.</param>
    private static async Task<int> AskAsync(
        ParseResult parsed, string[] words, Func<string, string> export, CancellationToken stop)
    {
        bool asJson = parsed.GetValue(AsJson);
        try
        {
            if (AdminConnection.IsUrl(parsed))
            {
                using var service = new HostedService(parsed);
                return words[0] != "ROWS" ? Show(await service.CallAsync(words, stop), asJson)
                    : await service.PrintRowsAsync(words, stop) is { } failure ? Show(failure, asJson)
                    : ExitCode.Ok;
            }

            Syntax.Check(words[0] != "REBUILD", "this needs --url; the key-value server has no rebuild");
            Syntax.Check(words[0] != "ROWS", "this needs --url; the key-value server has no rows");
            using RespConnection connection = await AdminConnection.OpenAsync(parsed, stop);
            RespReply reply = await connection.CallAsync(["ce.admin", .. words]);
            string text = reply.String ?? string.Empty;
            if (reply.Type != RespReplyType.Error)
            {
                Console.WriteLine(asJson ? export(text) : Lines(export(text)));
                return ExitCode.Ok;
            }

            // A server of 0.6.0 also says UNFINISHED.
            return text.Split(' ', 2) switch
            {
                ["UNKNOWN" or "UNFINISHED", var message] => Fail("unknown", message, asJson),
                [AdminCommand.RefusedWord, var message] => Fail("refused", message, asJson),
                _ => Fail("error", text, asJson),
            };
        }
        catch (BadInputException error)
        {
            return Fail("error", error.Message, asJson);
        }
        catch (IOException error)
        {
            const string Hint = "; is a replica running there, started by 'coreengine run'? Does it need --tls?";
            return Fail("unreachable", error.Message + (AdminConnection.IsUrl(parsed) ? "" : Hint), asJson);
        }
    }

    private static int Show(JsonObject result, bool asJson)
    {
        if (result["error"] is { } kind)
        {
            return Fail($"{kind}", $"{result["message"]}", asJson);
        }

        // Each item of a list gets a line of its own.
        IEnumerable<string> lines =
            from field in result
            from item in field.Value is JsonArray items ? items : (IEnumerable<JsonNode?>)[field.Value]
            select HostLog.Escape($"{field.Key,-12} {Text(item)}");
        Console.WriteLine(asJson ? result.ToJsonString() : string.Join(Environment.NewLine, lines));
        return ExitCode.Ok;

        static string Text(JsonNode? value) => value is not JsonObject fields ? $"{value ?? "none"}" : string.Join(' ',
            from it in fields
            where $"{it.Value}".Length > 0
            select it.Value is JsonObject ? Text(it.Value) : $"{it.Key}={it.Value}");
    }

    /// <summary>One line per field, the names in one column.</summary>
    private static string Lines(string json)
    {
        using JsonDocument document = JsonDocument.Parse(json);
        IEnumerable<string> lines =
            document.RootElement.EnumerateObject().Select(static it => HostLog.Escape($"{it.Name,-12} {it.Value}"));
        return string.Join(Environment.NewLine, lines).TrimEnd();
    }

    /// <returns>The exit code.</returns>
    private static int Fail(string kind, string message, bool asJson)
    {
        (asJson ? Console.Out : Console.Error).WriteLine(
            asJson ? HostedService.Error(kind, message).ToJsonString() : HostLog.Escape($"{kind}: {message}"));
        return kind == "error" ? ExitCode.BadInput : ExitCode.Fault;
    }
}
