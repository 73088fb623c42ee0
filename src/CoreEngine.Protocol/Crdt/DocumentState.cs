using System;
using System.Collections.Generic;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt.Control;
using CoreEngine.Protocol.Crdt.Custom;
using CoreEngine.Protocol.Crdt.Sync;
using CoreEngine.Protocol.Crdt.Types;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt;

/// <summary>
/// One replica's state of a DAG history: operations become events, events of others are joined, in causal order.
/// </summary>
/// <remarks>
/// Deterministic: the same operations and intervals in the same order give the same state and the same events.
/// Allocates nothing in steady state. Not thread-safe.
/// </remarks>
internal sealed partial class DocumentState
{
    /// <summary>Scanning this many entries, or copying this many bytes, takes a few milliseconds.</summary>
    private const int SmallEntriesMax = 16 * 1024;
    private const int SmallBytesMax = 8 * 1024 * 1024;

    private readonly VersionVector _told = new();
    private readonly Mutation _mutation;
    private readonly ByteBuffer _events = new(1024);
    private bool _hasTakenIn;

    /// <param name="eventBytesMax">Bytes of events kept for other replicas.</param>
    /// <param name="editBytesMin">As many bytes are kept of the operations behind the own events, this many at
    /// least.</param>
    internal DocumentState(long eventBytesMax = 16 * 1024 * 1024, long editBytesMin = 0)
    {
        Events = new EventLog(eventBytesMax);
        Edits = new EditLog(long.Max(eventBytesMax, editBytesMin));
        _mutation = new Mutation(this);
    }

    /// <summary>The entries.</summary>
    internal DotStore Store { get; set; } = new();

    /// <summary>A state of another replica that is on its way here.</summary>
    internal StagedState Staged { get; } = new();

    /// <summary>The events that the state reflects: of each actor all up to a sequence.</summary>
    internal VersionVector Vector { get; } = new();

    /// <summary>The newest events, for who lacks them.</summary>
    internal EventLog Events { get; }

    /// <summary>Who wrote under which number.</summary>
    internal ActorLives Lives { get; } = new();

    /// <summary>The hosts' types.</summary>
    internal ObjectTypes Types { get; } = new();

    /// <summary>This replica's actor number; 0: it has none yet, and cannot write.</summary>
    internal int Actor { get; private set; }

    /// <summary>Told of every transaction before it stays: <see cref="DotStore.Changes"/> says what it
    /// changed.</summary>
    internal Action? Changing { get; set; }

    /// <summary>Told when another replica's state was joined as a whole.</summary>
    internal Action? Replaced { get; set; }

    /// <summary>Whether events of other actors have arrived since this replica's last event. If not, that event
    /// causally follows the whole state.</summary>
    internal bool HasNewerRemoteEvents => _hasTakenIn;

    /// <summary>Whether one command or read could take long enough to delay a shard's other groups.</summary>
    internal bool IsLarge => Store.PeakSize + Staged.Store.PeakSize > SmallEntriesMax
        || Store.BytesInUse + Staged.Store.BytesInUse > SmallBytesMax;

    /// <summary>The greatest hybrid clock seen.</summary>
    internal ulong LatestStamp { get; private set; }

    /// <summary>This replica writes as an actor from now on, in a new life.</summary>
    /// <param name="actor">As the control group gave it.</param>
    /// <param name="life">Random at each start of the process; not 0.</param>
    internal void Begin(int actor, ulong life)
    {
        Invariant.Holds(actor > 0);
        Invariant.Holds(life != 0);
        _openFrom = actor == Actor ? _openFrom : 0;
        Actor = actor;
        _told.Clear();
        _hasTakenIn = true;
        ulong first = Vector[actor] + 1;
        _openFrom = IsOpen ? _openFrom : first;
        Lives.Begin(actor, first, life);
        _mutation.Begin(actor, first, 0);
        Span<byte> value = stackalloc byte[8];
        System.Buffers.Binary.BinaryPrimitives.WriteUInt64LittleEndian(value, life);
        _mutation.Note(EventFlags.Begins, value);
        Commit();
    }

    /// <summary>Carries out a transaction: all of its operations, or none.</summary>
    /// <param name="operations">One after the other, as <see cref="Operation"/> writes them.</param>
    /// <param name="stamp">The hybrid clock of the command in the local log.</param>
    /// <param name="results">Takes a zig-zag varint for each operation: what it changed or made, by type.</param>
    /// <param name="wallStamp">If not 0, the <see cref="Mutation.WriteStamp"/>.</param>
    internal OperationRefusal Execute(
        ReadOnlySpan<byte> operations, ulong stamp, ByteBuffer results, ulong wallStamp = 0)
    {
        if (Actor == 0)
        {
            return OperationRefusal.NoActor;
        }

        LatestStamp = ulong.Max(LatestStamp + 1, ulong.Max(stamp, wallStamp));
        _mutation.Begin(Actor, Vector[Actor] + 1, LatestStamp, wallStamp);
        _mutation.AllowsAnyReset = operations is [Operation.AnyResetSize, ..];
        OperationRefusal refusal = OperationRefusal.RefusedByType;
        try
        {
            refusal = ExecuteAll(Operation.WithoutPrefix(operations), results);
        }
        finally
        {
            // Also when a host's type has thrown: the state is what it was.
            if (refusal != OperationRefusal.None)
            {
                Store.TakeBack();
            }
        }

        if (refusal == OperationRefusal.None)
        {
            Commit();
            KeepEdit(operations);
        }

        return refusal;
    }

    /// <summary>Works out which events a transaction would be if the control group wrote it at this state; changes
    /// nothing.</summary>
    /// <param name="stamp">What a hybrid clock shows now.</param>
    /// <param name="results">As of <see cref="Execute(ReadOnlySpan{byte}, ulong, ByteBuffer, ulong)"/>.</param>
    /// <param name="change">One event at least: also a change that finds nothing to do takes its place in the order.
    /// </param>
    /// <param name="locked">Retired actors whose rights may still be in use: they are not handed on.</param>
    /// <param name="wallStamp">If not 0, the <see cref="Mutation.WriteStamp"/>.</param>
    internal OperationRefusal WorkOut(
        ReadOnlySpan<byte> operations,
        ulong stamp,
        ByteBuffer results,
        out OrderedChange? change,
        ICollection<int>? locked = null,
        ulong wallStamp = 0)
    {
        ulong first = Vector[0] + 1;
        change = null;
        _mutation.Ended = EndedBut(locked ?? []);
        _mutation.Begin(0, first, ulong.Max(LatestStamp + 1, stamp), wallStamp);
        try
        {
            OperationRefusal refusal = ExecuteAll(operations, results);
            if (refusal != OperationRefusal.None)
            {
                return refusal;
            }

            if (_mutation.Count == 0)
            {
                _mutation.Note(EventFlags.None, default);
            }

            byte[] events = _mutation.Events.ToArray();
            change = events.Length > OrderedChange.BytesMax ? null : new OrderedChange(
                Vector.Sequences.TrimEnd(0UL).ToArray(),
                EventCodec.Names(events, new Dot(0, first).Value, new Dot(0, Dot.SequenceMax).Value),
                _mutation.Count,
                ulong.Min(_mutation.UsedStamp, _mutation.WriteStamp),
                events);
            return change is null ? OperationRefusal.TooLarge : OperationRefusal.None;
        }
        finally
        {
            Store.TakeBack();
        }
    }

    /// <summary>The replicated part of this state, without this replica's actor, pending edits or control position.
    /// It shares the entries, so it is only good for taking a snapshot at once.</summary>
    internal DocumentState Shared()
    {
        var copy = new DocumentState { Store = Store, LatestStamp = LatestStamp };
        copy.Vector.CopyFrom(Vector);
        copy.Stable.CopyFrom(Stable);
        copy._closing.AddRange(_closing);
        for (int actor = 0; actor < Vector.Length; actor++)
        {
            copy.Lives.Adopt(Lives, actor);
        }

        return copy;
    }

    /// <summary>Writes all but the entries, which a <see cref="StateWriter"/> writes: with both, and the operations
    /// behind them in the local log, the same events come about again.</summary>
    internal void WriteHead(ByteBuffer target)
    {
        target.Varint((ulong)Actor);
        target.Varint(LatestStamp);
        target.Byte(_hasTakenIn ? (byte)1 : (byte)0);
        Vector.Write(target);
        _told.Write(target);
        WriteCuts(target);
        Lives.Write(target);
        WriteNews(target);
        WriteEdits(target);
    }

    /// <summary>Reads what <see cref="WriteHead"/> wrote into a new state.</summary>
    /// <returns>False when the bytes make no sense: the state is then not to be used.</returns>
    internal bool TryReadHead(scoped ref ByteReader source)
    {
        bool read = source.TryVarint(out ulong actor) && actor <= CrdtLimits.ActorsMax;
        read &= source.TryVarint(out ulong stamp) && stamp <= EntryRules.StampMax;
        read &= source.TryByte(out byte hasTakenIn);
        read = read && Vector.TryRead(ref source) && _told.TryRead(ref source) && TryReadCuts(ref source);
        (Actor, LatestStamp, _hasTakenIn) = (read ? (int)actor : 0, stamp, hasTakenIn != 0);
        return read && Lives.TryRead(ref source) && TryReadNews(ref source) && TryReadEdits(ref source);
    }

    /// <summary>Writes what the writer of the next event has taken in since its last one: <c>varint count, count x
    /// (varint actor, varint sequence)</c>; nothing when that is nothing.</summary>
    /// <param name="writer">This replica's actor; or 0, whose events come after all that its cuts have told of.</param>
    internal void WriteNeeds(ByteBuffer target, int writer)
    {
        if (writer != 0 && !_hasTakenIn)
        {
            return;
        }

        int count = 0;
        VersionVector told = writer == 0 ? Stable : _told;
        for (int actor = 0; actor < Vector.Length; actor++)
        {
            count += actor != writer && Vector[actor] > told[actor] ? 1 : 0;
        }

        if (count == 0)
        {
            return;
        }

        target.Varint((ulong)count);
        for (int actor = 0; actor < Vector.Length; actor++)
        {
            if (actor != writer && Vector[actor] > told[actor])
            {
                target.Varint((ulong)actor);
                target.Varint(Vector[actor]);
            }
        }
    }

    /// <summary>Writes a delta: the events of an actor from a sequence on, as many whole transactions as have room.
    /// </summary>
    /// <returns>How many events; 0 when there are none, or they are not kept any more: see
    /// <see cref="EventLog.OldestOf"/>.</returns>
    internal int WriteInterval(int actor, ulong first, int lengthMax, ByteBuffer target)
    {
        ulong oldest = Events.OldestOf(actor);
        if (oldest == 0 || first < oldest || first > Vector[actor])
        {
            return 0;
        }

        _events.Clear();
        int count = Events.Read(actor, first, lengthMax, _events, out ulong stamp);
        Interval.WriteHead(target, actor, first, count, Lives.At(actor, first - 1), stamp);
        target.Raw(_events.Written);
        return count;
    }

    private OperationRefusal ExecuteAll(ReadOnlySpan<byte> operations, ByteBuffer results)
    {
        var reader = new ByteReader(operations);
        while (!reader.IsAtEnd)
        {
            if (!Operation.TryRead(ref reader, out Operation operation))
            {
                return OperationRefusal.Malformed;
            }

            OperationRefusal refusal = Execute(operation, out long result);
            if (refusal != OperationRefusal.None)
            {
                return refusal;
            }

            if (_mutation.IsTooLarge || _mutation.IsOverLimit)
            {
                return OperationRefusal.TooLarge;
            }

            results.Varint(Varint.ZigZag(result));
        }

        return OperationRefusal.None;
    }

    private OperationRefusal Execute(in Operation operation, out long result)
    {
        int row = Store.Objects.Open(operation.Path);
        Store.Objects.Hold(row);
        try
        {
            _mutation.Object = row;
            OperationRefusal refusal = TypeRules.Execute(_mutation, Types, operation, out result);
            _mutation.End();
            return refusal;
        }
        finally
        {
            Store.Objects.Release(row);
        }
    }

    /// <summary>The transaction's events are part of the history.</summary>
    private void Commit()
    {
        Changing?.Invoke();
        Store.Keep();
        if (_mutation.Count == 0)
        {
            return;
        }

        ulong first = Vector[Actor] + 1;
        if (_mutation.HasDiscardedEvents)
        {
            // Peers find that the events are not kept, and fetch the state, which is just as atomic and causal.
            Events.Forget(Actor);
        }
        else
        {
            Events.Append(Actor, first, _mutation.Count, _mutation.Events, _mutation.UsedStamp);
        }

        Vector[Actor] = first + (ulong)_mutation.Count - 1;
        if (_hasTakenIn)
        {
            _told.CopyFrom(Vector);
            _hasTakenIn = false;
        }
    }
}
