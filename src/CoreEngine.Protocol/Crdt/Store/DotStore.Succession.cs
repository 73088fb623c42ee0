using System;
using CoreEngine.Model;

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
}
