using System;
using System.Buffers.Binary;
using CoreEngine.Protocol.Wire;
using CoreEngine.Typed.Rows;

namespace CoreEngine.Generated;

/// <summary>The keys of the rows that wait for their alarm, by the time of their run. Times are UTC ticks.</summary>
/// <remarks>Both maps are trees of bytes, so a million rows give the garbage collector little to trace.</remarks>
internal sealed class DueIndex
{
    /// <summary>From a key to the time of its run.</summary>
    private readonly RowTree _byKey = new();

    /// <summary>From that time and the key to the due time.</summary>
    private readonly RowTree _byTime = new();
    private readonly ByteBuffer _entry = new();

    /// <summary>When the next row is to run.</summary>
    internal long? First =>
        _byTime.From([]) is { Exists: true } it ? BinaryPrimitives.ReadInt64BigEndian(it.Key) : null;

    /// <param name="due">Null removes the key.</param>
    /// <param name="earliest">The row does not run before this time, and stays behind those that are due by then.
    /// </param>
    internal void Set(ReadOnlySpan<byte> key, long? due, long earliest = 0)
    {
        RowPlace known = _byKey.Find(key);
        if (known.Exists)
        {
            ReadOnlySpan<byte> former = EntryOf(BinaryPrimitives.ReadInt64BigEndian(known.Value), key);
            if (BinaryPrimitives.ReadInt64BigEndian(_byTime.Find(former).Value) == due)
            {
                return;
            }

            _byTime.Remove(former);
        }

        if (due is { } time)
        {
            Span<byte> value = stackalloc byte[sizeof(long)];
            BinaryPrimitives.WriteInt64BigEndian(value, time);
            ReadOnlySpan<byte> entry = EntryOf(long.Max(time, earliest), key);
            _byTime.Put(entry, value);
            _byKey.Put(key, entry[..sizeof(long)]);
        }
        else if (known.Exists)
        {
            _byKey.Remove(key);
        }
    }

    /// <summary>Removes the row of <see cref="First"/>.</summary>
    internal (byte[] Key, long Due) Take()
    {
        RowPlace first = _byTime.From([]);
        byte[] key = first.Key[sizeof(long)..].ToArray();
        long due = BinaryPrimitives.ReadInt64BigEndian(first.Value);
        _byTime.Remove(EntryOf(BinaryPrimitives.ReadInt64BigEndian(first.Key), key));
        _byKey.Remove(key);
        return (key, due);
    }

    private ReadOnlySpan<byte> EntryOf(long time, ReadOnlySpan<byte> key)
    {
        _entry.Clear();
        BinaryPrimitives.WriteInt64BigEndian(_entry.Take(sizeof(long)), time);
        _entry.Raw(key);
        return _entry.Written;
    }
}
