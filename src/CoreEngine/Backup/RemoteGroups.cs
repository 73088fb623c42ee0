using System;
using System.Collections.Generic;
using System.Linq;
using System.Text;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Documents;
using CoreEngine.Lifecycle;
using CoreEngine.Protocol.Checkpoints;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Backup;

/// <summary>Asks the peers for the groups, documents and owners that a backup of this replica would lack.</summary>
/// <remarks>A request lists the caller's IDs, and the reply some names that are not among them. The control group's ID
/// is always listed, or a peer of 0.6.0 omits documents. A peer that is down does not prevent the backup.</remarks>
internal static class RemoteGroups
{
    private const string Service = "coreengine.backup";
    private const int TimeoutMs = 2000;
    private const int NamesMax = 1024;

    /// <summary>Precedes the name of a numbered document, which a peer of 0.6.0 cannot open for a backup.</summary>
    private const char Optional = '\u0001';

    internal static void Serve(IEngineHost host, DocumentOpenings documents) => _ = host.Shards[0].Rpc!.Handlers
        .Register(Service, (_, request, token) => ReplyAsync(host, documents, request, token));

    /// <param name="saved">The open groups, and all documents, that the backup holds.</param>
    /// <returns>A warning for each numbered document that a stale backup lacks, whole or in part.</returns>
    /// <exception cref="BackupException">It would lack anything else.</exception>
    internal static async Task<IEnumerable<string>> CheckAsync(
        IEngineHost host, uint[] saved, UnopenedPlan plan, IGroupOwner[] owners, CancellationToken cancellationToken)
    {
        uint[] peers = Array.FindAll(host.ConfiguredReplicas(), peer => peer != host.Options.Replica);
        CallResult[] results = await Task.WhenAll(peers.Select(
            peer => CallAsync(host, peer, saved.Concat(plan.ListedBy(peer) ?? []), cancellationToken)))
            .ConfigureAwait(false);
        (uint Peer, string Name)[] lacked =
        [
            .. from call in peers.Zip(results)
               where call.Second.Status == CallStatus.Replied
               from name in Encoding.UTF8.GetString(call.Second.Reply.Span).Split('\0')
               where name is not "" && !owners.Any(owner => owner.Name == name)
               where name[0] != Optional || plan.ListedBy(call.First) is null
               select (call.First, name),
        ];
        return Array.Find(lacked, it => it.Name[0] != Optional || !plan.IsStale) is (not 0 and var holder, var missing)
            ? throw new BackupException(
                $"'{missing.TrimStart(Optional)}' is stored on replica {holder} but is not open on this one, so the "
                + "backup would be incomplete. Back up a replica that has everything open, or pass the names to back "
                + "up.")
            : lacked.DistinctBy(static it => it.Name).Select(static it => LackWarning(it.Name[1..], it.Peer));
    }

    internal static string LackWarning(string document, uint holder) =>
        $"The backup lacks all or part of '{document}', which replica {holder} stores.";

    private static Task<CallResult> CallAsync(
        IEngineHost host, uint peer, IEnumerable<uint> known, CancellationToken cancellationToken)
    {
        var ids = new ByteBuffer();
        foreach (uint id in known.Append(ControlGroup.Id))
        {
            ids.Varint(id);
        }

        return ids.Length > PeerCalls.MaxMessageBytes
            ? Task.FromResult(default(CallResult))
            : host.Shards[0].Rpc!.CallAsync(
                peer,
                CallBody.Request(TimeoutMs, Encoding.UTF8.GetBytes(Service), ids.Written),
                TimeoutMs,
                cancellationToken);
    }

    private static async ValueTask<ReadOnlyMemory<byte>> ReplyAsync(
        IEngineHost host, DocumentOpenings documents, ReadOnlyMemory<byte> request, CancellationToken cancellationToken)
    {
        HashSet<uint> known = IdsIn(request.Span);

        // A group that still waits for its initial members, as in a rolling upgrade that adds it, has no data.
        List<(uint Id, string Name)> stored =
        [
            .. host.Shards.ToArray().SelectMany(static shard => shard.Groups)
                .Where(static it => it.Runtime.Configuration.Epoch != 0)
                .Select(it => (it.Number, host.Owners.Of(it.Name)?.Name ?? it.Name)),
        ];
        UnopenedGroup[] closed = await host.ListClosedAsync(cancellationToken).ConfigureAwait(false);

        // The caller may have such a document open, but cannot have fetched its last changes.
        DocumentMarkers onlyCopies = host.Loop.Service<DocumentTurns>().OnlyCopies;
        known.ExceptWith(closed.Select(static it => it.Id).Where(onlyCopies.Contains));
        stored.AddRange(
            closed.Select(it => (it.Id, documents.NameOf(it.Id) is null ? it.Label : Optional + it.Name)));
        stored.AddRange(documents.All.Where(static it => it.OwnsLog).Select(static it => it.Identity).Select(
            static it => (it.Id, DocumentPartitions.IsPartition(it.Id, it.Name) ? it.Name : Optional + it.Name)));

        IEnumerable<string> names = stored.ExceptBy(known, static it => it.Id).Select(static it => it.Name).Distinct();
        return Encoding.UTF8.GetBytes(string.Join('\0', names.OrderBy(static it => it[0] == Optional).Take(NamesMax)));
    }

    private static HashSet<uint> IdsIn(ReadOnlySpan<byte> request)
    {
        HashSet<uint> ids = [];
        for (var reader = new FieldReader(request); reader.IsValid && !reader.IsComplete;)
        {
            _ = ids.Add((uint)reader.Number(uint.MaxValue));
        }

        return ids;
    }
}
