using System;
using System.Buffers.Binary;
using System.Collections.Generic;
using System.Linq;
using System.Text;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Lifecycle;
using CoreEngine.Members.Standings;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Documents;

/// <summary>What a replica has of a numbered document. A higher value makes a better keeper of a spare copy.</summary>
internal enum LoanState : byte
{
    Refused,

    /// <summary>It is open, but the disk is full. That keeper is unready once it lacks a change.</summary>
    Full,
    Absent,
    Stored,
    Replicating,

    /// <summary>The application has it open.</summary>
    InUse,
}

/// <summary>The peer that has a document open, or is to open it. The default means that none can.</summary>
/// <param name="Progress">Changes while data arrives there.</param>
internal readonly record struct Keeper(uint Replica, LoanState State, byte Progress, long SinceNs)
{
    internal bool IsAwaited => State is LoanState.Absent or LoanState.Stored;

    /// <summary>The peer, or 0 if its application has the document open, and so may close it.</summary>
    internal uint Lender => State == LoanState.InUse ? 0 : Replica;
}

/// <summary>Keeps numbered documents open for the replicas that ask, so that they replicate. Thread-safe.</summary>
/// <remarks>A request replaces the caller's previous one. For each document it has a u32 ID, and a byte that is 1 to
/// keep it open. The reply has a <see cref="LoanState"/> and a byte of progress for each.</remarks>
internal sealed class DocumentLoans(IEngineHost host, DocumentOpenings documents)
{
    internal const int DocumentsMax = 8192;

    private const string Service = "coreengine.copies";
    private const int EntryBytes = sizeof(uint) + 1;
    private const int TimeoutMs = 2000;

    /// <summary>The memory budget sees a document only once it is loaded.</summary>
    private const int LoadingMax = 4;

    /// <summary>How long a loan outlasts its link, and how long a document that was given up is refused.</summary>
    private const long LingerNs = 30_000_000_000;

    private readonly Lock _gate = new();
    private readonly Dictionary<uint, (ILookup<bool, uint> Ids, long AtNs)> _byReplica = [];
    private readonly Dictionary<uint, long> _refusedUntilNs = [];

    /// <summary>Includes the ended loans whose documents are still opening.</summary>
    private readonly HashSet<uint> _lent = [];

    private long Now => host.Loop.Shard.FreshNow();

    internal static DocumentLoans Serve(IEngineHost host, DocumentOpenings documents)
    {
        var loans = new DocumentLoans(host, documents);
        _ = host.Shards[0].Rpc!.Handlers.Register(Service, loans.ReplyAsync);
        host.Loop.Shard.Housekeeping!.Add(loans.Reconcile);
        return loans;
    }

    /// <summary>Replaces this replica's loans at a peer, or at itself. No answer counts as a refusal.</summary>
    internal async Task<Keeper[]> RequestAsync(uint replica, uint[] ids, Predicate<uint> keeps)
    {
        byte[] body = new byte[ids.Length * EntryBytes];
        for (int i = 0; i < ids.Length; i++)
        {
            BinaryPrimitives.WriteUInt32LittleEndian(body.AsSpan(i * EntryBytes), ids[i]);
            body[(i * EntryBytes) + sizeof(uint)] = keeps(ids[i]) ? (byte)1 : (byte)0;
        }

        byte[] request = CallBody.Request(TimeoutMs, Encoding.UTF8.GetBytes(Service), body);
        ReadOnlyMemory<byte> reply = replica == host.Options.Replica
            ? await ReplyAsync(replica, body, default).ConfigureAwait(false)
            : await host.Shards[0].Rpc!.CallAsync(replica, request, TimeoutMs, default).ConfigureAwait(false)
                is { Status: CallStatus.Replied } answer ? answer.Reply : default;
        return reply.Length == 2 * ids.Length
            ? [.. reply.ToArray().Chunk(2).Select(it => new Keeper(replica, (LoanState)it[0], it[1], Now))]
            : new Keeper[ids.Length];
    }

    private async ValueTask<ReadOnlyMemory<byte>> ReplyAsync(
        uint caller, ReadOnlyMemory<byte> request, CancellationToken cancellationToken)
    {
        // A HotStuff cluster has no control group, and a peer must not make it open one.
        if (request.Length % EntryBytes != 0 || request.Length > DocumentsMax * EntryBytes
            || !documents.IsStored(ControlGroup.Id) || host.Standing.Current.Kind != StandingKind.Member)
        {
            return default;
        }

        byte[][] entries = [.. request.ToArray().Chunk(EntryBytes)];
        ILookup<bool, uint> ids = entries.ToLookup(static it => it[^1] == 1, IdOf);
        if (ids.Contains(true))
        {
            _ = await documents.ControlAsync(cancellationToken).ConfigureAwait(false);
            Array.ForEach([.. ids[true]], documents.MarkIfSpare);
            if (caller != host.Options.Replica)
            {
                // Now, because a crash would not record it.
                host.Loop.Service<DocumentTurns>().Holders.Add(caller);
            }
        }

        uint[] dropped;
        byte[] reply;
        lock (_gate)
        {
            dropped = [.. _byReplica.GetValueOrDefault(caller).Ids?[false].Except(entries.Select(IdOf)) ?? []];
            _byReplica[caller] = (ids, Now);
            _lent.UnionWith(ids[true]);
            Reconcile();
            reply = [.. entries.Select(IdOf).SelectMany(Describe)];
        }

        if (dropped.Intersect(documents.Claimed).Any())
        {
            // The caller may have been the only other replica to have it open.
            documents.Spares?.Schedule();
        }

        return reply;

        static uint IdOf(byte[] entry) => BinaryPrimitives.ReadUInt32LittleEndian(entry);
    }

    private byte[] Describe(uint id) => [(byte)StateOf(id), byte.CreateTruncating(documents.Find(id)?.Progress ?? 0)];

    private LoanState StateOf(uint id) => documents.Find(id) switch
    {
        { } it when HasFailed(it) => LoanState.Refused,
        { Replication.Log.IsClosing: false, Closing: null } when host.Loop.Shard.IsLogFull => LoanState.Full,
        { Replication.Log.IsClosing: false, Closing: null } it =>
            it.IsBorrowed ? LoanState.Replicating : LoanState.InUse,
        _ when host.Options.Budget?.Problem is not null || host.Loop.Shard.IsLogFull
            || Now < _refusedUntilNs.GetValueOrDefault(id, long.MinValue) => LoanState.Refused,
        _ => documents.IsStored(id) ? LoanState.Stored : LoanState.Absent,
    };

    private static bool HasFailed(DocumentOpening opening) =>
        opening is { Started.IsFaulted: true } or { Replication.Log.Fault.IsOrderly: false };

    private void Reconcile()
    {
        lock (_gate)
        {
            if (_lent.Count == 0)
            {
                return;
            }

            HashSet<uint> kept =
                [.. _byReplica.Where(it => Lasts(it.Key, it.Value.AtNs)).SelectMany(static it => it.Value.Ids[true])];
            _ = _lent.RemoveWhere(id => !kept.Contains(id) && documents.Find(id) is not { IsBorrowed: true });
            int loading = _lent.Count(id => documents.Find(id) is { IsBorrowed: true, IsRecovering: true });
            foreach (uint id in _lent.Order())
            {
                if (documents.Find(id) is { IsBorrowed: true } opening)
                {
                    KeepOrClose(opening, kept.Contains(id));
                }
                else if (loading < LoadingMax && StateOf(id) != LoanState.Refused && documents.TryBorrow(id))
                {
                    loading++;
                }
            }
        }
    }

    /// <summary>A replica repeats its request when a link returns, unless it has restarted and needs nothing.</summary>
    private bool Lasts(uint replica, long askedNs)
    {
        (bool isUp, long sinceNs) = host.Loop.PeerMonitor!.ReachOf(replica);
        return replica == host.Options.Replica || (isUp && sinceNs <= askedNs) || Now - sinceNs < LingerNs;
    }

    private void KeepOrClose(DocumentOpening opening, bool isWanted)
    {
        // The application's own data comes first when memory is short.
        bool givesUp = host.Options.Budget?.Problem is not null || HasFailed(opening);
        if (givesUp)
        {
            _refusedUntilNs[opening.Identity.Id] = Now + LingerNs;
        }

        opening.IsKept = isWanted && !givesUp;
        if (opening is { IsKept: false, Started.IsCompleted: true })
        {
            _ = documents.ReturnAsync(opening);

            // Healing may borrow it next.
            _ = !isWanted && _lent.Remove(opening.Identity.Id);
        }
    }
}
