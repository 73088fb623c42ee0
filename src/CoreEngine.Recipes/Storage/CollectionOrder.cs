using System;
using System.Collections.Generic;
using System.Runtime.CompilerServices;

namespace CoreEngine.Recipes.Storage;

/// <summary>An old version: the timestamp from which no read needs it, and its key's queue.</summary>
/// <remarks>The order is by timestamp and then by key, so it is the same after a restore.</remarks>
internal readonly record struct OldVersion(ulong At, VersionQueue Queue) : IComparable<OldVersion>
{
    public int CompareTo(OldVersion other) =>
        At != other.At ? (At < other.At ? -1 : 1) : Queue.Key.CompareTo(other.Queue.Key);
}

/// <summary>The old versions of a group, in the order in which they are collected.</summary>
/// <remarks>Plain writes add them in that order, so only the others pay for a heap.</remarks>
internal sealed class CollectionOrder
{
    private const int PreloadCount = 32;

    private readonly Queue<OldVersion> _inOrder = new();

    /// <summary>Each is before <see cref="_last"/>, so this is empty if <see cref="_inOrder"/> is.</summary>
    private readonly PriorityQueue<bool, OldVersion> _late = new();

    /// <summary>The last one in <see cref="_inOrder"/>, unless that is empty.</summary>
    private OldVersion _last;

    /// <summary>How many of the first in <see cref="_inOrder"/> have been preloaded.</summary>
    private int _preloaded;

    internal OldVersion? First => _inOrder.Count == 0 ? null : FirstIfLate ?? _inOrder.Peek();

    private OldVersion? FirstIfLate =>
        _late.TryPeek(out _, out OldVersion late) && late.CompareTo(_inOrder.Peek()) < 0 ? late : null;

    internal void Add(OldVersion version)
    {
        if (_inOrder.Count == 0 || _last.CompareTo(version) <= 0)
        {
            _inOrder.Enqueue(_last = version);
        }
        else
        {
            _late.Enqueue(true, version);
        }
    }

    internal void RemoveFirst()
    {
        if (FirstIfLate is not null)
        {
            _ = _late.Dequeue();
            _late.ShrinkIfSparse();
            return;
        }

        _ = _inOrder.Dequeue();
        if (Shrinking.IsSparse(_inOrder.Count, _inOrder.Capacity))
        {
            _inOrder.TrimExcess();
        }

        if (--_preloaded <= 0)
        {
            _ = Preload();
        }
    }

    /// <summary>Reads what the next collections need, so that their cache misses overlap.</summary>
    /// <returns>A sum that keeps the compiler from removing the reads.</returns>
    [MethodImpl(MethodImplOptions.NoInlining)]
    private int Preload()
    {
        (int sum, _preloaded) = (0, 0);
        foreach ((_, VersionQueue queue) in _inOrder)
        {
            sum += queue.Count == 0 ? 0 : queue.Key.Length + (queue[0].Value?.Length ?? 0);
            if (++_preloaded == PreloadCount)
            {
                break;
            }
        }

        return sum;
    }
}
