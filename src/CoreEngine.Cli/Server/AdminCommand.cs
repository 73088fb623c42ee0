using System;
using System.Buffers;
using System.Globalization;
using System.Linq;
using System.Text;
using System.Text.Json;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Documents;
using CoreEngine.Histories;
using CoreEngine.IO;
using CoreEngine.Model;

namespace CoreEngine.Cli.Server;

/// <summary>The reply to an admin command.</summary>
/// <param name="IsError">The text is an error, its first word the kind.</param>
/// <param name="Text">UTF-8; JSON unless an error.</param>
internal readonly record struct AdminReply(bool IsError, byte[] Text)
{
    internal static AdminReply Error(string text) => new(true, Encoding.UTF8.GetBytes(text.ReplaceLineEndings(" ")));
}

/// <summary>Handles CE.ADMIN, the requests that <c>coreengine admin</c> sends to a running replica.</summary>
internal static class AdminCommand
{
    /// <summary>First word of an error that is a typed refusal of the engine: nothing has happened.</summary>
    internal const string RefusedWord = "REFUSED";

    private const int WithinMsDefault = 5000;
    private const int WithinMsMax = 600_000;

    internal static readonly TimeSpan ChangePatience = TimeSpan.FromSeconds(20);

    /// <summary>Scripts poll the status during outages, so it waits less for the probes than a host does.</summary>
    private static readonly TimeSpan ProbeTimeout = TimeSpan.FromSeconds(1);

    /// <param name="lastWrite">The log index of the connection's last committed write, or 0.</param>
    internal static Task<AdminReply> AnswerAsync(ServerState server, string[] words, ulong lastWrite) =>
        HotStuffAdmin.TryAnswer(server, words) ?? SignatureAdmin.TryAnswer(server, words, lastWrite)
        ?? ReplicaAdmin.TryAnswer(server, words) ?? AnswerAsync(server, words).AsTask();

    /// <summary>Answers <c>STATUS</c>, <c>MEMBERS</c>, <c>DOCUMENTS</c>,
    /// <c>TRANSFER [replica] [milliseconds]</c> with 0 for nobody, and <c>SNAPSHOT</c>.</summary>
    private static async ValueTask<AdminReply> AnswerAsync(ServerState server, string[] words)
    {
        switch (words[0].ToUpperInvariant())
        {
            case "STATUS" when words.Length == 1:
                return await StatusAsync(server);
            case "MEMBERS" when words.Length == 1:
                return Json(writer => WriteMembers(writer, server.Group, server.PendingChange));
            case "DOCUMENTS" when words.Length == 1:
                return await DocumentsAsync(server.Documents);
            case "SNAPSHOT" when words.Length == 1:
                return await SnapshotAsync(server.Group);
            case "TRANSFER" when words.Length <= 3:
                return await TransferAsync(server.Group, words);
            default:
                return AdminReply.Error(
                    "ERR unknown subcommand or wrong arguments for 'ce.admin'; use STATUS, MEMBERS, DOCUMENTS, "
                    + "TRANSFER [replica] [ms], ADD replica address [key], REMOVE replica, SNAPSHOT, FORCE-RECOVER "
                    + "accept-data-loss, PROOF [index], OUTCOME [index], EVIDENCE, RELOAD-KEYS, ROTATE-KEY key, "
                    + "WITHDRAW, RESTART-SIGNERS, BACKUP, FEED, REPLACE old new address [key], ABANDON");
        }
    }

    internal static async ValueTask<AdminReply> ChangeAsync(
        Func<CancellationToken, Task<MembershipOutcome>> change, string unknown)
    {
        using var patience = new CancellationTokenSource(ChangePatience);
        try
        {
            MembershipOutcome outcome = await change(patience.Token);
            return outcome.Outcome switch
            {
                Outcome.Committed => Json(writer => writer.WriteNumber("epoch", outcome.Epoch)),
                Outcome.Refused => Refused(outcome.Refusal),
                _ => AdminReply.Error(unknown),
            };
        }
        catch (OperationCanceledException)
        {
            return AdminReply.Error(unknown);
        }
    }

    /// <summary>Takes a snapshot at this replica regardless of its policy, so that its log can be trimmed.</summary>
    private static async ValueTask<AdminReply> SnapshotAsync(Group group)
    {
        using var patience = new CancellationTokenSource(ChangePatience);
        try
        {
            SnapshotResult taken = await group.SnapshotAsync(patience.Token);
            return taken.IsTaken
                ? Json(writer =>
                {
                    writer.WriteNumber("index", taken.Index);
                    writer.WriteNumber("bytes", taken.Bytes);
                    writer.WriteString("digest", taken.StateDigest.ToString("x16", CultureInfo.InvariantCulture));
                    writer.WriteNumber("trimmed", group.Frontiers.Trimmed);
                })
                : Refused(taken.Refusal);
        }
        catch (OperationCanceledException)
        {
            return AdminReply.Error("UNKNOWN timed out; the snapshot is still being written");
        }
    }

    /// <summary>Reports the document's contents, each peer's lag, and which peers delay the stable cut.</summary>
    private static async ValueTask<AdminReply> DocumentsAsync(ServedDocument? served)
    {
        if (served?.Document is not { } document)
        {
            return AdminReply.Error(served?.Problem ?? "NODOCUMENT this server has no document");
        }

        DocumentStatus status = await document.StatusAsync();
        return Json(writer =>
        {
            writer.WriteString("document", document.Name);
            writer.WriteNumber("number", document.Number);
            writer.WriteNumber("actor", status.Actor);
            writer.WriteNumber("objects", status.Objects);
            writer.WriteNumber("entries", status.Entries);
            writer.WriteNumber("bytes", status.Bytes);
            writer.WriteNumber("event_bytes", status.EventBytes);
            writer.WriteString("reflects", status.Reflects);
            writer.WriteString("stable", status.Stable);
            writer.WriteNumber("held_back_by", status.HeldBackBy);
            writer.WriteString("digest", status.Digest);
            writer.WriteNumber("bytes_sent", status.BytesSent);
            writer.WriteString("fault", document.Fault?.Reason ?? "none");
            writer.WriteStartArray("peers");
            foreach (DocumentPeer peer in status.Peers)
            {
                writer.WriteStartObject();
                writer.WriteNumber("replica", peer.Replica);
                writer.WriteBoolean("linked", peer.IsLinked);
                writer.WriteNumber("lag", peer.Lag);
                writer.WriteEndObject();
            }

            writer.WriteEndArray();
        });
    }

    internal static bool TryReplica(string word, out uint replica) =>
        uint.TryParse(word, NumberStyles.None, CultureInfo.InvariantCulture, out replica) && replica > 0;

    internal static AdminReply NoReplica() => AdminReply.Error("ERR the replica ID must be from 1 to 4294967295");

    private static void WriteMembers(Utf8JsonWriter writer, Group group, string change)
    {
        Membership membership = group.Members;
        writer.WriteNumber("epoch", membership.Epoch);
        writer.WriteBoolean("joint", membership.IsJoint);
        writer.WriteBoolean("removed", membership.IsRemoved);
        if (membership.GridFailures is { } failures)
        {
            writer.WriteNumber("grid_failures", failures);
        }

        writer.WriteStartArray("members");
        foreach (Member member in membership.Members)
        {
            writer.WriteStartObject();
            writer.WriteNumber("replica", member.Replica);
            writer.WriteString("kind", member.Kind.ToString().ToLowerInvariant());
            writer.WriteString("address", member.EndPoint?.ToString() ?? string.Empty);
            writer.WriteNumber("weight", member.Weight);
            writer.WriteNumber("priority", member.Priority);
            WriteIfSet(writer, "zone", member.Zone);
            writer.WriteBoolean("outgoing", member.IsOutgoing);
            if (member.Key is { } key)
            {
                writer.WriteString("key", key.Key.ToString());
            }

            writer.WriteEndObject();
        }

        writer.WriteEndArray();
        if (group.HotStuffStatus is not null)
        {
            writer.WriteStartArray("approvals");
            foreach (MembershipApproval approval in group.PendingApprovals)
            {
                writer.WriteStringValue($"{approval}");
            }

            writer.WriteEndArray();
        }

        writer.WriteString("change", change);
    }

    private static async ValueTask<AdminReply> TransferAsync(Group group, string[] words)
    {
        uint target = 0;
        int within = WithinMsDefault;
        if (words.Length > 1 && !uint.TryParse(words[1], NumberStyles.None, CultureInfo.InvariantCulture, out target))
        {
            return AdminReply.Error("ERR invalid replica ID; use 0 to choose the most suitable replica");
        }

        if (words.Length > 2
            && !(int.TryParse(words[2], NumberStyles.None, CultureInfo.InvariantCulture, out within)
                && within is > 0 and <= WithinMsMax))
        {
            return AdminReply.Error($"ERR the timeout must be 1 to {WithinMsMax} milliseconds");
        }

        TransferResult result = await group.TransferLeadershipAsync(
            target == 0 ? null : target, TimeSpan.FromMilliseconds(within));
        return result.IsDone
            ? Json(writer =>
            {
                writer.WriteNumber("leader", result.Leader);
                writer.WriteNumber("term", result.Term);
            })
            : Refused(result.Refusal);
    }

    internal static AdminReply Refused(Refusal refusal) => AdminReply.Error($"{RefusedWord} {refusal}");

    private static async ValueTask<AdminReply> StatusAsync(ServerState server)
    {
        using var timeout = new CancellationTokenSource(ProbeTimeout, Ambient.Time);
        ReplicaHealth health = await server.Engine.Host.Findings.ProbeAsync(timeout.Token);
        return Json(writer => WriteStatus(writer, server, health));
    }

    private static void WriteStatus(Utf8JsonWriter writer, ServerState server, ReplicaHealth health)
    {
        Engine engine = server.Engine.Host;
        GroupStatus status = server.Group.Status;
        FrontierValues at = status.Frontiers;
        ProgressReport progress = server.Group.ExplainProgress();
        writer.WriteNumber("replica", engine.Replica);
        writer.WriteString("cluster", engine.Cluster.ToString());
        writer.WriteString("incarnation", engine.Incarnation.ToString("x16", CultureInfo.InvariantCulture));
        writer.WriteString("version", ServerState.Version);
        writer.WriteString("group", server.Group.Name);
        writer.WriteString("role", status.Role.ToLowerInvariant());
        writer.WriteNumber("term", status.Term);
        writer.WriteNumber("leader", status.Leader);
        writer.WriteString("mode", status.Mode.ToString().ToLowerInvariant());
        writer.WriteString("durability", server.Group.Durability);
        writer.WriteString("contract", server.Group.Contract.Describe());
        writer.WriteNumber("appended", at.Appended);
        writer.WriteNumber("durable", at.Durable);
        writer.WriteNumber("committed", at.Committed);
        writer.WriteNumber("applied", at.Applied);
        writer.WriteNumber("trimmed", at.Trimmed);
        writer.WriteNumber("pending", status.PendingProposals);
        writer.WriteString("fault", (server.Group.Fault ?? engine.Fault)?.Reason ?? "none");
        writer.WriteString("failing", progress.Failing.ToString().ToLowerInvariant());
        writer.WriteNumber("failing_ms", (long)progress.For.TotalMilliseconds);
        writer.WriteString("explanation", progress.Statement);
        writer.WriteString("standing", health.Standing.Name);
        writer.WriteBoolean("ready", health.IsReady);
        writer.WriteString("problems", ServerState.ProblemsOf(health));
        writer.WriteString("change", server.PendingChange);
        WriteIfSet(writer, "zone", server.Engine.Options.Zone);
        WriteIfSet(writer, "zone_loss", health.Zones.Summary);
        SignatureAdmin.WriteStatus(writer, server);
        writer.WriteNumber("disk_latency_ms", engine.DiskLatency?.TotalMilliseconds ?? 0);
        writer.WriteStartArray("peers");
        foreach (ReplicaStatus peer in engine.Peers)
        {
            writer.WriteStartObject();
            writer.WriteNumber("replica", peer.Replica);
            writer.WriteBoolean("reachable", peer.IsReachable);
            WriteIfSet(writer, "zone", peer.Zone);
            foreach ((string name, double? value) in ServerReport.FiguresOf(peer).Where(static it => it.Value >= 0))
            {
                writer.WriteNumber(name, value!.Value);
            }

            writer.WriteEndObject();
        }

        writer.WriteEndArray();
    }

    private static void WriteIfSet(Utf8JsonWriter writer, string name, string? value)
    {
        if (value is not null)
        {
            writer.WriteString(name, value);
        }
    }

    internal static AdminReply Json(Action<Utf8JsonWriter> write)
    {
        var buffer = new ArrayBufferWriter<byte>(1024);
        using var writer = new Utf8JsonWriter(buffer);
        writer.WriteStartObject();
        write(writer);
        writer.WriteEndObject();
        writer.Flush();
        return new AdminReply(false, buffer.WrittenSpan.ToArray());
    }
}
