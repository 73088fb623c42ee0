using System;
using System.Buffers;
using System.Collections.Generic;

namespace CoreEngine.Typed.Json;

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

    /// <summary>Returns the bytes from an offset on. Writing may continue.</summary>
    internal ReadOnlySpan<byte> From(int start)
    {
        if (start < Length - _used)
        {
            // An outer format may write many values, and a join for each would copy the earlier ones each time.
            if (start > Length / 2)
            {
                return CopyFrom(start);
            }

            Join();
        }

        return _last.AsSpan(start - (Length - _used), Length - start);
    }

    /// <summary>Returns all bytes, which stay in memory while a copy of the state is read back from them.</summary>
    internal ReadOnlyMemory<byte> Finish()
    {
        if (_used < Length)
        {
            Join();
        }

        return WithoutWaste(JsonTree.LargeBytes);
    }

    private byte[] CopyFrom(int start)
    {
        byte[] copy = new byte[Length - start];
        int missing = copy.Length - _used;
        _last.AsSpan(0, _used).CopyTo(copy.AsSpan(missing));
        for (int index = _filled.Count - 1; missing > 0; index--)
        {
            int count = int.Min(missing, _filled[index].Length);
            missing -= count;
            _filled[index].Span[^count..].CopyTo(copy.AsSpan(missing));
        }

        return copy;
    }

    private ReadOnlyMemory<byte> WithoutWaste(int tolerated)
    {
        ReadOnlyMemory<byte> written = _last.AsMemory(0, _used);
        return _last.Length - _used > int.Max(tolerated, _used / 4) ? written.ToArray() : written;
    }

    /// <summary>Leaves some space, because an outer format may go on to write many more values.</summary>
    private void Join()
    {
        _filled.Add(_last.AsMemory(0, _used));
        _last = new byte[long.Min(Length * 17L / 16, Array.MaxLength)];
        _used = 0;
        foreach (ReadOnlyMemory<byte> chunk in _filled)
        {
            chunk.CopyTo(_last.AsMemory(_used));
            _used += chunk.Length;
        }

        _filled.Clear();
    }
}
