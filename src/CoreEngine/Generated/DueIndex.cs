using System;
using System.Buffers.Binary;
using System.Collections.Generic;
using CoreEngine.Model;
using CoreEngine.Protocol.Wire;
using CoreEngine.Typed.Rows;

namespace CoreEngine.Generated;

/// <summary>The keys of the rows that wait for their alarm, by the time of their run. Times are UTC ticks.</summary>
/// <remarks>A row is no object in either map, so a million rows give the garbage collector little to trace.</remarks>
internal sealed class DueIndex
{
    /// <summary>Room for so many rows is never given back.</summary>
    private const int KeptRows = 16 * 1024;

    /// <summary>From an entry, which is the time of a run and the key, to the due time.</summary>
    private readonly RowTree _byTime = new();

    /// <summary>Finds the time of a key's run from an entry with any time. A second tree would miss the CPU's cache
    /// several times as often.</summary>
    private readonly HashSet<Run>.AlternateLookup<ReadOnlySpan<byte>> _byKey;
    private readonly ByteBuffer _entry = new();

    internal DueIndex() =>
        _byKey = new HashSet<Run>(new RunComparer(_byTime)).GetAlternateLookup<ReadOnlySpan<byte>>();

    /// <summary>When the next row is to run.</summary>
    internal long? First =>
        _byTime.From([]) is { Exists: true } it ? BinaryPrimitives.ReadInt64BigEndian(it.Key) : null;

    /// <param name="due">Null removes the key.</param>
    /// <param name="earliest">The row does not run before this time, and stays behind those that are due by then.
    /// </param>
    internal void Set(ReadOnlySpan<byte> key, long? due, long earliest = 0)
    {
        if (_byKey.TryGetValue(Write(_entry, 0, key), out Run known))
        {
            ReadOnlySpan<byte> former = Write(_entry, known.Time, key);
            if (BinaryPrimitives.ReadInt64BigEndian(_byTime.Find(former).Value) == due)
            {
                return;
            }

            Remove(former);
        }

        if (due is { } time)
        {
            Span<byte> value = stackalloc byte[sizeof(long)];
            BinaryPrimitives.WriteInt64BigEndian(value, time);
            ReadOnlySpan<byte> entry = Write(_entry, long.Max(time, earliest), key);
            bool isAdded = _byKey.Add(entry);
            Invariant.Holds(isAdded);
            _byTime.Put(entry, value);
        }
    }

    /// <summary>Removes the row of <see cref="First"/>.</summary>
    internal (byte[] Key, long Due) Take()
    {
        RowPlace first = _byTime.From([]);
        byte[] key = first.Key[sizeof(long)..].ToArray();
        long due = BinaryPrimitives.ReadInt64BigEndian(first.Value);
        Remove(Write(_entry, BinaryPrimitives.ReadInt64BigEndian(first.Key), key));
        return (key, due);
    }

    private static ReadOnlySpan<byte> Write(ByteBuffer entry, long time, ReadOnlySpan<byte> key)
    {
        entry.Clear();
        BinaryPrimitives.WriteInt64BigEndian(entry.Take(sizeof(long)), time);
        entry.Raw(key);
        return entry.Written;
    }

    /// <remarks>The tree comes last, because the set looks there for the key.</remarks>
    private void Remove(ReadOnlySpan<byte> entry)
    {
        bool isRemoved = _byKey.Remove(entry);
        Invariant.Holds(isRemoved);
        _byTime.Remove(entry);
        if (_byKey.Set.Capacity / 4 > int.Max(_byKey.Set.Count, KeptRows))
        {
            _byKey.Set.TrimExcess(2 * _byKey.Set.Count);
        }
    }

    /// <summary>Two keys with the same hash and time have equal runs. The set then has both, and either serves.
    /// </summary>
    private readonly record struct Run(int KeyHash, long Time);

    /// <summary>A run belongs to a key if the tree has that key at the run's time.</summary>
    private sealed class RunComparer(RowTree byTime)
        : IEqualityComparer<Run>, IAlternateEqualityComparer<ReadOnlySpan<byte>, Run>
    {
        private readonly ByteBuffer _entry = new();

        public bool Equals(Run x, Run y) => x == y;

        public bool Equals(ReadOnlySpan<byte> alternate, Run other)
        {
            ReadOnlySpan<byte> entry = Write(_entry, other.Time, alternate[sizeof(long)..]);
            return byTime.From(entry) is { Exists: true } place && place.Key.SequenceEqual(entry);
        }

        public int GetHashCode(Run obj) => obj.KeyHash;

        public int GetHashCode(ReadOnlySpan<byte> alternate)
        {
            var hash = default(HashCode);
            hash.AddBytes(alternate[sizeof(long)..]);
            return hash.ToHashCode();
        }

        public Run Create(ReadOnlySpan<byte> alternate) =>
            new(GetHashCode(alternate), BinaryPrimitives.ReadInt64BigEndian(alternate));
    }
}
