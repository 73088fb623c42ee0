using System;
using System.Collections.Generic;
using System.Runtime.InteropServices;
using CoreEngine.Protocol.Checkpoints;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Apply;

/// <summary>The applied entries with an outcome that their records do not show, such as being suppressed or rejected.
/// </summary>
/// <remarks>Shard's thread only.</remarks>
internal sealed class IndexRuns
{
    /// <summary>Beyond this many runs of consecutive entries, the older half is forgotten.</summary>
    internal const int RunsMax = 512 * 1024;

    /// <summary>Rising: the first index of each run, then the index after it.</summary>
    private readonly List<ulong> _bounds = [];

    /// <summary>Nothing is known about the entries up to this index.</summary>
    internal ulong KnownAfter { get; private set; }

    /// <param name="bounds">From <see cref="Within"/>.</param>
    /// <param name="index">An index in that range.</param>
    internal static bool Contains(ReadOnlySpan<ulong> bounds, ulong index) => CountThrough(bounds, index) % 2 == 1;

    internal bool Contains(ulong index) => Contains(CollectionsMarshal.AsSpan(_bounds), index);

    /// <summary>Records an index that is above all earlier ones.</summary>
    internal void Add(ulong index, ulong trimmed)
    {
        if (_bounds.Count > 0 && _bounds[^1] == index)
        {
            _bounds[^1]++;
            return;
        }

        if (_bounds.Count == _bounds.Capacity)
        {
            ForgetBelow(trimmed);
        }

        if (_bounds.Count == 2 * RunsMax)
        {
            ForgetBelow(_bounds[RunsMax]);
        }

        _bounds.Add(index);
        _bounds.Add(index + 1);
    }

    /// <summary>Copies the runs that overlap a range.</summary>
    internal ulong[] Within(ulong first, ulong last)
    {
        ReadOnlySpan<ulong> bounds = CollectionsMarshal.AsSpan(_bounds);
        return bounds[(CountThrough(bounds, first) & ~1)..((CountThrough(bounds, last) + 1) & ~1)].ToArray();
    }

    /// <summary>A snapshot has replaced the entries up to an index.</summary>
    internal void Reset(ulong index)
    {
        _bounds.Clear();
        KnownAfter = index;
    }

    internal void Write(ByteBuffer target, ulong trimmed)
    {
        ForgetBelow(trimmed);
        target.Varint(KnownAfter);
        target.Varint((ulong)_bounds.Count / 2);
        ulong previous = KnownAfter;
        foreach (ulong bound in _bounds)
        {
            target.Varint(bound - previous);
            previous = bound;
        }
    }

    /// <summary>Loads what was written when the applied index was <paramref name="index"/>.</summary>
    internal void Read(ref FieldReader reader, ulong index)
    {
        Reset(reader.Number(index));
        ulong previous = KnownAfter;
        for (ulong left = 2 * reader.Number(RunsMax); left > 0 && reader.IsValid; left--)
        {
            previous += reader.Number(index + 1 - previous);
            _bounds.Add(previous);
        }
    }

    /// <summary>Copies what is known about a range, for any thread.</summary>
    internal IndexRunsCopy Copy(ulong first, ulong last) => new(Within(first, last), KnownAfter);

    private static int CountThrough(ReadOnlySpan<ulong> bounds, ulong index)
    {
        int found = bounds.BinarySearch(index);
        return found < 0 ? ~found : found + 1;
    }

    private void ForgetBelow(ulong index)
    {
        int count = CountThrough(CollectionsMarshal.AsSpan(_bounds), index) & ~1;
        if (count > 0)
        {
            KnownAfter = _bounds[count - 1] - 1;
            _bounds.RemoveRange(0, count);
        }
    }
}

/// <summary>Part of an <see cref="IndexRuns"/>. The default knows every index, and contains none.</summary>
internal readonly record struct IndexRunsCopy(ulong[]? Bounds, ulong KnownAfter)
{
    internal bool Contains(ulong index) => IndexRuns.Contains(Bounds, index);
}
