using System;
using System.Buffers;
using CoreEngine.Cli.KeyValue;
using CoreEngine.Cli.Resp;
using CoreEngine.Model;

namespace CoreEngine.Cli.Server;

/// <summary>A list of read commands, and their replies for a state of the store.</summary>
/// <remarks>Keys are copied, because the reader reuses its buffer. Not thread-safe.</remarks>
internal sealed class ReadCommands
{
    /// <summary>More than a reply takes apart from its values, for itself and for each key.</summary>
    private const int FramingBytes = 16;

    private readonly ArrayBufferWriter<byte> _keys = new(1024);
    private Entry[] _entries = new Entry[16];

    /// <summary>Where each key ends in the buffer; it begins where the one before it ends.</summary>
    private int[] _ends = new int[16];
    private int _keyCount;

    /// <summary>The store's slots for the keys of the MGET that is being answered.</summary>
    private int[] _slots = [];

    internal int Count { get; private set; }

    internal int KeyBytes => _keys.WrittenCount;

    internal void Add(CommandCode code, RespReader reader)
    {
        if (Count == _entries.Length)
        {
            Array.Resize(ref _entries, Count * 2);
        }

        _entries[Count++] = new Entry(code, _keyCount, reader.Count - 1);
        for (int i = 1; i < reader.Count; i++)
        {
            if (_keyCount == _ends.Length)
            {
                Array.Resize(ref _ends, _keyCount * 2);
            }

            _keys.Write(reader.Argument(i));
            _ends[_keyCount++] = _keys.WrittenCount;
        }
    }

    internal void Clear()
    {
        (Count, _keyCount) = (0, 0);
        _keys.ResetWrittenCount();
    }

    /// <summary>The most that the replies from this read on take, if each value grows by at most so much.</summary>
    internal long BoundOfReplies(int first, ValueSizes sizes, int growthBytes)
    {
        long bytes = 0;
        foreach (Entry entry in _entries.AsSpan(first..Count))
        {
            bytes += FramingBytes;
            for (int i = 0; entry.Code is CommandCode.Get or CommandCode.MGet && i < entry.KeyCount; i++)
            {
                bytes += FramingBytes + sizes.BoundOf(Key(entry.FirstKey + i)) + growthBytes;
            }
        }

        return bytes;
    }

    /// <summary>Writes one read's reply, if there is room for it.</summary>
    /// <param name="bytes">The length of the reply's values.</param>
    internal bool TryAnswer(int read, KeyValueStore store, RespWriter output, in Room room, out long bytes)
    {
        Entry entry = _entries[read];
        bytes = 0;
        switch (entry.Code)
        {
            case CommandCode.Get when store.TryGet(Key(entry.FirstKey), out ReadOnlySpan<byte> value):
                bytes = value.Length;
                if (!room.Takes(bytes))
                {
                    return false;
                }

                output.Bulk(value);
                return true;
            case CommandCode.Get:
                output.Null();
                return true;
            case CommandCode.MGet:
                return TryGetMany(store, entry, output, room, out bytes);
            case CommandCode.Ttl or CommandCode.PTtl:
                output.Integer(TimeToLive(store, entry));
                return true;
            case CommandCode.Exists:
                output.Integer(CountPresent(store, entry));
                return true;
            default:
                Invariant.Holds(entry.Code == CommandCode.DbSize);
                output.Integer(store.LiveCount);
                return true;
        }
    }

    /// <summary>Whether a key has expired by this replica's clock, but not yet by the log's.</summary>
    internal bool HasOverdueKey(KeyValueStore store)
    {
        long wallMs = ExpiryTicker.WallMs;
        for (int i = 0; i < _keyCount && store.Deadlines.NextMs <= wallMs; i++)
        {
            long deadline = store.Deadlines.Of(Key(i));
            if (deadline > store.NowMs && deadline <= wallMs)
            {
                return true;
            }
        }

        return false;
    }

    private bool TryGetMany(KeyValueStore store, in Entry entry, RespWriter output, in Room room, out long bytes)
    {
        if (_slots.Length < entry.KeyCount)
        {
            _slots = new int[_ends.Length];
        }

        bytes = 0;
        for (int i = 0; i < entry.KeyCount; i++)
        {
            _slots[i] = store.Find(Key(entry.FirstKey + i));
            bytes += _slots[i] < 0 ? 0 : store.ValueAt(_slots[i]).Length;
        }

        if (bytes > ServerLimits.MultiGetBytesMax)
        {
            output.Error("ERR the values exceed the limit of 4 MiB for one MGET; read fewer keys at a time"u8);
            return true;
        }

        if (!room.Takes(bytes))
        {
            return false;
        }

        output.Array(entry.KeyCount);
        foreach (int slot in _slots.AsSpan(0, entry.KeyCount))
        {
            if (slot >= 0)
            {
                output.Bulk(store.ValueAt(slot));
            }
            else
            {
                output.Null();
            }
        }

        return true;
    }

    /// <summary>Counts down by this replica's clock, because log time does not advance in an idle group.</summary>
    private long TimeToLive(KeyValueStore store, in Entry entry)
    {
        long deadline = store.Deadlines.Of(Key(entry.FirstKey));
        long leftMs = long.Max(0, deadline - long.Max(store.NowMs, ExpiryTicker.WallMs));
        return !store.TryGet(Key(entry.FirstKey), out _) ? -2
            : deadline == Deadlines.Never ? -1
            : entry.Code == CommandCode.PTtl ? leftMs
            : (leftMs + 500) / 1000;
    }

    private int CountPresent(KeyValueStore store, in Entry entry)
    {
        int present = 0;
        for (int i = 0; i < entry.KeyCount; i++)
        {
            present += store.TryGet(Key(entry.FirstKey + i), out _) ? 1 : 0;
        }

        return present;
    }

    private ReadOnlySpan<byte> Key(int number)
    {
        int from = number == 0 ? 0 : _ends[number - 1];
        return _keys.WrittenSpan[from.._ends[number]];
    }

    /// <summary>The memory for a reply after those that are buffered.</summary>
    /// <param name="MayDefer">The reply can as well wait until the buffered ones have been sent.</param>
    internal readonly record struct Room(TransferShare Share, int BufferedBytes, bool MayDefer)
    {
        internal bool Takes(long bytes) => Share.TryHold(BufferedBytes + bytes, MayDefer && BufferedBytes > 0);
    }

    private readonly record struct Entry(CommandCode Code, int FirstKey, int KeyCount);
}
