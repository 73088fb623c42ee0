using System;
using System.CommandLine;
using System.Globalization;
using System.IO;
using System.Text.Json;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Keys;
using CoreEngine.Cli.Server;
using CoreEngine.Cli.Workload;
using CoreEngine.Crypto;

namespace CoreEngine.Cli.Admin;

/// <summary><c>coreengine admin</c>: asks a running replica, over the port of its clients.</summary>
internal static class AdminTool
{
    private static readonly Option<bool> AsJson = new("--json")
    {
        Description = "Prints the result or error as one JSON object.",
        Recursive = true,
    };

    internal static Command Create()
    {
        var status = new Command("status", "Shows the replica's role, its log frontiers and the cause of any stall.");
        status.SetAction((parsed, stop) => AskAsync(parsed, stop, "STATUS"));
        var target = new Option<uint>("--to")
        {
            Description = "The ID of the new leader. Default: the most suitable other replica.",
        };
        var within = new Option<int>("--within-ms")
        {
            Description = "Timeout in milliseconds, after which the current leader stays.",
            DefaultValueFactory = _ => 5000,
        };
        var transfer = new Command("transfer", "Hands leadership to another replica.") { target, within };
        transfer.SetAction((parsed, stop) => AskAsync(
            parsed,
            stop,
            "TRANSFER",
            parsed.GetValue(target).ToString(CultureInfo.InvariantCulture),
            parsed.GetValue(within).ToString(CultureInfo.InvariantCulture)));
        return AdminConnection.AddOptions(new Command("admin", "Administers running replicas.")
        {
            AsJson, status, transfer, Members(), Documents(), Add(), Remove(), Snapshot(), ForceRecover(),
            Proof(), Evidence(), RotateKey(),
            Plain("reload-keys", "Makes the replica load new private keys and shares from its key directory."),
            Plain("withdraw", "HotStuff: cancels this member's approval of a change that is not in effect yet."),
        });
    }

    private static Command Plain(string name, string description)
    {
        var command = new Command(name, description);
        command.SetAction((parsed, stop) => AskAsync(parsed, stop, name));
        return command;
    }

    private static Command Proof()
    {
        var index = new Option<ulong?>("--index") { Description = "The write's log index. Default: the latest write." };
        var file = new Option<string>("--out") { Description = "The file to create.", Required = true };
        var proof = new Command("proof", "Exports proof of a write, for 'verify-certificate'.") { index, file };
        proof.SetAction((parsed, stop) => AskAsync(
            parsed,
            parsed.GetValue(index) is { } wanted ? ["PROOF", $"{wanted}"] : ["PROOF"],
            reply => Exports.SaveProof(reply, parsed.GetRequiredValue(file)),
            stop));
        return proof;
    }

    private static Command Evidence()
    {
        var folder = new Option<string?>("--out") { Description = "Also exports the evidence to this directory." };
        var evidence = new Command("evidence", "HotStuff: lists the members caught equivocating.") { folder };
        evidence.SetAction((parsed, stop) => AskAsync(
            parsed, ["EVIDENCE"], reply => Exports.SaveEvidence(reply, parsed.GetValue(folder)), stop));
        return evidence;
    }

    private static Command RotateKey()
    {
        var file = new Argument<string>("FILE") { Description = "The member's new .pub file." };
        var rotate = new Command("rotate-key", "HotStuff: approves a member's new key.") { file };
        rotate.SetAction((parsed, stop) => AskAsync(parsed, stop, "ROTATE-KEY", KeyOf(parsed.GetRequiredValue(file))));
        return rotate;
    }

    private static string KeyOf(string file) => KeyInput.Read(() => KeyFiles.LoadMember(file)).ToString();

    private static Command Members()
    {
        var members = new Command("members", "Lists the cluster's members.");
        members.SetAction((parsed, stop) => AskAsync(parsed, stop, "MEMBERS"));
        return members;
    }

    private static Command Documents()
    {
        var documents = new Command(
            "documents", "Shows the document's size, each peer's lag and which replica delays the stable cut.");
        documents.SetAction((parsed, stop) => AskAsync(parsed, stop, "DOCUMENTS"));
        return documents;
    }

    private static Command Add()
    {
        var replica = new Argument<uint>("REPLICA") { Description = "The ID of a replica running with --join." };
        var address = new Argument<string>("ADDRESS") { Description = "Its peer address, as ADDRESS:PORT." };
        var key = new Option<string?>("--key") { Description = "HotStuff: the replica's .pub file." };
        var add = new Command("add", "Adds a replica. With Raft it is a learner until it catches up.")
        {
            replica, address, key,
        };
        add.SetAction((parsed, stop) => AskAsync(
            parsed,
            stop,
            [
                "ADD", Number(parsed.GetRequiredValue(replica)), parsed.GetRequiredValue(address),
                .. parsed.GetValue(key) is { } file ? [KeyOf(file)] : Array.Empty<string>(),
            ]));
        return add;
    }

    private static Command Remove()
    {
        var replica = new Argument<uint>("REPLICA") { Description = "The replica's ID." };
        var remove = new Command("remove", "Removes a replica.") { replica };
        remove.SetAction((parsed, stop) => AskAsync(parsed, stop, "REMOVE", Number(parsed.GetRequiredValue(replica))));
        return remove;
    }

    private static Command Snapshot()
    {
        var snapshot = new Command("snapshot", "Makes the replica write a snapshot and trim its log.");
        snapshot.SetAction((parsed, stop) => AskAsync(parsed, stop, "SNAPSHOT"));
        return snapshot;
    }

    private static Command ForceRecover()
    {
        var accept = new Option<bool>("--accept-data-loss")
        {
            Description = "Confirms that writes stored only on the lost replicas will be lost.",
        };
        var recover = new Command(
            "force-recover", "Makes this replica the only member after a permanent loss of quorum.") { accept };
        recover.SetAction((parsed, stop) => parsed.GetValue(accept)
            ? AskAsync(parsed, stop, "FORCE-RECOVER", "accept-data-loss")
            : throw new BadInputException(
                "forced recovery may lose acknowledged writes; choose the survivor with the longest log (see 'admin "
                + "status') and pass --accept-data-loss"));
        return recover;
    }

    private static string Number(uint value) => value.ToString(CultureInfo.InvariantCulture);

    private static Task<int> AskAsync(ParseResult parsed, CancellationToken stop, params string[] words) =>
        AskAsync(parsed, words, static reply => reply, stop);

    /// <param name="export">Turns a successful reply into the JSON to show.</param>
    private static async Task<int> AskAsync(
        ParseResult parsed, string[] words, Func<string, string> export, CancellationToken stop)
    {
        bool asJson = parsed.GetValue(AsJson);
        try
        {
            using RespConnection connection = await AdminConnection.OpenAsync(parsed, stop);
            RespReply reply = await connection.CallAsync(["ce.admin", .. words]);
            return Show(reply, export, asJson);
        }
        catch (BadInputException error)
        {
            Fail("error", error.Message, asJson);
            return ExitCode.BadInput;
        }
        catch (IOException error)
        {
            const string Hint = "is a replica running there, started by 'coreengine run'? Does it need --tls?";
            Fail("unreachable", $"{error.Message}; {Hint}", asJson);
            return ExitCode.Fault;
        }
    }

    private static int Show(in RespReply reply, Func<string, string> export, bool asJson)
    {
        string text = reply.String ?? string.Empty;
        if (reply.Type != RespReplyType.Error)
        {
            Console.WriteLine(asJson ? export(text) : Lines(export(text)));
            return ExitCode.Ok;
        }

        bool isRefused = reply.IsError("REFUSED"u8);
        Fail(isRefused ? "refused" : "error", isRefused ? text[(AdminCommand.RefusedWord.Length + 1)..] : text, asJson);
        return isRefused ? ExitCode.Fault : ExitCode.BadInput;
    }

    /// <summary>One line per field, the names in one column.</summary>
    private static string Lines(string json)
    {
        using JsonDocument document = JsonDocument.Parse(json);
        using var text = new StringWriter(CultureInfo.InvariantCulture);
        foreach (JsonProperty field in document.RootElement.EnumerateObject())
        {
            text.WriteLine($"{field.Name,-12} {field.Value}");
        }

        return text.ToString().TrimEnd();
    }

    private static void Fail(string kind, string message, bool asJson)
    {
        if (!asJson)
        {
            Console.Error.WriteLine($"{kind}: {message}");
            return;
        }

        using Stream output = Console.OpenStandardOutput();
        using (var writer = new Utf8JsonWriter(output))
        {
            writer.WriteStartObject();
            writer.WriteString("error", kind);
            writer.WriteString("message", message);
            writer.WriteEndObject();
        }

        output.WriteByte((byte)'\n');
    }
}
