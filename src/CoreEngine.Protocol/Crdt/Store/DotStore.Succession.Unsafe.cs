using System;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using CoreEngine.Model;

namespace CoreEngine.Protocol.Crdt;

/// <summary>
/// The inner loop for joining counters. Unsafe because redundant bounds checks took a sixth of its time.
/// </summary>
internal sealed partial class DotStore
{
    /// <summary>Updates consecutive actors in place while their entries match one pattern.</summary>
    /// <param name="known">One sequence per actor to visit; no longer than either store's column array.</param>
    /// <param name="theirs">Of the same length.</param>
    /// <param name="actor">The first actor.</param>
    /// <returns>The first actor that was not updated.</returns>
    [MethodImpl(MethodImplOptions.NoInlining | MethodImplOptions.AggressiveOptimization)]
    private int JoinMatching(DotStore other, ReadOnlySpan<ulong> known, ReadOnlySpan<ulong> theirs, int actor)
    {
        Invariant.Holds(
            known.Length == theirs.Length && known.Length <= _columns.Length && known.Length <= other._columns.Length);
        if (_columns[actor] is not { Only: > 0 } first || other._columns[actor] is not { Only: > 0 } otherFirst
            || !IsSameObject(_entries[first.OnlySlot], other, other._entries[otherFirst.OnlySlot]))
        {
            return actor;
        }

        var pattern = new EntryPattern(_entries[first.OnlySlot], other._entries[otherFirst.OnlySlot]);
        var change = default(WeightSum);
        ref DotColumn? columns = ref MemoryMarshal.GetArrayDataReference(_columns);
        ref DotColumn? otherColumns = ref MemoryMarshal.GetArrayDataReference(other._columns);
        ref DotEntry entries = ref MemoryMarshal.GetArrayDataReference(_entries);
        ref DotEntry successors = ref MemoryMarshal.GetArrayDataReference(other._entries);
        ref ulong knownHere = ref MemoryMarshal.GetReference(known);
        ref ulong knownThere = ref MemoryMarshal.GetReference(theirs);
        nint at = actor;
        for (; at < known.Length; at++)
        {
            DotColumn? mine = Unsafe.Add(ref columns, at);
            DotColumn? column = Unsafe.Add(ref otherColumns, at);
            if (mine is null || column is null)
            {
                break;
            }

            ulong dot = mine.Only;
            ulong next = column.Only;
            if (!Covers(Unsafe.Add(ref knownThere, at), dot)
                || (next & Dot.SequenceMax) <= Unsafe.Add(ref knownHere, at))
            {
                break;
            }

            ref DotEntry entry = ref Unsafe.Add(ref entries, mine.OnlySlot);
            ref readonly DotEntry successor = ref Unsafe.Add(ref successors, column.OnlySlot);
            if (!pattern.Matches(entry, successor))
            {
                break;
            }

            change.Add(successor.Head, entry.Head);
            entry.Head = successor.Head;
            mine.ReplaceDot(next);
        }

        Digest = unchecked(Digest + change.Total);
        return (int)at;
    }
}
