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
    private readonly ByteBuffer _change = new(256);

    /// <summary>The pending changes that no other one follows.</summary>
    private readonly HashSet<ChangeId> _heads = [];

    /// <summary>Each writer's last pending timestamp.</summary>
    private readonly Dictionary<ulong, ulong> _writers = [];
    private List<HashedRange> _ranges = [];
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

    /// <summary>If the last import changed the history, the pending changes that may now have another effect.</summary>
    internal int? AffectedChanges { get; private set; }

    internal ClientVersion Version =>
        new() { Subject = Subject, Vector = State.Vector, Ranges = _ranges, Pending = _writers };

    /// <summary>Applies operations atomically, as a new pending change.</summary>
    /// <param name="results">Receives a zig-zag varint for each operation.</param>
    internal OperationRefusal Commit(ReadOnlySpan<byte> operations, long wallNs, ByteBuffer results)
    {
        var id = new ChangeId(_writer, new HybridClock(_clock).Next(wallNs));
        _change.Clear();
        ClientChange.WriteHead(_change, id, _heads, State.Vector);
        int headBytes = _change.Length;
        _mutation.Begin(0, _pending.NextSequence, id.Timestamp);

        // Above every actor ID, and different for clients that write at the same time.
        _mutation.WriterTag = unchecked((uint)_writer) | 0x8000_0000;
        OperationRefusal refusal = _recorder.Record(operations, id, _change, results);
        State.Store.RollBack();
        if (refusal != OperationRefusal.None || _change.Length == headBytes)
        {
            return refusal;
        }

        if (_pending.Bytes + _change.Length > PendingBytesMax)
        {
            return OperationRefusal.PendingFull;
        }

        if (ClientChange.Parse(_change.Written) is not { } change)
        {
            return OperationRefusal.Malformed;
        }

        if (!FitsAtAReplica(change))
        {
            return OperationRefusal.TooLarge;
        }

        Push(change);
        return OperationRefusal.None;
    }

    /// <summary>A delta with all that another client lacks.</summary>
    internal byte[] Export(ClientVersion since)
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
            _pending.Push(undone[i]);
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

        long bytes = _pending.Bytes;
        changes.ForEach(change => bytes += change.Bytes.Length);
        if (bytes > PendingBytesMax)
        {
            return new Refusal(RefusalCode.TooManyPendingChanges);
        }

        Subject = Subject.Instance == 0 ? delta.Subject : Subject;
        bool hasChanges = confirmed.HasChangesFor(State.Vector);
        isNew = hasChanges || changes.Count > 0;
        if (isNew)
        {
            Rebase(hasChanges ? confirmed : null, changes);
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
        int affected = 0;
        for (int i = 0; i < changes.Count; i++)
        {
            changes[i] = history.Carry(changes[i], out bool isExact);
            affected += isExact ? 0 : 1;
        }

        // In the ledger, the old ID's next change would hide lost ones that another client can still deliver.
        (Subject, _writer) = (subject, StateHash.Mix(_writer, subject.Instance) | 1);
        State.Vector.Clear();
        Rebase(confirmed, changes);
        return affected;
    }

    private void Rebase(StateDelta? confirmed, List<ClientChange> changes)
    {
        changes.AddRange(_pending.PopAfter(confirmed is null ? changes[0].Id : default));
        changes.Sort(static (one, other) => ChangeId.Compare(one.Id, other.Id));
        if (confirmed is not null)
        {
            confirmed.JoinInto(State);
            State.Store.Marked.Clear();
            State.ReleaseMemory();
            _ranges = ClientVersion.RangesOf(State.Store);
            _confirmedTimestamp = ulong.Max(_confirmedTimestamp, confirmed.Timestamp);
            _clock = ulong.Max(_clock, _confirmedTimestamp);
            _ = changes.RemoveAll(change => StatusIn(State.Store, change.Id) == ChangeStatus.Applied);
            _heads.Clear();
            _writers.Clear();
        }

        changes.ForEach(Push);
    }

    private void Push(ClientChange change)
    {
        // Parents sort first, so one that is not in the ledger by now was confirmed and then lost by the cluster.
        change = change.WithoutParents(id => StatusIn(State.Store, id) == ChangeStatus.New);
        _pending.Push(change);
        _heads.ExceptWith(change.Parents);
        _ = _heads.Add(change.Id);
        _writers[change.Id.Writer] = change.Id.Timestamp;
        _clock = ulong.Max(_clock, change.Id.Timestamp);
    }
}
