using System;
using System.Buffers.Binary;
using System.Collections.Generic;
using System.Linq;
using System.Text;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Context;
using CoreEngine.Lifecycle;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Documents;

/// <summary>Keeps one numbered document open for each replica that asks, so that it replicates. Thread-safe.</summary>
/// <remarks>A request is the document's ID, as a u32. The reply is a u64 that grows while data arrives, or empty for a
/// refusal. Releases up to 0.5.0 have no such service, which counts as a refusal.</remarks>
internal sealed class DocumentLoans(IEngineHost host, DocumentOpenings documents)
{
    /// <summary>The reply if the application has the document open, so that this replica's readiness covers it.
    /// </summary>
    internal const ulong InUse = ulong.MaxValue;

    private const string Service = "coreengine.copies";
    private const int TimeoutMs = 2000;

    /// <summary>A loan ends this long after its last request. A document in use is not loaded for each probe.</summary>
    private const long LoanMs = 30_000;

    /// <summary>This counts the ended loans too whose documents have not closed yet.</summary>
    private const int OpenMax = 16;

    private readonly Lock _gate = new();
    private readonly Dictionary<uint, (uint Id, long UntilMs)> _byReplica = [];
    private readonly List<uint> _open = [];

    private bool HasSpace => host.Options.Budget?.Problem is null && _open.Count < OpenMax;

    internal static DocumentLoans Serve(IEngineHost host, DocumentOpenings documents)
    {
        var loans = new DocumentLoans(host, documents);
        _ = host.Shards[0].Rpc!.Handlers.Register(Service, loans.ReplyAsync);
        host.Loop.Shard.Housekeeping!.Add(loans.CloseEnded);
        return loans;
    }

    /// <summary>Begins or renews this replica's loan at a peer.</summary>
    /// <returns>The peer's progress, or null if it refuses or does not answer.</returns>
    internal async Task<ulong?> RequestAsync(uint peer, uint id)
    {
        byte[] body = new byte[sizeof(uint)];
        BinaryPrimitives.WriteUInt32LittleEndian(body, id);
        byte[] request = CallBody.Request(TimeoutMs, Encoding.UTF8.GetBytes(Service), body);
        CallResult result = await host.Shards[0].Rpc!.CallAsync(peer, request, TimeoutMs, default)
            .ConfigureAwait(false);
        return BinaryPrimitives.TryReadUInt64LittleEndian(result.Reply.Span, out ulong progress) ? progress : null;
    }

    /// <summary>Begins or renews a replica's loan here, in place of its previous one.</summary>
    /// <returns>Null if the document cannot be opened.</returns>
    internal async Task<DocumentOpening?> LendAsync(uint replica, uint id, CancellationToken cancellationToken)
    {
        _ = await documents.ControlAsync(cancellationToken).ConfigureAwait(false);
        if (!documents.IsStored(id) && documents.Find(id) is null && documents.NameOf(id) is not null)
        {
            host.Loop.Service<DocumentTurns>().Spares.Add(id);
        }

        lock (_gate)
        {
            _byReplica[replica] = (id, HeapBudget.NowMs + LoanMs);
            CloseEnded();
            if (HasSpace && documents.TryBorrow(id))
            {
                _open.Add(id);
            }
        }

        DocumentOpening? opening = documents.Find(id);
        return opening is { Started.IsFaulted: true } or { Replication.Log.Fault: not null } ? null : opening;
    }

    internal void End(uint replica)
    {
        lock (_gate)
        {
            _ = _byReplica.Remove(replica);
            CloseEnded();
        }
    }

    private async ValueTask<ReadOnlyMemory<byte>> ReplyAsync(
        uint caller, ReadOnlyMemory<byte> request, CancellationToken cancellationToken)
    {
        // A HotStuff cluster has no control group, and a peer must not make it open one.
        if (!BinaryPrimitives.TryReadUInt32LittleEndian(request.Span, out uint id)
            || !documents.IsStored(ControlGroup.Id) || host.Standing.Current.Kind != StandingKind.Member
            || (host.Loop.Shard.IsLogFull && documents.Find(id) is not { IsBorrowed: false })
            || await LendAsync(caller, id, cancellationToken).ConfigureAwait(false) is not { } opening)
        {
            return default;
        }

        if (opening.IsBorrowed)
        {
            // Now, because a crash would not record it.
            host.Loop.Service<DocumentTurns>().Holders.Add(caller);
        }

        byte[] reply = new byte[sizeof(ulong)];
        bool isInUse = opening is { IsBorrowed: false, Started.IsCompletedSuccessfully: true };
        BinaryPrimitives.WriteUInt64LittleEndian(reply, isInUse ? InUse : opening.Progress);
        return reply;
    }

    private void CloseEnded()
    {
        lock (_gate)
        {
            if (_open.Count > 0)
            {
                _ = _open.RemoveAll(id => documents.Find(id) is not { IsBorrowed: true });
                _ = documents.ReturnAsync(
                    _open.Except(from it in _byReplica.Values where HeapBudget.NowMs < it.UntilMs select it.Id));
            }
        }
    }
}
