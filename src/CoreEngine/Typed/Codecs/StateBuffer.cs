using System;
using System.Buffers;
using System.Collections.Generic;

namespace CoreEngine.Typed.Codecs;

/// <summary>Collects a serialized state in about twice its size. An array that doubles needs three times that.
/// </summary>
internal sealed class StateBuffer(int capacity) : IBufferWriter<byte>
{
    private const int ChunkBytes = 1024 * 1024;

    private readonly List<ReadOnlyMemory<byte>> _filled = [];
    private byte[] _last = new byte[capacity];
    private int _used;

    internal int Length { get; private set; }

    public void Advance(int count)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(count);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(count, _last.Length - _used);
        if (count > Array.MaxLength - Length)
        {
            throw new InsufficientMemoryException("A typed state must serialize to less than 2 GiB.");
        }

        _used += count;
        Length += count;
    }

    public Memory<byte> GetMemory(int sizeHint = 0)
    {
        if (_last.Length - _used < int.Max(sizeHint, 1))
        {
            _filled.Add(WithoutWaste(tolerated: 0));
            _last = new byte[int.Max(sizeHint, int.Clamp(Length, 1, ChunkBytes))];
            _used = 0;
        }

        return _last.AsMemory(_used);
    }

    public Span<byte> GetSpan(int sizeHint = 0) => GetMemory(sizeHint).Span;

    /// <summary>Returns all bytes, which stay in memory while a copy of the state is read back from them.</summary>
    internal ReadOnlyMemory<byte> Finish()
    {
        if (_used < Length)
        {
            Join();
        }

        return WithoutWaste(tolerated: ChunkBytes);
    }

    private ReadOnlyMemory<byte> WithoutWaste(int tolerated)
    {
        ReadOnlyMemory<byte> written = _last.AsMemory(0, _used);
        return _last.Length - _used > int.Max(tolerated, _used / 4) ? written.ToArray() : written;
    }

    private void Join()
    {
        _filled.Add(_last.AsMemory(0, _used));
        _last = new byte[Length];
        _used = 0;
        foreach (ReadOnlyMemory<byte> chunk in _filled)
        {
            chunk.CopyTo(_last.AsMemory(_used));
            _used += chunk.Length;
        }

        _filled.Clear();
    }
}
