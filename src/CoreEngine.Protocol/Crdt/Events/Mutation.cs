using System;
using System.Collections.Generic;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt.Custom;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt;

/// <summary>
/// The writer through which type rules change a state. Changes are visible at once and become events.
/// </summary>
/// <remarks>
/// A rule removes the entries that it replaces and then adds one, which together make one event. The transaction's
/// events are committed or rolled back as a whole. Reused; not thread-safe.
/// </remarks>
internal sealed class Mutation(DocumentState state)
{
    private readonly EventWriter _events = new();
    private readonly ByteBuffer _needs = new(64);
    private ulong _next;

    /// <summary>The entries, for reading only. Change them through this class.</summary>
    internal DotStore Store => state.Store;

    internal int Actor { get; private set; }

    /// <summary>
    /// The retired actors for which the control group acts: see <see cref="DocumentState.EndedExcept"/>.
    /// </summary>
    internal IReadOnlyList<int> Ended { get; set; } = [];

    /// <summary>The transaction's HLC timestamp, above every one that this replica has seen.</summary>
    internal ulong Timestamp { get; private set; }

    /// <summary>
    /// The timestamp of last-writer-wins entries: <see cref="Timestamp"/>, or the wall clock while a clock jump has
    /// left that in the future. It only orders concurrent writes: a write removes those it has seen.
    /// </summary>
    internal ulong WriteTimestamp { get; private set; }

    /// <summary>The highest timestamp that a rule has written into a value; 0 if none has.</summary>
    internal ulong UsedTimestamp { get; set; }

    /// <summary>Distinguishes the positions that concurrent writers choose in a list or tree.</summary>
    internal long WriterTag { get; set; }

    /// <summary>The changes are a client's, and will be undone. They collect no garbage.</summary>
    internal bool IsTentative { get; init; }

    /// <inheritdoc cref="DocumentState.Closed"/>
    internal VersionVector Closed => state.Closed;

    /// <summary>The row of the current operation's object.</summary>
    internal int Object { get; set; }

    /// <summary>Scratch space in which a rule builds a value.</summary>
    internal ByteBuffer Scratch { get; } = new(64);

    /// <summary>Scratch space in which a rule collects entries or objects.</summary>
    internal List<ulong> Dots { get; } = [];

    /// <inheritdoc cref="Dots"/>
    internal List<(ulong Path, int Row)> Rows { get; } = [];

    /// <summary>The entries that a custom type has requested in the current operation.</summary>
    internal DotBuffer Entries { get; } = new();

    /// <summary>Set when a rule wants to write more than an entry may have: the transaction is refused.</summary>
    internal bool IsOverLimit { get; set; }

    /// <summary>Rises with every entry that is removed or added.</summary>
    internal long Changes { get; private set; }

    /// <summary>The transaction's length-prefixed events.</summary>
    internal ReadOnlySpan<byte> Events => _events.Written;

    internal int Count => _events.Count;

    /// <summary>The transaction would not fit into one interval.</summary>
    internal bool IsTooLarge => _events.IsTooLong;

    /// <summary>A reset may make the transaction longer than an interval.</summary>
    internal bool AllowsAnyReset { get; set; }

    /// <summary>0.2.0 logged the transaction. Peers have its events, so a replay must produce the same ones.</summary>
    internal bool IsLegacy { get; set; }

    /// <summary>How often the transaction's imports have built each text, by the hash of its path.</summary>
    internal Dictionary<ulong, int> TextBuilds { get; } = [];

    /// <summary>
    /// A reset was that long: <see cref="Events"/> is incomplete, though <see cref="Count"/> is right.
    /// </summary>
    internal bool HasDiscardedEvents => _events.HasDiscarded;

    /// <summary>A reset is about to remove entries, however many there are.</summary>
    internal void BeginReset() => (_events.MayDiscard, HasReset) = (AllowsAnyReset, true);

    /// <summary>Set by <see cref="BeginReset"/>, and cleared by whoever reads it.</summary>
    internal bool HasReset { get; set; }

    /// <summary>Starts a transaction.</summary>
    internal void Begin(int actor, ulong first, ulong timestamp, ulong wallTimestamp = 0)
    {
        Actor = actor;
        WriterTag = actor;
        Timestamp = timestamp;
        WriteTimestamp = wallTimestamp == 0 ? timestamp : wallTimestamp;
        UsedTimestamp = 0;
        IsOverLimit = false;
        (AllowsAnyReset, IsLegacy) = (false, false);
        TextBuilds.Clear();
        _next = first;
        _events.Clear();
        _needs.Clear();
        state.WriteNeeds(_needs, actor);
    }

    /// <summary>Removes an entry in the current event.</summary>
    internal void Remove(int slot)
    {
        ulong dot = Store[slot].Dot;
        bool removed = Store.Remove(dot);
        Invariant.Holds(removed);
        _events.Remove(dot);
        Changes++;
        if (_events.RemovedCount == CrdtLimits.RemovedDotsMax)
        {
            End();
        }
    }

    /// <summary>Removes every entry of an element in the current event.</summary>
    internal void RemoveAll(int row, ReadOnlySpan<byte> element)
    {
        for (int slot = Store.First(row, element); slot >= 0; slot = Store.First(row, element))
        {
            Remove(slot);
        }
    }

    /// <summary>Ends the current event by adding an entry to an object.</summary>
    /// <remarks>An entry that peers would reject as too large only sets <see cref="IsOverLimit"/>.</remarks>
    internal void Add(int row, ReadOnlySpan<byte> element, ReadOnlySpan<byte> value, byte mark = 0)
    {
        if (element.Length > CrdtLimits.ElementBytesMax || value.Length > CrdtLimits.StoredValueBytesMax)
        {
            IsOverLimit = true;
            return;
        }

        ulong dot = NextDot();
        _events.Add(_needs.Written, Store.Objects, row, mark, element, value);
        _ = Store.Add(dot, row, element, value, mark);
        Changes++;
        _needs.Clear();
    }

    /// <summary>Ends the current event if it has removals.</summary>
    internal void End()
    {
        if (_events.RemovedCount > 0)
        {
            _ = NextDot();
            _events.End(EventFlags.None, _needs.Written, default);
            _needs.Clear();
        }
    }

    /// <summary>Writes an event that changes no entry.</summary>
    internal void AddMarker(EventFlags flags, ReadOnlySpan<byte> value)
    {
        Invariant.Holds(_events.RemovedCount == 0);
        _ = NextDot();
        _events.End(flags, _needs.Written, value);
        _needs.Clear();
    }

    private ulong NextDot() => new Dot(Actor, _next++).Value;
}
