using System;
using System.Numerics;

namespace CoreEngine.Protocol.Log;

/// <summary>Where records lie: chunks that are opened, filled, dropped and used again.</summary>
internal sealed partial class LogSuffix
{
    private bool TryReserve(int size, out Span<byte> target)
    {
        target = default;
        if ((_oldest > _newest || ChunkAt(_newest).Used + size > ChunkAt(_newest).Bytes.Length) && !TryOpenChunk(size))
        {
            return false;
        }

        if (LastIndex + 1 - FirstCached == (ulong)_places.Length)
        {
            GrowPlaces();
        }

        ref SuffixChunk chunk = ref ChunkAt(_newest);
        target = chunk.Bytes.AsSpan(chunk.Used, size);
        return true;
    }

    private void Take(ulong term, int size)
    {
        ref SuffixChunk chunk = ref ChunkAt(_newest);
        _terms.Append(term);
        _places[LastIndex & (ulong)(_places.Length - 1)] = new SuffixPosition(NewestSerial, chunk.Used);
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
        ChunkAt(_newest) = new SuffixChunk { Bytes = bytes, First = LastIndex + 1, Position = position };
        return true;
    }

    private bool TryTakeBuffer(int size, out byte[] bytes)
    {
        int wanted = SizeOfNextChunk(size);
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

    /// <summary>Twice the last chunk, so that a small group stays small and a busy one soon has full chunks.</summary>
    private int SizeOfNextChunk(int size)
    {
        if (size > _chunkBytes)
        {
            return size;
        }

        long grown = _oldest <= _newest ? ChunkAt(_newest).Bytes.Length * 2L : FirstChunkBytes;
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

    private void GrowPlaces()
    {
        var grown = new SuffixPosition[_places.Length * 2];
        for (ulong i = FirstCached; i <= LastIndex; i++)
        {
            grown[i & (ulong)(grown.Length - 1)] = _places[i & (ulong)(_places.Length - 1)];
        }

        _places = grown;
    }

    private void GrowChunks()
    {
        var grown = new SuffixChunk[_chunks.Length * 2];
        for (long i = _oldest; i <= _newest; i++)
        {
            grown[i & (grown.Length - 1)] = ChunkAt(i);
        }

        _chunks = grown;
    }
}
