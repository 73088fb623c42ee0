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
/// One replica's copy of a document. Turns local operations into events and applies remote events in causal order.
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

    /// <summary>
    /// <see cref="Vector"/> as of the last local event that listed its dependencies; later events list only what is
    /// newer. Cleared when a boot begins.
    /// </summary>
    private readonly VersionVector _declared = new();

    private readonly Mutation _mutation;

    /// <summary>Scratch buffer for <see cref="WriteInterval"/>.</summary>
    private readonly ByteBuffer _events = new(1024);

    /// <summary>
    /// True if the next local event must list dependencies: after remote events, a joined state or a new boot.
    /// </summary>
    private bool _hasNewRemote;

    /// <param name="eventBytesMax">The byte budget of <see cref="Events"/>.</param>
    /// <param name="editBytesMin">The budget of <see cref="Edits"/> is the larger of the two.</param>
    /// <param name="placement">Null keeps all values in memory.</param>
    internal DocumentState(
        long eventBytesMax = 16 * 1024 * 1024, long editBytesMin = 0, ValuePlacement? placement = null)
    {
        Store = new DotStore { Placement = placement };
        Staged = new StagedState(this, placement);
        Events = new EventLog(eventBytesMax);
        Edits = new EditLog(long.Max(eventBytesMax, editBytesMin));
        _mutation = new Mutation(this);
    }

    /// <summary>
    /// The entries that the events in <see cref="Vector"/> added and did not remove. The instance may be replaced
    /// between commands.
    /// </summary>
    internal DotStore Store { get; set; }

    /// <summary>A peer's state that is being received. Reads do not see it until it is joined.</summary>
    internal StagedState Staged { get; }

    /// <summary>The applied events: for each actor, every sequence up to this one, with no gaps.</summary>
    internal VersionVector Vector { get; } = new();

    /// <summary>
    /// Recent events, kept for peers that lack them. Any older event is only reflected in the entries.
    /// </summary>
    internal EventLog Events { get; }

    /// <summary>The boot in which each actor wrote each range of its events.</summary>
    internal ActorBoots Boots { get; } = new();

    /// <summary>The application's custom types.</summary>
    internal ObjectTypes Types { get; } = new();

    /// <summary>This replica's actor ID; 0 if it has none and so cannot write.</summary>
    internal int Actor { get; private set; }

    /// <summary>Called before each transaction becomes final, while <see cref="DotStore.Changes"/> lists it.</summary>
    internal Action? Changing { get; set; }

    /// <summary>Called after a peer's whole state was joined, used for repair or adopted.</summary>
    internal Action? Replaced { get; set; }

    /// <summary>Whether events of other actors have arrived since this replica's last event. If not, that event
    /// causally follows the whole state.</summary>
    internal bool HasNewerRemoteEvents => _hasNewRemote;

    /// <summary>Whether one command or read could take long enough to delay a shard's other groups.</summary>
    internal bool IsLarge => Store.PeakSize + Staged.Entries.Store.PeakSize > SmallEntriesMax
        || Store.BytesInUse + Staged.Entries.Store.BytesInUse + Staged.Entries.SpilledBytes > SmallBytesMax;

    /// <summary>The highest HLC timestamp seen or issued. Never decreases.</summary>
    internal ulong MaxTimestamp { get; private set; }

    /// <summary>Starts a new boot of an actor, under which this replica then writes. The boot is unconfirmed.</summary>
    /// <param name="actor">The ID that the control group assigned.</param>
    /// <param name="bootId">The boot ID: random for each process start, and not 0.</param>
    internal void Begin(int actor, ulong bootId)
    {
        Invariant.Holds(actor > 0);
        Invariant.Holds(bootId != 0);
        _unconfirmedFrom = actor == Actor ? _unconfirmedFrom : 0;
        Actor = actor;
        _declared.Clear();
        _hasNewRemote = true;
        ulong first = Vector[actor] + 1;
        _unconfirmedFrom = IsUnconfirmed ? _unconfirmedFrom : first;
        Boots.Begin(actor, first, bootId);
        _mutation.Begin(actor, first, 0);
        Span<byte> value = stackalloc byte[8];
        System.Buffers.Binary.BinaryPrimitives.WriteUInt64LittleEndian(value, bootId);
        _mutation.AddMarker(EventFlags.Begins, value);
        Commit();
    }

    /// <summary>Executes a transaction atomically.</summary>
    /// <param name="operations">A sequence of encoded <see cref="Operation"/> values.</param>
    /// <param name="timestamp">The HLC timestamp of the command in the local log.</param>
    /// <param name="results">Receives one zig-zag varint per operation; its meaning depends on the type.</param>
    /// <param name="wallTimestamp">If not 0, the <see cref="Mutation.WriteTimestamp"/>.</param>
    internal OperationRefusal Execute(
        ReadOnlySpan<byte> operations, ulong timestamp, ByteBuffer results, ulong wallTimestamp = 0)
    {
        if (Actor == 0)
        {
            return OperationRefusal.NoActor;
        }

        MaxTimestamp = ulong.Max(MaxTimestamp + 1, ulong.Max(timestamp, wallTimestamp));
        _mutation.Begin(Actor, Vector[Actor] + 1, MaxTimestamp, wallTimestamp);
        _mutation.AllowsAnyReset = operations is [Operation.AnyResetSize, ..];
        _mutation.IsLegacy = operations is [Operation.AnyResetSize, not Operation.AnyResetSize, ..];
        OperationRefusal refusal = OperationRefusal.RefusedByType;
        try
        {
            refusal = ExecuteAll(Operation.WithoutPrefix(operations), results);
        }
        finally
        {
            // Also roll back if a custom type threw.
            if (refusal != OperationRefusal.None)
            {
                Store.RollBack();
            }
        }

        if (refusal == OperationRefusal.None)
        {
            Commit();
            KeepEdit(operations);
        }

        return refusal;
    }

    /// <summary>Computes the events of a transaction as if the control group wrote it now. Changes nothing.</summary>
    /// <param name="timestamp">The current HLC timestamp.</param>
    /// <param name="results">As for <see cref="Execute(ReadOnlySpan{byte}, ulong, ByteBuffer, ulong)"/>.</param>
    /// <param name="change">Has at least one event, so that a change without effect is ordered too.</param>
    /// <param name="locked">Retired actors whose rights may still be in use and must not be reassigned.</param>
    /// <param name="wallTimestamp">If not 0, the <see cref="Mutation.WriteTimestamp"/>.</param>
    internal OperationRefusal PrepareOrdered(
        ReadOnlySpan<byte> operations,
        ulong timestamp,
        ByteBuffer results,
        out OrderedChange? change,
        ICollection<int>? locked = null,
        ulong wallTimestamp = 0)
    {
        ulong first = Vector[0] + 1;
        change = null;
        _mutation.Ended = EndedExcept(locked ?? []);
        _mutation.Begin(0, first, ulong.Max(MaxTimestamp + 1, timestamp), wallTimestamp);
        try
        {
            OperationRefusal refusal = ExecuteAll(operations, results);
            if (refusal != OperationRefusal.None)
            {
                return refusal;
            }

            if (_mutation.Count == 0)
            {
                _mutation.AddMarker(EventFlags.None, default);
            }

            byte[] events = _mutation.Events.ToArray();
            change = events.Length > OrderedChange.BytesMax ? null : new OrderedChange(
                Vector.Sequences.TrimEnd(0UL).ToArray(),
                EventCodec.RemovesAny(events, new Dot(0, first).Value, new Dot(0, Dot.SequenceMax).Value),
                _mutation.Count,
                ulong.Min(_mutation.UsedTimestamp, _mutation.WriteTimestamp),
                events);
            return change is null ? OperationRefusal.TooLarge : OperationRefusal.None;
        }
        finally
        {
            Store.RollBack();
        }
    }

    /// <summary>The replicated part of this state, without this replica's actor, pending edits or control position.
    /// It shares the entries, so it is only good for taking a snapshot at once.</summary>
    internal DocumentState Shared()
    {
        var copy = new DocumentState { Store = Store, MaxTimestamp = MaxTimestamp };
        copy.Vector.CopyFrom(Vector);
        copy.Stable.CopyFrom(Stable);
        copy._closing.AddRange(_closing);
        for (int actor = 0; actor < Vector.Length; actor++)
        {
            copy.Boots.Adopt(Boots, actor);
        }

        return copy;
    }

    /// <summary>
    /// Writes a snapshot's header. With the entries (<see cref="StateWriter"/>), it holds all that replaying the rest
    /// of the local log needs to produce the same events.
    /// </summary>
    internal void WriteHead(ByteBuffer target)
    {
        target.Varint((ulong)Actor);
        target.Varint(MaxTimestamp);
        target.Byte(_hasNewRemote ? (byte)1 : (byte)0);
        Vector.Write(target);
        _declared.Write(target);
        WriteCuts(target);
        Boots.Write(target);
        WriteControl(target);
        WriteEdits(target);
    }

    /// <summary>Reads what <see cref="WriteHead"/> wrote into a new state.</summary>
    /// <returns>False if the bytes are malformed; the state must then be discarded.</returns>
    internal bool TryReadHead(scoped ref ByteReader source)
    {
        bool read = source.TryVarint(out ulong actor) && actor <= CrdtLimits.ActorsMax;
        read &= source.TryVarint(out ulong timestamp) && timestamp <= EntryRules.TimestampMax;
        read &= source.TryByte(out byte hasNewRemote);
        read = read && Vector.TryRead(ref source) && _declared.TryRead(ref source) && TryReadCuts(ref source);
        (Actor, MaxTimestamp, _hasNewRemote) = (read ? (int)actor : 0, timestamp, hasNewRemote != 0);
        return read && Boots.TryRead(ref source) && TryReadControl(ref source) && TryReadEdits(ref source);
    }

    /// <summary>
    /// Writes the dependencies that a writer has gained since its last event, or nothing if there are none: <c>varint
    /// count, count x (varint actor, varint sequence)</c>.
    /// </summary>
    /// <param name="writer">This replica's actor, or 0, whose events already follow <see cref="Stable"/>.</param>
    internal void WriteNeeds(ByteBuffer target, int writer)
    {
        if (writer != 0 && !_hasNewRemote)
        {
            return;
        }

        int count = 0;
        VersionVector declared = writer == 0 ? Stable : _declared;
        for (int actor = 0; actor < Vector.Length; actor++)
        {
            count += actor != writer && Vector[actor] > declared[actor] ? 1 : 0;
        }

        if (count == 0)
        {
            return;
        }

        target.Varint((ulong)count);
        for (int actor = 0; actor < Vector.Length; actor++)
        {
            if (actor != writer && Vector[actor] > declared[actor])
            {
                target.Varint((ulong)actor);
                target.Varint(Vector[actor]);
            }
        }
    }

    /// <summary>Writes an interval of an actor's events: as many whole transactions as fit, and at least one.</summary>
    /// <returns>The event count; 0 if there are none or they were dropped (<see cref="EventLog.OldestOf"/>).</returns>
    internal int WriteInterval(int actor, ulong first, int lengthMax, ByteBuffer target)
    {
        ulong oldest = Events.OldestOf(actor);
        if (oldest == 0 || first < oldest || first > Vector[actor])
        {
            return 0;
        }

        _events.Clear();
        int count = Events.Read(actor, first, lengthMax, _events, out ulong timestamp);
        Interval.WriteHead(target, actor, first, count, Boots.At(actor, first - 1), timestamp);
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

    /// <summary>Makes the current transaction final and records its events.</summary>
    private void Commit()
    {
        Changing?.Invoke();
        Store.Commit();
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
            Events.Append(Actor, first, _mutation.Count, _mutation.Events, _mutation.UsedTimestamp);
        }

        Vector[Actor] = first + (ulong)_mutation.Count - 1;
        if (_hasNewRemote)
        {
            _declared.CopyFrom(Vector);
            _hasNewRemote = false;
        }
    }
}
