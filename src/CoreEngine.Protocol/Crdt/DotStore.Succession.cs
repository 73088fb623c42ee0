using System;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt.Types;

namespace CoreEngine.Protocol.Crdt;

/// <summary>Who counts or writes on removes an entry and adds the next one of the same element: that one takes its
/// place, with all that leads there.</summary>
/// <remarks>Not while a view is open: what it reads must stay.</remarks>
internal sealed partial class DotStore
{
    /// <summary>Takes in an event that removes one entry and adds another, if that one can take its place. It cannot be
    /// taken back, and does not stand in <see cref="Changes"/>.</summary>
    /// <param name="dot">Removed by the event.</param>
    /// <param name="next">The event.</param>
    /// <param name="row">Of the object in which the event adds an ordinary entry.</param>
    internal bool TrySucceed(
        ulong dot, ulong next, int row, ReadOnlySpan<byte> element, ReadOnlySpan<byte> value)
    {
        int slot = _views.Count > 0 || (dot ^ next) > Dot.SequenceMax ? -1 : Find(dot);
        if (slot < 0 || Sequences?.ContainsKey(row) == true)
        {
            return false;
        }

        ref DotEntry entry = ref _entries[slot];
        if (entry.Object != row || entry.Mark != 0 || entry.ValueLength != value.Length
            || !ElementOf(slot).SequenceEqual(element))
        {
            return false;
        }

        // A field's new timestamp can outrank a concurrent removal.
        Objects[row].Visible -= VisibleAt(slot);
        value.CopyTo(Open(ref entry)[element.Length..]);
        UInt128 before = entry.Weight;
        entry.Dot = next;
        Objects[row].Visible += VisibleAt(slot);
        entry.Weight = WeightOf(entry);
        Digest = unchecked(Digest - before + entry.Weight);
        _columns[(int)(next >> Dot.SequenceBits)]!.Succeed(dot, next);
        return true;
    }

    /// <summary>Joins the only entry of an actor on either side, if the other one is the next of the same element.
    /// </summary>
    private bool TrySucceed(
        DotColumn? mine, DotStore other, DotColumn? column, CausalContext known, CausalContext theirs)
    {
        if (_views.Count > 0 || mine is not { Only: > 0 } || column is not { Only: > 0 }
            || known.Covers(column.Only) || !theirs.Covers(mine.Only))
        {
            return false;
        }

        ref DotEntry entry = ref _entries[mine.OnlyPlace];
        ref readonly DotEntry next = ref other._entries[column.OnlyPlace];
        if (!IsSameObject(entry, other, next) || !new Likeness(entry, next).Covers(entry, next))
        {
            return false;
        }

        Digest = unchecked(Digest - entry.Weight + next.Weight);
        entry.Head = next.Head;
        mine.Succeed(column.Only);
        return true;
    }

    /// <summary>Joins another state's entries of one actor after the other, as long as each has one on either side, and
    /// the other one is the same, older, or the next of the same element.</summary>
    /// <param name="actor">The first one.</param>
    /// <returns>The first one that needs more than that.</returns>
    private int Succeed(DotStore other, ReadOnlySpan<ulong> known, ReadOnlySpan<ulong> theirs, int actor)
    {
        int actors = int.Min(int.Min(_columnCount, other._columnCount), int.Min(known.Length, theirs.Length));
        int from = actor - 1;
        while (actor > from && actor < actors)
        {
            from = actor;
            actor = IsSettled(other, actor, known[actor], theirs[actor])
                ? actor + 1
                : SucceedAlike(other, known[..actors], theirs[..actors], actor);
        }

        return actor;
    }

    /// <summary>The only entry of an actor on either side stays as it is, or there is none.</summary>
    private bool IsSettled(DotStore other, int actor, ulong known, ulong theirs)
    {
        if (_columns[actor] is not { } mine || other._columns[actor] is not { } column)
        {
            return _columns[actor] == other._columns[actor];
        }

        return mine.Only != 0 && column.Only != 0
            && (mine.Only == column.Only || (!Covers(theirs, mine.Only) && Covers(known, column.Only)));
    }

    /// <summary>The entries belong to the same object, are ordinary ones, and have their bytes in themselves.</summary>
    /// <remarks>Elements of sets and fields are excluded, because their counts and indexes must follow.</remarks>
    private bool IsSameObject(in DotEntry entry, DotStore other, in DotEntry next) =>
        entry.IsInline && entry.Mark == 0 && !ObjectItems.IsCounted(Objects[entry.Object].Kind)
        && Objects.IsSame(entry.Object, other.Objects, next.Object);

    /// <summary>An event is among the first ones of its actor; no event is not.</summary>
    private static bool Covers(ulong last, ulong dot) => unchecked((dot & Dot.SequenceMax) - 1) < last;
}
