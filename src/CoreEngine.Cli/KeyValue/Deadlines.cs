using System;
using System.Collections.Generic;
using System.Collections.Immutable;
using System.Threading;

namespace CoreEngine.Cli.KeyValue;

/// <summary>When a key expires, in Unix milliseconds of log time.</summary>
internal readonly record struct Deadline(long Ms, byte[] Key);

/// <summary>The keys that expire, in an order that is the same on all replicas.</summary>
internal sealed class Deadlines
{
    internal const long Never = long.MaxValue;

    /// <summary>The memory of a tree node, a table entry and an array header.</summary>
    private const int EntryBytes = 160;

    private readonly Dictionary<byte[], long>.AlternateLookup<ReadOnlySpan<byte>> _byKey =
        new Dictionary<byte[], long>(new Comparer()).GetAlternateLookup<ReadOnlySpan<byte>>();

    /// <summary>A persistent tree, so that a snapshot need not copy it.</summary>
    private readonly ImmutableSortedSet<Deadline>.Builder _byTime =
        ImmutableSortedSet.CreateBuilder<Deadline>(new Comparer());

    private long _nextMs = Never;

    internal int Count => _byKey.Dictionary.Count;

    /// <summary>The earliest deadline. Any thread may read it.</summary>
    internal long NextMs => Volatile.Read(ref _nextMs);

    internal byte[] NextKey => _byTime.Min.Key;

    internal static int ChargeOf(int keyBytes) => EntryBytes + keyBytes;

    internal long Of(ReadOnlySpan<byte> key) => Count > 0 && _byKey.TryGetValue(key, out long ms) ? ms : Never;

    internal int CountDue(long nowMs)
    {
        int index = NextMs > nowMs ? 0 : _byTime.IndexOf(new Deadline(nowMs + 1, []));
        return index < 0 ? ~index : index;
    }

    /// <summary>Sets a key's deadline, or removes it for <see cref="Never"/>.</summary>
    /// <returns>The change in charged bytes.</returns>
    internal int Set(ReadOnlySpan<byte> key, long ms)
    {
        int before = Count;
        if (before > 0 && _byKey.Remove(key, out byte[]? stored, out long old))
        {
            _byTime.Remove(new Deadline(old, stored));
        }
        else if (ms == Never)
        {
            return 0;
        }
        else
        {
            stored = key.ToArray();
        }

        if (ms != Never)
        {
            _byKey.Dictionary.Add(stored, ms);
            _byTime.Add(new Deadline(ms, stored));
        }

        Volatile.Write(ref _nextMs, Count == 0 ? Never : _byTime.Min.Ms);
        return (Count - before) * ChargeOf(key.Length);
    }

    internal ImmutableSortedSet<Deadline> Capture() => _byTime.ToImmutable();

    internal void Clear()
    {
        _byKey.Dictionary.Clear();
        _byTime.Clear();
        Volatile.Write(ref _nextMs, Never);
    }

    private sealed class Comparer
        : IComparer<Deadline>, IEqualityComparer<byte[]>, IAlternateEqualityComparer<ReadOnlySpan<byte>, byte[]>
    {
        public int Compare(Deadline x, Deadline y) =>
            x.Ms != y.Ms ? x.Ms.CompareTo(y.Ms) : x.Key.AsSpan().SequenceCompareTo(y.Key);

        public bool Equals(byte[]? x, byte[]? y) => x.AsSpan().SequenceEqual(y);

        public bool Equals(ReadOnlySpan<byte> alternate, byte[] other) => alternate.SequenceEqual(other);

        public int GetHashCode(byte[] obj) => KeyValueHash.Of(obj).GetHashCode();

        public int GetHashCode(ReadOnlySpan<byte> alternate) => KeyValueHash.Of(alternate).GetHashCode();

        public byte[] Create(ReadOnlySpan<byte> alternate) => alternate.ToArray();
    }
}
