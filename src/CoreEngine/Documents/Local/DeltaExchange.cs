using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Model.Guarantees;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Clients;
using CoreEngine.Protocol.Crdt.Text;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Documents;

/// <summary>A replica's side of the exchange with a <see cref="LocalDocument"/>. It keeps nothing between calls.
/// </summary>
internal sealed class DeltaExchange(Document document, CancellationToken cancellationToken)
{
    /// <summary>Changes are committed together up to this size.</summary>
    private const int BatchBytes = 64 * 1024;

    private readonly byte[] _ledger = ClientLedger.PathUnder(document.Root);
    private DeltaOptions _options;
    private bool _isOrdered;
    private long _applied;

    /// <summary>The commits that applied some of the client's changes.</summary>
    private int _commits;

    /// <summary>Why a change was recorded without its effects, or without some of them.</summary>
    private Refusal _dropped;

    private DocumentState State => document.State;

    private ImportMode Mode => (_options.HasFlag(DeltaOptions.AcceptExpired) ? ImportMode.EvenIfExpired : default)
        | (_options.HasFlag(DeltaOptions.CountLocally) ? ImportMode.CountsLocally : default);

    private DeltaSubject Subject
    {
        get
        {
            DocumentIdentity identity = document.Identity;
            Span<byte> cluster = stackalloc byte[ClusterId.Bytes];
            identity.Cluster.Write(cluster);
            ulong instance = StateHash.Of(cluster, (identity.Generation << 32) ^ identity.Id) | 1;
            return new DeltaSubject(identity.Name, instance).In(document.Replication.History);
        }
    }

    internal ValueTask<Reading<byte[]>> ExportAsync(ReadOnlySpan<byte> version, DocumentRead read) =>
        ExportAsync(ClientVersion.Parse(version), read);

    private async ValueTask<Reading<byte[]>> ExportAsync(ClientVersion? since, DocumentRead read)
    {
        // A majority must confirm this replica's history before it replaces a client's.
        Refusal refusal = since is null ? new Refusal(RefusalCode.DeltaInvalid)
            : !since.BelongsTo(Subject) ? new Refusal(RefusalCode.DeltaForeign)
            : Subject.SharesHistory(since.Subject) ? default
            : (await document.Control.ReadAsync(Read.Linearizable, cancellationToken).ConfigureAwait(false)).Refusal;
        if (since is null || refusal.Code != RefusalCode.None)
        {
            return new Reading<byte[]>(null, default, Guarantee.Bottom, refusal);
        }

        VersionVector confirmed = new();
        Reading<ByteBuffer> written = await document.ReadLargeAsync(
            document.Root,
            (store, root, fits) =>
            {
                DeltaSubject subject = Subject;
                ulong succeeds = subject.Succeeds(since.Subject);
                ByteBuffer target = ClientDelta.Begin(subject, []);
                StateDelta.Write(target, State, root, since, State.MaxTimestamp, succeeds, fits, confirmed);
                return target;
            },
            read,
            cancellationToken).ConfigureAwait(false);
        if (written.IsGranted && !await HasCopiesAsync(confirmed).ConfigureAwait(false))
        {
            ulong timeoutMs = (ulong)(document.Replication.Loop.Shard.ProposalTimeoutNs / 1_000_000);
            return new Reading<byte[]>(null, default, Guarantee.Bottom, new(RefusalCode.NoQuorum, timeoutMs));
        }

        byte[]? delta = written.IsGranted ? DeltaEnvelope.End(written.Value!) : null;
        return new Reading<byte[]>(delta, written.Token, written.Guarantee, written.Refusal);
    }

    /// <summary>A client stops sending a change that a delta confirms, so that is an acknowledgement too.</summary>
    /// <remarks>It does not matter whose version was given: it may be empty or old, and clients pass deltas on.
    /// </remarks>
    private async ValueTask<bool> HasCopiesAsync(VersionVector confirmed)
    {
        int copies = document.Resolve(null);
        if (confirmed.Length == 0 || copies <= 1)
        {
            return true;
        }

        WaitResult held = await document.Replication.Waits
            .CopiesAsync(new(document.Number, confirmed), copies, CopyWait.Fresh, cancellationToken)
            .ConfigureAwait(false);
        return held.Refusal.Code == RefusalCode.None;
    }

    internal ValueTask<DocumentReceipt> ImportAsync(ReadOnlySpan<byte> bytes, int copies, DeltaOptions options)
    {
        _options = options;
        Refusal refusal = ClientDelta.Parse(bytes, atReplica: true, out ClientDelta? delta);
        return delta is null ? new(Refused(refusal))
            : !Subject.Matches(delta.Subject) ? new(Refused(new Refusal(RefusalCode.DeltaForeign)))
            : ImportAsync(delta, copies);
    }

    private static DocumentReceipt Refused(Refusal refusal) => new() { Outcome = Outcome.Refused, Refusal = refusal };

    private static bool IsDone(in DocumentReceipt receipt) =>
        receipt.Outcome is Outcome.Acknowledged or Outcome.Committed;

    private async ValueTask<DocumentReceipt> ImportAsync(ClientDelta delta, int copies)
    {
        if (await CatchUpAsync(delta, copies).ConfigureAwait(false) is { Code: not RefusalCode.None } behind)
        {
            return Refused(behind);
        }

        (Refusal refusal, List<ClientChange> changes) = await PrepareAsync(delta).ConfigureAwait(false);
        if (refusal.Code != RefusalCode.None)
        {
            return Refused(refusal);
        }

        // Compacting first means that whatever is concurrent with the compaction is concurrent with an edit too.
        Dictionary<ulong, (byte[] Path, long Deleted)> texts = TextsIn(changes);
        await CompactTextsAsync(texts.Values, changes.Count).ConfigureAwait(false);
        _isOrdered = changes.Exists(change => change.NeedsOrderIn(Mode) || _options.HasFlag(DeltaOptions.InOrder));
        DocumentReceipt last = default;
        for (int start = 0, count; start < changes.Count; start += count)
        {
            count = BatchLength(changes, start);
            last = await CommitAsync(changes.GetRange(start, count)).ConfigureAwait(false);
            if (!IsDone(last))
            {
                // Refused would promise that nothing took effect.
                return last with { Outcome = _applied > 0 ? Outcome.Unknown : last.Outcome, Result = _applied };
            }
        }

        foreach ((byte[] path, long deleted) in texts.Values)
        {
            document.CompactLater(path, deleted, last.Token);
        }

        // An empty change stands for the present state, which has the changes that were imported before.
        last = changes.Count > 0 ? last : await document.CommitAsync(new(), 1, cancellationToken).ConfigureAwait(false);
        bool hasCopies = last.Copies >= copies || (last.Outcome, copies) is (Outcome.Committed, CopyQuorum.Majority);
        if (IsDone(last) && !hasCopies)
        {
            last = await document.CopyAsync(last, copies, CopyWait.Late, cancellationToken).ConfigureAwait(false);
        }

        refusal = IsDone(last) ? _dropped : last.Refusal;
        return last with { Result = _applied, Sum = _applied, Refusal = refusal, IsSplit = _commits > 1 };
    }

    /// <summary>Another replica may have imported these changes. A second import would undo the removals made since.
    /// </summary>
    private async ValueTask<Refusal> CatchUpAsync(ClientDelta delta, int copies)
    {
        if (copies <= 1 || delta.Changes.Count == 0)
        {
            return default;
        }

        WaitResult result = await document.Replication.Waits.CatchUpAsync(cancellationToken).ConfigureAwait(false);
        bool needsMajority = copies > document.Replication.Members / 2 && !_options.HasFlag(DeltaOptions.CountLocally);
        return result.Refusal.Code == RefusalCode.NoQuorum && !needsMajority ? default : result.Refusal;
    }

    /// <summary>Waits for the events that the clients had seen, and finds the changes to apply.</summary>
    private async ValueTask<(Refusal Refusal, List<ClientChange> Changes)> PrepareAsync(ClientDelta delta)
    {
        // If the history changes after this, the read of the ledger is refused.
        ulong history = document.Replication.History;
        bool isShared = Subject.SharesHistory(delta.Subject);
        if (!isShared && !delta.Changes.TrueForAll(static change => change.IsPortable))
        {
            return (new Refusal(RefusalCode.AnotherHistory), []);
        }

        VersionVector seen = ClientChange.BasisOf(isShared ? delta.Changes : []);
        HashSet<ulong> writers = delta.Writers();
        Reading<VersionVector> basis = await document
            .ReadAsync(_ledger, (_, _) => ClientDelta.WithoutLostEvents(seen, State), default, cancellationToken)
            .ConfigureAwait(false);
        if (!basis.IsGranted)
        {
            return (basis.Refusal, []);
        }

        Reading<Func<ChangeId, ChangeStatus>> ledger = await document.ReadAsync(
            _ledger,
            (store, row) => ClientLedger.Extract(store, row, writers),
            DocumentRead.AtLeast(new DocumentToken(document.Number, basis.Value!) { History = history }),
            cancellationToken).ConfigureAwait(false);
        return ledger.IsGranted ? FindNew(delta, ledger.Value!) : (ledger.Refusal, []);
    }

    private (Refusal Refusal, List<ClientChange> Changes) FindNew(
        ClientDelta delta, Func<ChangeId, ChangeStatus> statusOf)
    {
        if (delta.FindNew(statusOf) is not { } changes)
        {
            return (new Refusal(RefusalCode.DeltaOutOfOrder), []);
        }

        bool hasExpired = !_options.HasFlag(DeltaOptions.AcceptExpired)
            && changes.Exists(change => statusOf(change.Id) == ChangeStatus.Expired);
        RefusalCode code = hasExpired ? RefusalCode.DeltaExpired
            : changes.TrueForAll(HasKnownTypes) ? RefusalCode.None
            : RefusalCode.OperationUnknown;
        return (new Refusal(code), changes);
    }

    private bool HasKnownTypes(ClientChange change)
    {
        var steps = new ByteReader(change.HasCustomSteps ? change.Steps : default);
        bool areKnown = true;
        while (Operation.TryRead(ref steps, out Operation step))
        {
            byte kind = (byte)ObjectPath.KindOf(step.Path);
            areKnown &= step.Code < OperationCode.Custom || document.Types.Any(type => type.Kind == kind);
        }

        return areKnown;
    }

    /// <summary>Clients never compact a text. A compaction that is refused changes nothing, and the next import tries
    /// again.</summary>
    private async Task CompactTextsAsync(IEnumerable<(byte[] Path, long Deleted)> texts, int writes)
    {
        foreach ((byte[] path, _) in texts)
        {
            Reading<bool> isDue = await document.ReadAsync(
                path,
                (store, row) => row >= 0 && TextCompaction.IsSampled(store.Objects[row], writes)
                    && TextCompaction.IsDue(State, row),
                default,
                cancellationToken).ConfigureAwait(false);
            if (isDue.IsGranted && isDue.Value)
            {
                _ = await new DocumentText(document, path).CompactCoreAsync(cancellationToken).ConfigureAwait(false);
            }
        }
    }

    /// <summary>The texts that changes write to, by the hash of the path, with the characters deleted.</summary>
    private Dictionary<ulong, (byte[] Path, long Deleted)> TextsIn(List<ClientChange> changes)
    {
        Dictionary<ulong, (byte[] Path, long Deleted)> texts = [];
        foreach (ClientChange change in changes)
        {
            var steps = new ByteReader(change.Steps);
            while (Operation.TryRead(ref steps, out Operation step))
            {
                if (ObjectPath.KindOf(step.Path) == ObjectKind.Text)
                {
                    ulong hash = StateHash.Of(step.Path);
                    (byte[]? path, long deleted) = texts.GetValueOrDefault(hash);
                    deleted += TextRule.DeletedBy(step.Value);
                    texts[hash] = (path ?? ObjectPath.Join(document.Root, step.Path), deleted);
                }
            }
        }

        return texts;
    }

    private static int BatchLength(List<ClientChange> changes, int start)
    {
        int end = start + 1;
        for (int bytes = changes[start].Bytes.Length; end < changes.Count; end++)
        {
            bytes += changes[end].Bytes.Length;
            if (bytes > BatchBytes)
            {
                break;
            }
        }

        return end - start;
    }

    /// <summary>Commits changes. One that cannot be applied would block every later change of its client, so the
    /// ledger records its refusal instead, from which the client learns to set it aside.</summary>
    private async Task<DocumentReceipt> CommitAsync(
        List<ClientChange> batch, bool mayOrder = true, RefusalCode refused = RefusalCode.None)
    {
        var change = new DocumentChange();
        foreach (ClientChange imported in batch)
        {
            _ = change.Write(OperationCode.Import, _ledger, [(byte)Mode, (byte)refused], imported.Bytes);
        }

        bool isOrdered = _isOrdered && mayOrder;
        DocumentReceipt receipt = isOrdered
            ? await document.CommitInOrderAsync(change, null, cancellationToken).ConfigureAwait(false)
            : await document.CommitAsync(change, 1, cancellationToken).ConfigureAwait(false);
        long sum = receipt.HasResult ? receipt.Sum : 0;
        _applied += sum % ClientChangeRule.Partial;
        _commits += IsDone(receipt) ? 1 : 0;
        _dropped = sum >= ClientChangeRule.Partial ? new Refusal(RefusalCode.RefusedByType) : _dropped;
        if (receipt.Refusal.Code is not (RefusalCode.RefusedByType or RefusalCode.CounterOutOfRange
            or RefusalCode.ChangeTooLarge or RefusalCode.OperationMalformed) || batch is [{ Steps.IsEmpty: true }])
        {
            return receipt;
        }

        if (batch.Count > 1)
        {
            receipt = await CommitAsync(batch[..(batch.Count / 2)]).ConfigureAwait(false);
            return IsDone(receipt) ? await CommitAsync(batch[(batch.Count / 2)..]).ConfigureAwait(false) : receipt;
        }

        if (isOrdered && receipt.Refusal.Code == RefusalCode.ChangeTooLarge && !batch[0].NeedsOrderIn(Mode))
        {
            // Its client checked it against the larger limit of an unordered change.
            return _options.HasFlag(DeltaOptions.InOrder)
                ? receipt
                : await CommitAsync(batch, mayOrder: false).ConfigureAwait(false);
        }

        _dropped = receipt.Refusal;
        return await CommitAsync([batch[0].WithoutSteps()], mayOrder, _dropped.Code).ConfigureAwait(false);
    }
}
