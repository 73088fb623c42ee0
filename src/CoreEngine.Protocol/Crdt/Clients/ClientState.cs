using System;
using System.Collections.Generic;
using System.Text;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt.Control;
using CoreEngine.Protocol.Time;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt.Clients;

/// <summary>A client's document: a copy of the replicas' entries, plus its unconfirmed changes.</summary>
/// <remarks>A client is not an actor, so it costs the cluster no ID and never delays a cut. Not thread-safe.</remarks>
internal sealed class ClientState
{
    /// <summary>Unconfirmed changes take at most this much, so that a replica accepts them in one delta.</summary>
    internal const int PendingBytesMax = 24 * 1024 * 1024;

    private readonly Mutation _mutation;
    private readonly StepRecorder _recorder;
    private readonly PendingChanges _pending;
    private readonly ByteBuffer _steps = new(256);

    /// <summary>The pending changes that no other one follows.</summary>
    private readonly HashSet<ChangeId> _heads = [];

    /// <summary>Each writer's last pending timestamp.</summary>
    private readonly Dictionary<ulong, ulong> _writers = [];

    /// <summary>Covers the entries received. Unlike the vector, it leaves out later events of other named documents,
    /// which a replica need not have to import this client's changes.</summary>
    private readonly VersionVector _basis = new();
    private List<HashedRange> _ranges = [];

    /// <summary>How many more changed entries the ranges take before they are divided evenly again.</summary>
    private int _rangeUpdatesLeft;
    private UInt128 _confirmedDigest;
    private ulong _writer;
    private ulong _confirmedTimestamp;
    private ulong _clock;

    /// <param name="writer">Random and not 0.</param>
    internal ClientState(string name, ulong writer)
    {
        Subject = new DeltaSubject(name, 0);
        _writer = writer;
        _mutation = new Mutation(State) { IsTentative = true };
        _recorder = new StepRecorder(State, _mutation);
        _pending = new PendingChanges(State, _mutation);
    }

    /// <summary>The entries include the pending changes; the vector does not.</summary>
    internal DocumentState State { get; } = new();

    internal DeltaSubject Subject { get; private set; }

    internal int PendingCount => _pending.Count;

    /// <summary>Changes that were pending here until a replica refused them, oldest first.</summary>
    internal List<(RefusalCode Code, ClientChange Change)> Refused { get; } = [];

    /// <summary>The confirmed entries before each change of history that lost some, as saved documents, oldest first.
    /// </summary>
    internal List<byte[]> Replaced { get; } = [];

    /// <summary>If the last import changed the history, the pending changes that may now have another effect.</summary>
    internal int? AffectedChanges { get; private set; }

    internal ClientVersion Version =>
        new() { Subject = Subject, Vector = State.Vector, Ranges = _ranges, Pending = _writers };

    /// <summary>Applies operations atomically, as a new pending change, or as several for a large removal.</summary>
    /// <param name="results">Receives a zig-zag varint for each operation.</param>
    internal OperationRefusal Commit(ReadOnlySpan<byte> operations, long wallNs, ByteBuffer results)
    {
        var id = new ChangeId(_writer, new HybridClock(_clock).Next(wallNs));
        _steps.Clear();
        _mutation.Begin(0, _pending.NextSequence, id.Timestamp);

        // Above every actor ID, and different for clients that write at the same time.
        _mutation.WriterTag = unchecked((uint)_writer) | 0x8000_0000;
        OperationRefusal refusal = _recorder.Record(operations, id, _steps, results);
        State.Store.RollBack();
        if (refusal != OperationRefusal.None || _steps.Length == 0)
        {
            return refusal;
        }

        ReadOnlySpan<byte> bytes = ClientChange.Encode(id, _heads, _basis, _steps.Written);
        var change = ClientChange.Parse(bytes);
        if (change is null && bytes.Length <= ClientChange.BytesMax)
        {
            return OperationRefusal.Malformed;
        }

        if (change is null || !FitsAtAReplica(change))
        {
            return PushSteps(id, _heads, _basis, _recorder.Breaks);
        }

        if (!HasRoomFor([change]))
        {
            return OperationRefusal.PendingFull;
        }

        Push(change);
        return OperationRefusal.None;
    }

    /// <summary>Makes a refused change pending again, unless another client's retry of it has arrived.</summary>
    /// <remarks>Every client derives the same ID, so the ledger admits one retry. That ID has the refused change's
    /// timestamp. If the ledger has forgotten that time, the retry is a new change of this client.</remarks>
    internal OperationRefusal Retry(int index, bool skipsOrdered, long wallNs)
    {
        (RefusalCode code, ClientChange whole) = Refused[index];
        (ClientChange change, ClientChange? moves) = DependentMoves.Split(whole);
        if (StatusIn(State.Store, RetryIdOf(change.Id, isWhole: !skipsOrdered || !change.NeedsOrder))
            == ChangeStatus.Expired)
        {
            // Its new ID would sort after the moves.
            (change, moves) = (whole, null);
        }

        Refused.RemoveAt(index);
        OperationRefusal refusal = PushRetry(change, skipsOrdered, wallNs);
        if (refusal == OperationRefusal.None && moves is not null)
        {
            (whole, refusal) = (moves, PushRetry(moves, skipsOrdered: false, wallNs));
        }

        Refused.InsertRange(index, refusal == OperationRefusal.None ? [] : [(code, whole)]);
        return refusal;
    }

    /// <summary>A delta with all that another client lacks.</summary>
    internal byte[] Export(ClientVersion since, bool isSaved = false)
    {
        // Changes are sorted by time, so the search ends at the last one that it has of each writer.
        (var changes, ulong oldest) = (new List<ClientChange>(), ulong.MaxValue);
        foreach ((ulong writer, ulong timestamp) in _writers)
        {
            ulong known = since.Pending.GetValueOrDefault(writer);
            oldest = known < timestamp ? ulong.Min(oldest, known) : oldest;
        }

        for (int i = _pending.Count - 1; i >= 0 && _pending[i].Id.Timestamp > oldest; i--)
        {
            if (_pending[i].Id.Timestamp > since.Pending.GetValueOrDefault(_pending[i].Id.Writer))
            {
                changes.Add(_pending[i]);
            }
        }

        changes.Reverse();
        ByteBuffer target = ClientDelta.Begin(Subject, changes);
        List<ClientChange> undone = since.Vector.Includes(State.Vector) ? [] : _pending.PopAfter(default);
        StateDelta.Write(target, State, 0, since, _confirmedTimestamp);
        for (int i = undone.Count - 1; i >= 0; i--)
        {
            _ = _pending.Push(undone[i]);
        }

        foreach ((RefusalCode code, ClientChange change) in isSaved ? Refused : [])
        {
            target.Byte((byte)code);
            target.Bytes(change.Bytes);
        }

        foreach (byte[] replaced in isSaved ? Replaced : [])
        {
            target.Byte((byte)RefusalCode.None);
            target.Bytes(replaced);
        }

        return DeltaEnvelope.End(target);
    }

    /// <summary>Applies all of a delta, or refuses it and changes nothing.</summary>
    /// <param name="isNew">Whether anything in it was unknown.</param>
    internal Refusal Import(ClientDelta delta, out bool isNew)
    {
        (isNew, AffectedChanges) = (false, null);
        StateDelta confirmed = delta.State!;
        if (!Subject.Matches(delta.Subject))
        {
            return new Refusal(RefusalCode.DeltaForeign);
        }

        if (!Subject.SharesHistory(delta.Subject))
        {
            isNew = confirmed.Succeeds == delta.Subject.Succeeds(Subject) && delta.Changes.Count == 0;
            AffectedChanges = isNew ? ChangeHistory(delta.Subject, confirmed) : null;
            return isNew ? default : new Refusal(RefusalCode.AnotherHistory);
        }

        if (!State.Vector.Includes(confirmed.From) || delta.FindNew(id => StatusOf(id, confirmed)) is not { } changes)
        {
            return new Refusal(RefusalCode.DeltaOutOfOrder);
        }

        if (!HasRoomFor(changes))
        {
            return new Refusal(RefusalCode.TooManyPendingChanges);
        }

        Subject = Subject.Instance == 0 ? delta.Subject : Subject;
        (bool hasChanges, UInt128 before) = (confirmed.HasChangesFor(State.Vector), _confirmedDigest);
        isNew = changes.Count > 0;
        if (hasChanges || isNew)
        {
            Rebase(hasChanges ? confirmed : null, changes);
            isNew |= _confirmedDigest != before;
        }

        return default;
    }

    /// <summary>Undoes and forgets all pending changes.</summary>
    /// <param name="writer">A new ID, because the old one's next change would hide the discarded ones.</param>
    internal void Discard(ulong writer)
    {
        _ = _pending.PopAfter(default);
        _heads.Clear();
        _writers.Clear();
        _writer = writer;
    }

    private static ChangeStatus StatusIn(DotStore store, ChangeId id) =>
        ClientLedger.StatusOf(store, ClientLedger.Find(store, 0), id);

    private OperationRefusal PushRetry(ClientChange change, bool skipsOrdered, long wallNs)
    {
        _steps.Clear();
        for (var steps = new ByteReader(change.Steps); Operation.TryRead(ref steps, out Operation step);)
        {
            if (!skipsOrdered || !ClientChange.IsReplayed(step.Code))
            {
                Operation.Write(_steps, step.Code, step.Path, step.Element, step.Value);
            }
        }

        ChangeId id = RetryIdOf(change.Id, isWhole: _steps.Length == change.Steps.Length);
        ChangeStatus status = StatusIn(State.Store, id);
        if (status == ChangeStatus.Applied)
        {
            return OperationRefusal.None;
        }

        bool isExpired = status == ChangeStatus.Expired;
        id = isExpired ? new ChangeId(_writer, new HybridClock(ulong.Max(_clock, id.Timestamp)).Next(wallNs)) : id;
        List<ClientChange> later = _pending.PopAfter(id);
        OperationRefusal refusal = PushSteps(id, isExpired ? _heads : [], ClientChange.BasisOf([change]), []);
        later.Reverse();
        later.ForEach(Push);
        return refusal;
    }

    /// <summary>The ID of a change's first retry that no replica is known to have refused.</summary>
    private ChangeId RetryIdOf(ChangeId id, bool isWhole)
    {
        do
        {
            id = id with { Writer = StateHash.Mix(id.Writer, (id.Timestamp << 1) | (isWhole ? 0UL : 1)) | 1 };
        }
        while (RefusalOf(id) != RefusalCode.None);
        return id;
    }

    private RefusalCode RefusalOf(ChangeId id) => StatusIn(State.Store, id) == ChangeStatus.Applied
        ? ClientLedger.RefusalOf(State.Store, ClientLedger.Find(State.Store, 0), id)
        : RefusalCode.None;

    private bool HasRoomFor(List<ClientChange> changes)
    {
        long bytes = _pending.Bytes;
        changes.ForEach(change => bytes += change.Bytes.Length);
        Refused.ForEach(refused => bytes += refused.Change.Bytes.Length);
        return bytes <= PendingBytesMax;
    }

    /// <summary>Pushes <see cref="_steps"/> as a chain of changes, or none if one of them cannot be applied.</summary>
    private OperationRefusal PushSteps(ChangeId id, HashSet<ChangeId> parents, VersionVector basis, List<int> breaks)
    {
        ChangeId last = _pending.Last;
        (List<ClientChange> parts, OperationRefusal refusal) = ([], OperationRefusal.None);
        for (int i = 0; i <= breaks.Count && refusal == OperationRefusal.None; i++)
        {
            _mutation.HasReset = false;
            Range range = (i == 0 ? 0 : breaks[i - 1])..(i == breaks.Count ? _steps.Length : breaks[i]);
            var part = ClientChange.Parse(
                ClientChange.Encode(id, i == 0 ? parents : [parts[^1].Id], basis, _steps.Written[range]));

            // A replica might refuse an ordered part after it has applied the others.
            refusal = part is null || (part.NeedsOrder && breaks.Count > 0) ? OperationRefusal.TooLarge
                : !HasRoomFor([part]) ? OperationRefusal.PendingFull
                : _pending.Push(part);

            // A text is removed by a reset at the replica, whose events are limited only if they are ordered.
            refusal = refusal != OperationRefusal.None || (_mutation.HasReset && !part!.NeedsOrder)
                || FitsAtAReplica(part!) ? refusal : OperationRefusal.TooLarge;
            parts.Add(part!);
            id = id with { Timestamp = id.Timestamp + 1 };
        }

        _ = _pending.PopAfter(last);
        (refusal == OperationRefusal.None ? parts : []).ForEach(Push);
        return refusal;
    }

    /// <summary>Whether the recorded events leave room for the ledger, garbage collection and the prefix that a named
    /// document adds to every path.</summary>
    private bool FitsAtAReplica(ClientChange change)
    {
        long bytes = _mutation.Events.Length + (_mutation.Count * (Encoding.UTF8.GetByteCount(Subject.Name) + 24L));
        return bytes + (64 * 1024) <= (change.NeedsOrder ? OrderedChange.BytesMax : CrdtLimits.TransactionBytesMax);
    }

    private ChangeStatus StatusOf(ChangeId id, StateDelta confirmed)
    {
        ChangeStatus here = StatusIn(State.Store, id);
        ChangeStatus there = StatusIn(confirmed.Entries, id);
        return here == ChangeStatus.New || there == ChangeStatus.Applied ? there : here;
    }

    /// <summary>Replaces the confirmed entries with those of another history, and keeps the pending changes.</summary>
    /// <returns>The number of pending changes that referred to something that is gone.</returns>
    private int ChangeHistory(DeltaSubject subject, StateDelta confirmed)
    {
        List<ClientChange> changes = _pending.PopAfter(default);
        var history = new HistoryChange(State.Store, confirmed);
        if (history.LosesEntries)
        {
            Replaced.Add(Export(new ClientVersion()));
        }

        int affected = 0;
        for (int i = 0; i < changes.Count; i++)
        {
            changes[i] = history.Carry(changes[i], out bool isExact);
            affected += isExact ? 0 : 1;
        }

        for (int i = 0; i < Refused.Count; i++)
        {
            Refused[i] = (Refused[i].Code, history.Carry(Refused[i].Change, out _));
        }

        // In the ledger, the old ID's next change would hide lost ones that another client can still deliver.
        (Subject, _writer) = (subject, StateHash.Mix(_writer, subject.Instance) | 1);
        State.Vector.Clear();
        _basis.Clear();
        Rebase(confirmed, changes);
        return affected;
    }

    private void Rebase(StateDelta? confirmed, List<ClientChange> changes)
    {
        changes.AddRange(_pending.PopAfter(confirmed is null ? changes[0].Id : default));
        changes.Sort(static (one, other) => ChangeId.Compare(one.Id, other.Id));
        if (confirmed is not null)
        {
            Join(confirmed);
            Settle(changes);
            _heads.Clear();
            _writers.Clear();
        }

        changes.ForEach(Push);
    }

    private void Join(StateDelta confirmed)
    {
        foreach (int slot in StateDelta.SlotsByDot(confirmed.Entries, 0))
        {
            var dot = new Dot(confirmed.Entries[slot].Dot);
            _basis[dot.Actor] = ulong.Max(_basis[dot.Actor], dot.Sequence);
        }

        DotStore before = State.Store;
        confirmed.JoinInto(State);
        _basis.Meet(State.Vector);
        _rangeUpdatesLeft -= State.Store.Changes.Count;
        if (State.Store == before && _rangeUpdatesLeft > 0)
        {
            ClientVersion.Update(_ranges, before);
        }
        else
        {
            (_ranges, _rangeUpdatesLeft) = (ClientVersion.RangesOf(State.Store), State.Store.Count / 8);
        }

        State.Store.Commit();
        State.Store.Marked.Clear();
        State.ReleaseMemory();
        _confirmedDigest = State.Store.Digest;
        _confirmedTimestamp = ulong.Max(_confirmedTimestamp, confirmed.Timestamp);
        _clock = ulong.Max(_clock, _confirmedTimestamp);
    }

    /// <summary>Removes the changes that the ledger has, and keeps those that a replica refused, or may have.</summary>
    private void Settle(List<ClientChange> changes)
    {
        DependentMoves? moves = null;
        foreach (ClientChange change in changes.FindAll(change => RefusalOf(change.Id) != RefusalCode.None))
        {
            moves ??= new(changes.FindAll(other => RefusalOf(other.Id) == RefusalCode.None));
            Refused.Add((RefusalOf(change.Id), moves.AppendTo(change)));
        }

        _ = changes.RemoveAll(change => StatusIn(State.Store, change.Id) == ChangeStatus.Applied);
    }

    private void Push(ClientChange change)
    {
        // Parents sort first, so one that is not in the ledger by now was confirmed and then lost by the cluster.
        change = change.WithoutParents(id => StatusIn(State.Store, id) == ChangeStatus.New);
        _ = _pending.Push(change);
        _heads.ExceptWith(change.Parents);
        _ = _heads.Add(change.Id);
        _writers[change.Id.Writer] = change.Id.Timestamp;
        _clock = ulong.Max(_clock, change.Id.Timestamp);
    }
}
