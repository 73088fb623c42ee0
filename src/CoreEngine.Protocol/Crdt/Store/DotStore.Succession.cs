using System;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt.Types;

namespace CoreEngine.Protocol.Crdt;

/// <summary>
/// In-place updates. A counter or register write replaces an entry with one of the same element, which can reuse its
/// slot and links.
/// </summary>
/// <remarks>Disabled while a view is open, because the entries that it reads must not change.</remarks>
internal sealed partial class DotStore
{
    /// <summary>
    /// Applies an event that removes one entry and adds another in place, if possible. The change cannot be rolled back
    /// and is not listed in <see cref="Changes"/>.
    /// </summary>
    /// <param name="dot">The removed dot.</param>
    /// <param name="next">The event's dot.</param>
    /// <param name="row">The object to which the event adds an unmarked entry.</param>
    internal bool TryUpdateInPlace(
        ulong dot, ulong next, int row, ReadOnlySpan<byte> element, ReadOnlySpan<byte> value)
    {
        int slot = _views.Count > 0 || (dot ^ next) > Dot.SequenceMax ? -1 : Find(dot);
        if (slot < 0 || Sequences?.ContainsKey(row) == true)
        {
            return false;
        }

        ref DotEntry entry = ref _entries[slot];
        if (entry.Object != row || entry.Mark != 0 || entry.ValueLength != value.Length || entry.IsInFile
            || !ElementOf(slot).SequenceEqual(element))
        {
            return false;
        }

        // A field's new timestamp can outrank a concurrent removal.
        Objects[row].Visible -= VisibleAt(slot);
        Clients.ExportJournal.OnChanged(this, slot, -1);
        Span<byte> bytes = Open(ref entry);
        value.CopyTo(bytes[element.Length..]);
        UInt128 before = entry.Weight;
        entry.Dot = next;
        Objects[row].Visible += VisibleAt(slot);
        entry.Weight = WeightOf(entry, bytes);
        Clients.ExportJournal.OnChanged(this, slot, 1);
        Digest = unchecked(Digest - before + entry.Weight);
        _columns[(int)(next >> Dot.SequenceBits)]!.ReplaceDot(dot, next);
        return true;
    }

    /// <summary>Joins an actor in place if each side has one entry of it and theirs supersedes ours.</summary>
    private bool TryUpdateInPlace(
        DotColumn? mine, DotStore other, DotColumn? column, CausalContext known, CausalContext theirs)
    {
        if (_views.Count > 0 || mine is not { Only: > 0 } || column is not { Only: > 0 }
            || known.Covers(column.Only) || !theirs.Covers(mine.Only))
        {
            return false;
        }

        ref DotEntry entry = ref _entries[mine.OnlySlot];
        ref readonly DotEntry next = ref other._entries[column.OnlySlot];
        if (!IsSameObject(entry, other, next) || !new EntryPattern(entry, next).Matches(entry, next))
        {
            return false;
        }

        Digest = unchecked(Digest - entry.Weight + next.Weight);
        entry.Head = next.Head;
        mine.ReplaceDot(column.Only);
        return true;
    }

    /// <summary>
    /// Joins consecutive actors while each side has one entry of the actor, and theirs is the same, older, or a newer
    /// one of the same element.
    /// </summary>
    /// <returns>The first actor that needs the general join.</returns>
    private int JoinInPlace(DotStore other, ReadOnlySpan<ulong> known, ReadOnlySpan<ulong> theirs, int actor)
    {
        int actors = int.Min(int.Min(_columnCount, other._columnCount), int.Min(known.Length, theirs.Length));
        int from = actor - 1;
        while (actor > from && actor < actors)
        {
            from = actor;
            actor = IsUnchanged(other, actor, known[actor], theirs[actor])
                ? actor + 1
                : JoinMatching(other, known[..actors], theirs[..actors], actor);
        }

        return actor;
    }

    /// <summary>Whether the join trivially keeps an actor's only entry, or neither side has a column for it.</summary>
    private bool IsUnchanged(DotStore other, int actor, ulong known, ulong theirs)
    {
        if (_columns[actor] is not { } mine || other._columns[actor] is not { } column)
        {
            return _columns[actor] == other._columns[actor];
        }

        return mine.Only != 0 && column.Only != 0
            && (mine.Only == column.Only || (!Covers(theirs, mine.Only) && Covers(known, column.Only)));
    }

    /// <summary>Whether both entries belong to the same object, and ours is unmarked and inline.</summary>
    /// <remarks>Elements of sets and fields are excluded, because their counts and indexes must follow.</remarks>
    private bool IsSameObject(in DotEntry entry, DotStore other, in DotEntry next) =>
        entry.IsInline && entry.Mark == 0 && !ObjectItems.IsCounted(Objects[entry.Object].Kind)
        && Objects.IsSame(entry.Object, other.Objects, next.Object);

    /// <summary>Whether a dot's sequence is at most <paramref name="last"/>. False for dot 0.</summary>
    private static bool Covers(ulong last, ulong dot) => unchecked((dot & Dot.SequenceMax) - 1) < last;
}
