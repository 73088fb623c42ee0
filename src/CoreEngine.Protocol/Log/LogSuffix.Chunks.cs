using System;
using System.Numerics;
using CoreEngine.Model;

namespace CoreEngine.Protocol.Log;

/// <summary>Allocation and reuse of the chunks that hold records.</summary>
internal sealed partial class LogSuffix
{
    /// <summary>A chunk that fills in fewer turns is too small: its end splits a batch into two messages.</summary>
    private const int FillTurnsMin = 12;

    /// <summary>If this many chunks are in use, the next one is larger.</summary>
    private const int SmallChunksMax = 4;

    /// <summary>Prefetches the memory that the next append and apply will read.</summary>
    /// <returns>A value without meaning, which keeps the compiler from removing the reads.</returns>
    internal int Prefetch()
    {
        if (_oldest > _newest)
        {
            return 0;
        }

        ref SuffixChunk chunk = ref ChunkAt(_newest);
        return _positions[LastIndex & (ulong)(_positions.Length - 1)].Offset
            ^ chunk.Bytes[int.Max(0, chunk.Used - 1)]
            ^ chunk.Bytes[int.Min(chunk.Bytes.Length - 1, chunk.Used + RecordHeader.Bytes)];
    }

    private bool TryReserve(int size, out Span<byte> target)
    {
        target = default;
        if ((_oldest > _newest || ChunkAt(_newest).Used + size > ChunkAt(_newest).Bytes.Length) && !TryOpenChunk(size))
        {
            return false;
        }

        if (LastIndex + 1 - FirstCached == (ulong)_positions.Length)
        {
            GrowPositions();
        }

        ref SuffixChunk chunk = ref ChunkAt(_newest);
        target = chunk.Bytes.AsSpan(chunk.Used, size);
        return true;
    }

    private void Take(ulong term, int size)
    {
        ref SuffixChunk chunk = ref ChunkAt(_newest);
        _terms.Append(term);
        _positions[LastIndex & (ulong)(_positions.Length - 1)] = new SuffixPosition(NewestSerial, chunk.Used);
        chunk.Used += size;
    }

    private bool TryOpenChunk(int size)
    {
        if (!TryTakeBuffer(size, out byte[] bytes))
        {
            return false;
        }

        bool any = _oldest <= _newest;
        long position = any ? ChunkAt(_newest).Position + ChunkAt(_newest).Used : 0;
        if (_newest + 1 - _oldest == _chunks.Length)
        {
            GrowChunks();
        }

        _newest++;
        _fillTurns = 0;
        ChunkAt(_newest) = new SuffixChunk { Bytes = bytes, First = LastIndex + 1, Position = position };
        return true;
    }

    private bool TryTakeBuffer(int size, out byte[] bytes)
    {
        int wanted = SizeOfNextChunk(size);
        if (TryReuseOldest(wanted, out bytes))
        {
            return true;
        }

        while (true)
        {
            if (_spareCount > 0 && size <= _chunkBytes && _heldBytes <= _limitBytes)
            {
                bytes = _spares[--_spareCount];
                return true;
            }

            if (_heldBytes + wanted <= _limitBytes)
            {
                _heldBytes += wanted;
                bytes = new byte[wanted];
                return true;
            }

            if (_spareCount > 0)
            {
                _spares[--_spareCount] = [];
                _heldBytes -= _chunkBytes;
            }
            else if (!TryDropOldest())
            {
                bytes = [];
                return false;
            }
        }
    }

    /// <summary>Drops unneeded chunks until one has the wanted size. Full-size ones become spares.</summary>
    private bool TryReuseOldest(int wanted, out byte[] bytes)
    {
        while (IsOldestUnneeded())
        {
            bytes = ChunkAt(_oldest).Bytes;
            if (!TryDropOldest() || bytes.Length == _chunkBytes)
            {
                break;
            }

            if (bytes.Length == wanted && _heldBytes + wanted <= _limitBytes)
            {
                _heldBytes += wanted;
                return true;
            }
        }

        bytes = [];
        return false;
    }

    /// <summary>The newest chunk always stays, for a follower that is slightly behind after a failover.</summary>
    private bool IsOldestUnneeded() => _oldest < _newest && ChunkLast(_oldest) <= _unneeded
        && ChunkAt(_newest).Position + ChunkAt(_newest).Used - ChunkAt(_oldest + 1).Position >= _keptBytes;

    /// <summary>Chunks stay small under light load and double under heavy load.</summary>
    private int SizeOfNextChunk(int size)
    {
        if (size > _chunkBytes)
        {
            return size;
        }

        long last = _oldest <= _newest ? ChunkAt(_newest).Bytes.Length : 0;
        bool grows = _fillTurns < FillTurnsMin || last < _keptBytes / 2
            || (_newest + 1 - _oldest >= SmallChunksMax && !IsOldestUnneeded());
        long grown = long.Max(FirstChunkBytes, grows ? 2 * last : last);
        return (int)long.Min(long.Max(grown, BitOperations.RoundUpToPowerOf2((uint)size)), _chunkBytes);
    }

    private bool TryDropOldest()
    {
        if (_oldest > _newest)
        {
            return false;
        }

        ulong last = ChunkLast(_oldest);
        if (last > _released || last >= _pinned)
        {
            return false;
        }

        Drop(ref ChunkAt(_oldest));
        _oldest++;
        FirstCached = last + 1;
        return true;
    }

    private void Drop(ref SuffixChunk chunk)
    {
        if (chunk.Bytes.Length == _chunkBytes)
        {
            if (_spareCount == _spares.Length)
            {
                Array.Resize(ref _spares, int.Max(4, _spares.Length * 2));
            }

            _spares[_spareCount++] = chunk.Bytes;
        }
        else
        {
            _heldBytes -= chunk.Bytes.Length;
        }

        chunk = default;
    }

    private void GrowPositions()
    {
        var grown = new SuffixPosition[int.Max(FirstPositions, _positions.Length * 2)];
        for (ulong i = FirstCached; i <= LastIndex; i++)
        {
            grown[i & (ulong)(grown.Length - 1)] = _positions[i & (ulong)(_positions.Length - 1)];
        }

        _positions = grown;
    }

    private void GrowChunks()
    {
        var grown = new SuffixChunk[int.Max(1, _chunks.Length * 2)];
        for (long i = _oldest; i <= _newest; i++)
        {
            grown[i & (grown.Length - 1)] = ChunkAt(i);
        }

        _chunks = grown;
    }
}
