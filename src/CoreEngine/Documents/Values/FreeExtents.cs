using System.Collections.Generic;

namespace CoreEngine.Documents;

/// <summary>Allocates ranges of a file by best fit, and merges the neighbours of a freed one. Not thread-safe.
/// </summary>
internal sealed class FreeExtents
{
    private readonly SortedSet<(uint Length, uint Start)> _bySize = [];

    /// <summary>The end of each free range by its start, and the reverse. No two of them touch.</summary>
    private readonly Dictionary<uint, uint> _otherEdge = [];

    /// <summary>Nothing at or above this is allocated. Position 0 never is.</summary>
    internal uint End { get; private set; } = 1;

    /// <returns>0 if the positions are used up.</returns>
    internal uint Allocate(uint length)
    {
        if (_bySize.Max.Length >= length)
        {
            (uint found, uint start) = _bySize.GetViewBetween((length, 0), _bySize.Max).Min;
            Remove(start, start + found);
            if (found > length)
            {
                Add(start + length, start + found);
            }

            return start;
        }

        if (length > uint.MaxValue - End)
        {
            return 0;
        }

        End += length;
        return End - length;
    }

    /// <returns>The free range that it has become part of.</returns>
    internal (uint Start, uint End) Free(uint start, uint length)
    {
        uint end = start + length;
        if (_otherEdge.TryGetValue(start, out uint before))
        {
            Remove(before, start);
            start = before;
        }

        if (_otherEdge.TryGetValue(end, out uint after))
        {
            Remove(end, after);
            end = after;
        }

        if (end == End)
        {
            End = start;
        }
        else
        {
            Add(start, end);
        }

        return (start, end);
    }

    private void Add(uint start, uint end)
    {
        _ = _bySize.Add((end - start, start));
        _otherEdge.Add(start, end);
        _otherEdge.Add(end, start);
    }

    private void Remove(uint start, uint end)
    {
        _ = _bySize.Remove((end - start, start));
        _ = _otherEdge.Remove(start);
        _ = _otherEdge.Remove(end);
    }
}
