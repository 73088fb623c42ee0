using System;
using System.Collections.Generic;
using System.Linq;
using System.Text;
using System.Text.Json;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Documents;
using CoreEngine.IO;
using CoreEngine.Lifecycle;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Backup;

/// <summary>Gives the backups of all replicas what this one stores, but its application does not have open.</summary>
/// <remarks>Thread-safe. Releases up to 0.6.0 have no such service.</remarks>
internal sealed class StoredItems(IEngineHost host, DocumentOpenings documents)
{
    private const string Service = "coreengine.stored";
    private const int BriefTimeoutMs = 2000;

    /// <summary>Loading a large document can take this long.</summary>
    private const int LongTimeoutMs = 10 * 60 * 1000;

    private readonly DocumentHolds _holds = new(host, documents);

    internal IEngineHost Host => host;

    internal DocumentOpenings Documents => documents;

    internal static StoredItems Serve(IEngineHost host, DocumentOpenings documents)
    {
        var items = new StoredItems(host, documents);
        _ = host.Shards[0].Rpc!.Handlers.Register(Service, items.ReplyAsync);
        return items;
    }

    /// <summary>Sends a request to a peer, or runs it here.</summary>
    /// <exception cref="BackupException">It was run here, and has failed.</exception>
    internal async Task<CallResult> CallAsync(uint replica, StoredRequest request, CancellationToken token)
    {
        if (replica == host.Options.Replica)
        {
            return new() { Status = CallStatus.Replied, Reply = await RunAsync(request, token).ConfigureAwait(false) };
        }

        int timeoutMs = request.Action is StoredAction.List or StoredAction.Release ? BriefTimeoutMs : LongTimeoutMs;
        byte[] body = JsonSerializer.SerializeToUtf8Bytes(request, StoredJson.Default.StoredRequest);
        byte[] call = CallBody.Request(timeoutMs, Encoding.UTF8.GetBytes(Service), body);
        return await host.Shards[0].Rpc!.CallAsync(replica, call, timeoutMs, token).ConfigureAwait(false);
    }

    /// <summary>The lists of those of these replicas that answer.</summary>
    internal async Task<SortedDictionary<uint, StoredList>> ListAsync(uint[] replicas, CancellationToken token)
    {
        CallResult[] results = await Task.WhenAll(replicas.Select(id => CallAsync(id, new(StoredAction.List), token)))
            .ConfigureAwait(false);
        SortedDictionary<uint, StoredList> lists = [];
        foreach ((uint replica, CallResult result) in replicas.Zip(results))
        {
            if (result.Status is CallStatus.HandlerFailed or CallStatus.Overloaded)
            {
                throw new BackupException(
                    $"Cannot take a backup, because replica {replica} cannot list what it stores: {result.Error}");
            }

            if (result is { Status: CallStatus.Replied, Reply.IsEmpty: false })
            {
                lists[replica] = JsonSerializer.Deserialize(result.Reply.Span, StoredJson.Default.StoredList)!;
            }
        }

        return lists;
    }

    /// <summary>Whether the control group has formed or was restored. Otherwise there are no documents.</summary>
    internal Task<bool> HasControlAsync(CancellationToken token) => EngineBackup.OnShardAsync(
        host.Loop,
        () => host.Loop.Find(ControlGroup.Id) is { } open
            ? open.Configuration.Epoch != 0 || host.Loop.Shard.Snapshots.Newest(ControlGroup.Id) is not null
            : host.Loop.Service<GroupCatalog>().Unopened.Contains(ControlGroup.Id)).WaitAsync(token);

    private async ValueTask<ReadOnlyMemory<byte>> ReplyAsync(
        uint caller, ReadOnlyMemory<byte> body, CancellationToken token)
    {
        // A HotStuff peer is not trusted, and a directory outside the cluster does not have the cluster's data.
        bool isByzantine = host.ReplicatedGroups().Any(static it => !it.Options.Protocol.TrustsPeers);
        if (isByzantine || !host.Standing.Current.MayServe)
        {
            return default;
        }

        StoredRequest request = JsonSerializer.Deserialize(body.Span, StoredJson.Default.StoredRequest)!;
        try
        {
            return await RunAsync(request, token).ConfigureAwait(false);
        }
        finally
        {
            if (request.Action == StoredAction.Hold)
            {
                _ = ExpireAsync(request);
            }
        }
    }

    /// <summary>The caller may stop before it releases the document.</summary>
    private async Task ExpireAsync(StoredRequest hold)
    {
        await Ambient.Delay(LongTimeoutMs).ConfigureAwait(false);
        await _holds.ReleaseAsync(hold.Document, hold.Position).ConfigureAwait(false);
    }

    private async Task<ReadOnlyMemory<byte>> RunAsync(StoredRequest request, CancellationToken token)
    {
        switch (request)
        {
            case { Action: StoredAction.List }:
                StoredList list = await ListHereAsync(token).ConfigureAwait(false);
                return JsonSerializer.SerializeToUtf8Bytes(list, StoredJson.Default.StoredList);
            case { Action: StoredAction.ReadSnapshot, Group: { } copy }:
                return await ReaderOf(copy).ReadSnapshotAsync((long)request.Position, token).ConfigureAwait(false);
            case { Action: StoredAction.ReadLog, Group: { } copy }:
                return await ReaderOf(copy).ReadLogAsync(request.Position, token).ConfigureAwait(false);
            case { Action: StoredAction.Hold }:
                await _holds.HoldAsync(request.Document, request.Position, token).ConfigureAwait(false);
                return default;
            case { Action: StoredAction.Release }:
                await _holds.ReleaseAsync(request.Document, request.Position).ConfigureAwait(false);
                return default;
            default:
                throw new BackupException($"This release does not know the request {request.Action}.");
        }
    }

    private UnopenedReader ReaderOf(UnopenedCopy copy) => new(host.Shards[copy.Shard], copy);

    private async Task<StoredList> ListHereAsync(CancellationToken token)
    {
        if (await HasControlAsync(token).ConfigureAwait(false))
        {
            // It tells documents from groups, and the caller needs its quorum.
            _ = await documents.ControlAsync(token).ConfigureAwait(false);
        }

        List<UnopenedCopy> copies = [];
        foreach (IEngineShard shard in host.Shards.ToArray())
        {
            copies.AddRange(await EngineBackup
                .OnShardAsync(shard.Loop, () => shard.Loop.Service<GroupCatalog>().ListCopies(shard.Number))
                .WaitAsync(token).ConfigureAwait(false));
        }

        DocumentOpening[] numbered = [.. documents.All.Where(it => it.OwnsLog && IsDocument(it.Identity.Id))];
        uint[] open = [.. numbered.Where(DocumentHolds.IsReady).Select(static it => it.Identity.Id)];
        uint[] closed =
        [
            .. copies.Select(static it => it.Id).Where(IsDocument)
                .Union(numbered.Select(static it => it.Identity.Id)).Except(open),
        ];
        DocumentMarkers onlyCopies = host.Loop.Service<DocumentTurns>().OnlyCopies;
        return new([.. copies.Where(IsGroup)], open, closed, Array.FindAll(closed, onlyCopies.Contains));

        bool IsDocument(uint id) => documents.NameOf(id) is not null;

        bool IsGroup(UnopenedCopy it) => it.Id != ControlGroup.Id && !IsDocument(it.Id)
            && !DocumentPartitions.IsPartition(it.Id, it.Name) && host.Owners.Of(it.Name) is null;
    }
}
