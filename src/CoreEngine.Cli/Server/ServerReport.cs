using System;
using System.Globalization;
using System.Linq;
using System.Text;
using System.Text.Json.Nodes;
using System.Threading.Tasks;
using CoreEngine.Cli.Documents;
using CoreEngine.Histories;
using CoreEngine.IO;
using CoreEngine.Model;

namespace CoreEngine.Cli.Server;

/// <summary>What INFO prints: sections of <c>name:value</c> lines.</summary>
internal static class ServerReport
{
    private static readonly string[] Sections =
        ["server", "replication", "durability", "stats", "keyspace", "documents"];

    private static readonly TimeSpan ProbeWait = TimeSpan.FromMilliseconds(100);

    /// <summary>
    /// The sections that were asked for; all without arguments, or for <c>all</c>, <c>default</c> and
    /// <c>everything</c>.
    /// </summary>
    internal static async Task<string> RenderAsync(ServerState server, string[] wanted)
    {
        var text = new StringBuilder(1024);
        foreach (string section in Sections)
        {
            if (!IsWanted(section, wanted))
            {
                continue;
            }

            text.Append(text.Length > 0 ? "\r\n# " : "# ").Append(char.ToUpperInvariant(section[0]))
                .Append(section, 1, section.Length - 1).Append("\r\n");
            switch (section)
            {
                case "server":
                    AddServer(text, server);
                    break;
                case "replication":
                    AddReplication(text, server, await ReadHealthAsync(server.Engine.Host.Findings));
                    break;
                case "durability":
                    AddDurability(text, server);
                    break;
                case "stats":
                    AddStats(text, server);
                    break;
                case "documents":
                    await AddDocumentAsync(text, server.Documents);
                    break;
                default:
                    await AddKeyspaceAsync(text, server.Group);
                    break;
            }
        }

        return text.ToString();
    }

    /// <summary>What was measured of the path to a peer. An unknown figure is null.</summary>
    internal static (string Name, double? Value)[] FiguresOf(ReplicaStatus peer) =>
    [
        ("round_trip_ms", peer.RoundTrip?.TotalMilliseconds),
        ("delivery_rate", peer.DeliveryRate),
        ("receive_rate", peer.ReceiveRate),
    ];

    private static bool IsWanted(string section, string[] wanted) =>
        wanted is [] || wanted.Select(static word => word.ToLowerInvariant())
            .Any(name => name == section || name is "all" or "default" or "everything");

    private static void AddServer(StringBuilder text, ServerState server)
    {
        Engine engine = server.Engine.Host;
        Add(text, "coreengine_version", ServerState.Version);
        Add(text, "process_id", Environment.ProcessId);
        Add(text, "uptime_in_seconds", (long)server.Uptime.TotalSeconds);
        Add(text, "cluster", engine.Cluster);
        Add(text, "replica", engine.Replica);
        Add(text, "incarnation", string.Create(CultureInfo.InvariantCulture, $"{engine.Incarnation:x16}"));
        Add(text, "listen", server.Engine.Options.Listen);
        Add(text, "client", server.Endpoint);
        Add(text, "tcp_port", server.Endpoint.Port);
        Add(text, "fault", (server.Group.Fault ?? engine.Fault)?.Reason ?? "none");
    }

    /// <summary>Clients send INFO when they connect, so it does not wait long. A later call shows what a slow probe
    /// finds.</summary>
    private static async Task<ReplicaHealth> ReadHealthAsync(FindingList findings)
    {
        Task<ReplicaHealth> recent = findings.RecentAsync();
        await ((Task)recent).WaitAsync(ProbeWait, Ambient.Time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return recent.IsCompleted ? await recent : findings.List();
    }

    private static void AddReplication(StringBuilder text, ServerState server, ReplicaHealth health)
    {
        Group group = server.Group;
        GroupStatus status = group.Status;
        FrontierValues at = status.Frontiers;
        Add(text, "group", group.Name);
        Add(text, "role", status.Role.ToLowerInvariant());
        Add(text, "term", status.Term);
        Add(text, "leader", status.Leader);
        Add(text, "mode", status.Mode.ToString().ToLowerInvariant());
        Add(text, "feature_level", group.FeatureLevel);
        Add(text, "appended", at.Appended);
        Add(text, "durable", at.Durable);
        Add(text, "applied", at.Applied);
        Add(text, "committed", at.Committed);
        Add(text, "trimmed", at.Trimmed);
        Add(text, "pending_proposals", status.PendingProposals);
        Add(text, "problems", ServerState.ProblemsOf(health));
        foreach ((string name, JsonNode? value) in SignatureAdmin.Status(server))
        {
            Add(text, name, value!.AsValue().TryGetValue(out bool flag) ? $"{(flag ? 1 : 0)}" : $"{value}");
        }

        foreach (ReplicaStatus peer in server.Engine.Host.Peers)
        {
            Add(
                text,
                string.Create(CultureInfo.InvariantCulture, $"replica{peer.Replica}"),
                $"reachable={(peer.IsReachable ? '1' : '0')}" + string.Concat(
                    from figure in FiguresOf(peer)
                    where figure.Value is not null
                    select string.Create(CultureInfo.InvariantCulture, $",{figure.Name}={figure.Value}")));
        }
    }

    private static void AddDurability(StringBuilder text, ServerState server)
    {
        Add(text, "acknowledgement", server.Group.Durability);
        Add(text, "disk_latency_ms", server.Engine.Host.DiskLatency?.TotalMilliseconds ?? 0);
        Add(text, "backends", server.Engine.Host.Backends);
        Add(text, "recovery", server.Engine.Host.Recovery);
        Add(text, "scrub", server.Engine.Host.Scrub);
    }

    private static void AddStats(StringBuilder text, ServerState server)
    {
        ServerCounters counters = server.Counters;
        Add(text, "connected_clients", server.Connections);
        Add(text, "total_connections_received", counters.Accepted);
        Add(text, "rejected_connections", counters.Rejected);
        Add(text, "total_commands_processed", counters.Commands);
        Add(text, "reads", counters.Reads);
        Add(text, "writes_committed", counters.Committed);
        Add(text, "writes_refused", counters.Refused);
        Add(text, "writes_unknown", counters.Unknown);
        Add(text, "protocol_errors", counters.ProtocolErrors);
    }

    /// <summary>Digest and index are read together, so that replicas can be compared at an equal index.</summary>
    private static async Task AddKeyspaceAsync(StringBuilder text, Group group)
    {
        QueryResult<StoreSummary> result = await group.QueryAsync(
            static (KeyValueMachine machine, bool _) => new StoreSummary(
                machine.Store.Count, machine.Store.ChargedBytes, machine.Store.HeldBytes, machine.Index,
                machine.StateDigest, machine.Store.Deadlines.Count),
            false,
            Read.Local.Within(TimeSpan.FromMilliseconds(100)));
        if (!result.Point.IsGranted)
        {
            Add(text, "unreadable", result.Point.Refusal);
            return;
        }

        StoreSummary store = result.Value;
        Add(text, "db0", $"keys={store.Keys},expires={store.Expiring},avg_ttl=0");
        Add(text, "charged_bytes", store.ChargedBytes);
        Add(text, "held_bytes", store.HeldBytes);
        Add(text, "state_index", store.Index);
        Add(text, "state_digest", string.Create(CultureInfo.InvariantCulture, $"{store.Digest:x16}"));
    }

    /// <summary>Reads the document's version and digest together, so that replicas can be compared at equal
    /// versions.</summary>
    private static async Task AddDocumentAsync(StringBuilder text, ServedDocument? served)
    {
        if (served?.Document is not { } document)
        {
            Add(text, "document", served?.Problem ?? "none");
            return;
        }

        DocumentStatus status = await document.StatusAsync();
        Add(text, "document", document.Name);
        Add(text, "actor", status.Actor);
        Add(text, "objects", status.Objects);
        Add(text, "entries", status.Entries);
        Add(text, "bytes", status.Bytes);
        Add(text, "event_bytes", status.EventBytes);
        Add(text, "reflects", status.Reflects);
        Add(text, "stable", status.Stable);
        Add(text, "held_back_by", status.HeldBackBy);
        Add(text, "digest", status.Digest);
        Add(text, "messages_sent", status.MessagesSent);
        Add(text, "bytes_sent", status.BytesSent);
        foreach (DocumentPeer peer in status.Peers)
        {
            Add(
                text,
                string.Create(CultureInfo.InvariantCulture, $"peer{peer.Replica}"),
                string.Create(CultureInfo.InvariantCulture, $"linked={(peer.IsLinked ? 1 : 0)},lag={peer.Lag}"));
        }

        Add(text, "document_fault", document.Fault?.Reason ?? "none");
    }

    private static void Add<T>(StringBuilder text, string name, T value)
    {
        // A line end inside a value would end the line early.
        string shown = string.Create(CultureInfo.InvariantCulture, $"{value}").ReplaceLineEndings(" ");
        text.Append(name).Append(':').Append(shown).Append("\r\n");
    }

    private readonly record struct StoreSummary(
        int Keys, long ChargedBytes, long HeldBytes, ulong Index, ulong Digest, int Expiring);
}
