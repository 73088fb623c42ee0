using System;
using System.Collections.Generic;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt.Custom;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt;

/// <summary>
/// The pen with which the rules of types change a state: what they remove and add becomes events, and shows at once.
/// </summary>
/// <remarks>
/// A rule first removes the entries that it replaces, then adds one: that is one event. The transaction's events are
/// kept or taken back as a whole. Reused; not thread-safe.
/// </remarks>
internal sealed class Mutation(DocumentState state)
{
    private readonly EventWriter _events = new();
    private readonly ByteBuffer _needs = new(64);
    private ulong _next;

    /// <summary>The state, to look at; changes go through here.</summary>
    internal DotStore Store => state.Store;

    /// <summary>Who writes.</summary>
    internal int Actor { get; private set; }

    /// <summary>For whom the control group, actor 0, acts: see <see cref="DocumentState.EndedBut"/>.</summary>
    internal IReadOnlyList<int> Ended { get; set; } = [];

    /// <summary>The transaction's hybrid clock: above every one that this replica has seen.</summary>
    internal ulong Stamp { get; private set; }

    /// <summary>The timestamp of last-writer-wins entries: <see cref="Stamp"/>, or the wall clock while a clock jump
    /// has left that in the future. It only orders concurrent writes: a write removes those it has seen.</summary>
    internal ulong WriteStamp { get; private set; }

    /// <summary>The highest timestamp that a rule has written into a value; 0 if none has.</summary>
    internal ulong UsedStamp { get; set; }

    /// <summary>Distinguishes the positions that concurrent writers choose in a list or tree.</summary>
    internal long WriterTag { get; set; }

    /// <summary>The changes are a client's, and will be undone. They collect no garbage.</summary>
    internal bool IsTentative { get; init; }

    /// <inheritdoc cref="DocumentState.Closed"/>
    internal VersionVector Closed => state.Closed;

    /// <summary>Row of the object that the operation at hand names.</summary>
    internal int Object { get; set; }

    /// <summary>Room for a rule to build a value in.</summary>
    internal ByteBuffer Scratch { get; } = new(64);

    /// <summary>Room for a rule to gather entries and objects in.</summary>
    internal List<ulong> Dots { get; } = [];

    /// <inheritdoc cref="Dots"/>
    internal List<(ulong Path, int Row)> Rows { get; } = [];

    /// <summary>Entries that a host's type has asked for in the operation at hand.</summary>
    internal DotBuffer Entries { get; } = new();

    /// <summary>Set when a rule wants to write more than an entry may have: the transaction is refused.</summary>
    internal bool IsOverLimit { get; set; }

    /// <summary>Rises with every entry that is removed or added.</summary>
    internal long Changes { get; private set; }

    /// <summary>The transaction's events, each behind its length.</summary>
    internal ReadOnlySpan<byte> Events => _events.Written;

    /// <summary>How many.</summary>
    internal int Count => _events.Count;

    /// <summary>It would not fit into one interval.</summary>
    internal bool IsTooLarge => _events.IsTooLong;

    /// <summary>A reset may make the transaction longer than an interval.</summary>
    internal bool AllowsAnyReset { get; set; }

    /// <summary>It has: <see cref="Events"/> is incomplete, though <see cref="Count"/> is right.</summary>
    internal bool HasDiscardedEvents => _events.HasDiscarded;

    /// <summary>A reset is about to remove entries, however many there are.</summary>
    internal void BeginReset() => _events.MayDiscard = AllowsAnyReset;

    /// <summary>A transaction begins.</summary>
    internal void Begin(int actor, ulong first, ulong stamp, ulong wallStamp = 0)
    {
        Actor = actor;
        WriterTag = actor;
        Stamp = stamp;
        WriteStamp = wallStamp == 0 ? stamp : wallStamp;
        UsedStamp = 0;
        IsOverLimit = false;
        AllowsAnyReset = false;
        _next = first;
        _events.Clear();
        _needs.Clear();
        state.WriteNeeds(_needs, actor);
    }

    /// <summary>The event at hand removes an entry.</summary>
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

    /// <summary>The event at hand removes every entry of an element.</summary>
    internal void RemoveAll(int row, ReadOnlySpan<byte> element)
    {
        for (int slot = Store.First(row, element); slot >= 0; slot = Store.First(row, element))
        {
            Remove(slot);
        }
    }

    /// <summary>Ends the event at hand by adding an entry to an object.</summary>
    /// <remarks>What no replica would take sets <see cref="IsOverLimit"/>, and is not written.</remarks>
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

    /// <summary>Ends the event at hand if it removes something.</summary>
    internal void End()
    {
        if (_events.RemovedCount > 0)
        {
            _ = NextDot();
            _events.End(EventFlags.None, _needs.Written, default);
            _needs.Clear();
        }
    }

    /// <summary>An event that changes no entry.</summary>
    internal void Note(EventFlags flags, ReadOnlySpan<byte> value)
    {
        Invariant.Holds(_events.RemovedCount == 0);
        _ = NextDot();
        _events.End(flags, _needs.Written, value);
        _needs.Clear();
    }

    private ulong NextDot() => new Dot(Actor, _next++).Value;
}
