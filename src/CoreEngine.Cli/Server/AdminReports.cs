using System;
using System.Collections.Generic;
using System.Linq;
using System.Text.Json.Nodes;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Documents;
using CoreEngine.Histories;
using CoreEngine.IO;
using CoreEngine.Model;

namespace CoreEngine.Cli.Server;

/// <summary>What CE.ADMIN shows of the server's group and document.</summary>
internal static class AdminReports
{
    /// <summary>Scripts poll the status during outages, so it waits less for the probes than a host does.</summary>
    private static readonly TimeSpan ProbeTimeout = TimeSpan.FromSeconds(1);

    internal static async Task<AdminReply> StatusAsync(ServerState server)
    {
        (Engine engine, Group group) = (server.Engine.Host, server.Group);
        using var timeout = new CancellationTokenSource(ProbeTimeout, Ambient.Time);
        ReplicaHealth health = await engine.Findings.ProbeAsync(timeout.Token);
        GroupStatus status = group.Status;
        FrontierValues at = status.Frontiers;
        ProgressReport progress = group.ExplainProgress();
        return Fields(
        [
            ("replica", engine.Replica), ("cluster", $"{engine.Cluster}"), ("incarnation", $"{engine.Incarnation:x16}"),
            ("version", ServerState.Version), ("group", group.Name),
            ("role", Lower(status.Role)), ("term", status.Term), ("leader", status.Leader),
            ("mode", Lower(status.Mode)), ("durability", group.Durability), ("contract", group.Contract.Describe()),
            ("appended", at.Appended), ("durable", at.Durable), ("committed", at.Committed), ("applied", at.Applied),
            ("trimmed", at.Trimmed), ("pending", status.PendingProposals),
            ("fault", (group.Fault ?? engine.Fault)?.Reason ?? "none"),
            ("failing", Lower(progress.Failing)), ("failing_ms", (long)progress.For.TotalMilliseconds),
            ("explanation", progress.Statement), ("standing", health.Standing.Name), ("ready", health.IsReady),
            ("problems", ServerState.ProblemsOf(health)), ("change", server.PendingChange),
            ("zone", server.Engine.Options.Zone), ("zone_loss", health.Zones.Summary),
            .. SignatureAdmin.Status(server),
            ("disk_latency_ms", engine.DiskLatency?.TotalMilliseconds ?? 0),
            ("peers", Rows(engine.Peers, static peer => Fields(
            [
                ("replica", peer.Replica), ("reachable", peer.IsReachable), ("zone", peer.Zone),
                .. ServerReport.FiguresOf(peer).Where(static it => it.Value >= 0)
                    .Select(static it => (it.Name, (JsonNode?)it.Value)),
            ]))),
        ]);
    }

    internal static AdminReply Members(ServerState server)
    {
        Membership all = server.Group.Members;
        JsonArray approvals = Rows(server.Group.PendingApprovals, static approval => $"{approval}");
        return Fields(
            ("epoch", all.Epoch), ("joint", all.IsJoint), ("removed", all.IsRemoved),
            ("grid_failures", all.GridFailures),
            ("members", Rows(all.Members, static it => Fields(
                ("replica", it.Replica), ("kind", Lower(it.Kind)), ("address", $"{it.EndPoint}"),
                ("weight", it.Weight), ("priority", it.Priority), ("zone", it.Zone),
                ("outgoing", it.IsOutgoing), ("key", it.Key?.Key.ToString())))),
            ("approvals", server.Group.HotStuffStatus is null ? null : approvals),
            ("change", server.PendingChange));
    }

    /// <summary>Reports the document's contents, each peer's lag, and which peers delay the stable cut.</summary>
    internal static async Task<AdminReply> DocumentsAsync(ServedDocument? served)
    {
        if (served?.Document is not { } document)
        {
            return AdminReply.Error(served?.Problem ?? "NODOCUMENT this server has no document");
        }

        DocumentStatus status = await document.StatusAsync();
        return Fields(
            ("document", document.Name), ("number", document.Number), ("actor", status.Actor),
            ("objects", status.Objects), ("entries", status.Entries), ("bytes", status.Bytes),
            ("event_bytes", status.EventBytes), ("reflects", status.Reflects), ("stable", status.Stable),
            ("held_back_by", status.HeldBackBy), ("digest", status.Digest), ("bytes_sent", status.BytesSent),
            ("fault", document.Fault?.Reason ?? "none"),
            ("peers", Rows(status.Peers, static it =>
                Fields(("replica", it.Replica), ("linked", it.IsLinked), ("lag", it.Lag)))));
    }

    /// <summary>An object of the fields that have a value.</summary>
    internal static JsonObject Fields(params (string Name, JsonNode? Value)[] fields) =>
        new(from it in fields where it.Value is not null select KeyValuePair.Create(it.Name, it.Value));

    internal static JsonArray Rows<T>(IEnumerable<T> items, Func<T, JsonNode?> row) => new([.. items.Select(row)]);

    private static string Lower(object name) => $"{name}".ToLowerInvariant();
}
