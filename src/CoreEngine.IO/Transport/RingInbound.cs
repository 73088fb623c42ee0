using System;
using CoreEngine.IO.Ring;
using CoreEngine.Model;

namespace CoreEngine.IO.Transport;

/// <summary>Parses one connection's frames from io_uring receive buffers, in place if possible.</summary>
/// <remarks>
/// Shard's thread only. A frame that spans buffers is copied to a reassembly buffer, which grows with the bytes
/// received, never with the announced length. <see cref="FrameCodec"/> validates the header before the body is read.
/// </remarks>
internal sealed class RingInbound(UringNetwork network, int group, ulong clusterHash)
{
    private const int PartialBytesMin = 16 * 1024;

    private readonly UringNetwork _network = network;
    private readonly int _group = group;
    private readonly FrameRules _rules = FrameRules.ForMessages(clusterHash);

    /// <summary>A circular queue of buffers with unparsed bytes. It can hold every buffer of the group.</summary>
    private readonly Chunk[] _chunks = new Chunk[network.BuffersOf(group)];
    private int _first;
    private int _count;

    /// <summary>The reassembly buffer, which holds the start of an incomplete frame.</summary>
    private byte[] _partial = [];
    private int _partialBytes;

    /// <summary>The first buffer is fully parsed, but the last body returned may still point into it.</summary>
    private bool _isFirstSpent;
    private bool _isPoisoned;

    /// <summary>Bytes received but not yet parsed.</summary>
    internal int PendingBytes { get; private set; }

    internal int HeldBuffers => _count;

    /// <summary>Whether <see cref="TryRead"/> may make progress.</summary>
    internal bool Waiting => PendingBytes > 0 && !_isPoisoned;

    /// <summary>Appends a buffer that the ring has filled.</summary>
    internal void Add(int buffer, int length)
    {
        Invariant.Holds(_count < _chunks.Length);
        _chunks[(_first + _count) % _chunks.Length] = new Chunk { Buffer = buffer, Length = length };
        _count++;
        PendingBytes += length;
        if (_isPoisoned)
        {
            Clear();
        }
    }

    /// <summary>Discards all current and future input, after a bad frame.</summary>
    internal void Poison()
    {
        _isPoisoned = true;
        Clear();
    }

    /// <summary>Returns a fully parsed buffer to the ring. Invalidates the last body.</summary>
    internal void ReturnSpent()
    {
        if (_isFirstSpent)
        {
            _isFirstSpent = false;
            ReturnFirst();
        }
    }

    /// <summary>Returns all buffers to the ring.</summary>
    internal void Clear()
    {
        _isFirstSpent = false;
        while (_count > 0)
        {
            ReturnFirst();
        }

        PendingBytes = 0;
        _partialBytes = 0;
    }

    /// <summary>Copies bytes out instead of parsing frames, for a TLS connection.</summary>
    /// <returns>The bytes copied.</returns>
    internal int Read(Span<byte> target)
    {
        int copied = 0;
        while (_count > 0 && copied < target.Length)
        {
            ref Chunk chunk = ref _chunks[_first];
            int count = int.Min(chunk.Length - chunk.Start, target.Length - copied);
            _network.Bytes(_group, chunk.Buffer, chunk.Start, count).CopyTo(target[copied..]);
            chunk.Start += count;
            copied += count;
            if (chunk.Start == chunk.Length)
            {
                ReturnFirst();
            }
        }

        PendingBytes -= copied;
        return copied;
    }

    /// <summary>Takes the next frame.</summary>
    /// <param name="body">Valid until the next call.</param>
    internal FrameStatus TryRead(out FrameHeader header, out ReadOnlySpan<byte> body, out FrameFault fault)
    {
        ReturnSpent();
        header = default;
        body = default;
        fault = FrameFault.None;
        while (_count > 0)
        {
            ref Chunk chunk = ref _chunks[_first];
            ReadOnlySpan<byte> rest = _network.Bytes(_group, chunk.Buffer, chunk.Start, chunk.Length - chunk.Start);
            FrameStatus status;
            int used;
            if (_partialBytes == 0)
            {
                status = Parse(rest, out header, out body, out fault, out int wanted);
                used = status == FrameStatus.Frame ? wanted : rest.Length;
                if (status == FrameStatus.NeedMore)
                {
                    AppendPartial(rest);
                }
            }
            else
            {
                status = ParsePartial(rest, out header, out body, out fault, out used);
            }

            PendingBytes -= used;
            chunk.Start += used;
            bool isSpent = chunk.Start == chunk.Length;
            if (status != FrameStatus.NeedMore)
            {
                _isFirstSpent = isSpent;
                return status;
            }

            if (isSpent)
            {
                ReturnFirst();
            }
        }

        return FrameStatus.NeedMore;
    }

    /// <summary>Continues reassembling a frame.</summary>
    /// <param name="used">The bytes consumed from <paramref name="rest"/>.</param>
    private FrameStatus ParsePartial(
        ReadOnlySpan<byte> rest,
        out FrameHeader header,
        out ReadOnlySpan<byte> body,
        out FrameFault fault,
        out int used)
    {
        FrameStatus status = FrameStatus.NeedMore;
        header = default;
        body = default;
        fault = FrameFault.None;
        used = 0;

        // The first pass may complete the header, which gives the frame's length; the second copies the body.
        for (int pass = 0; pass < 2 && status == FrameStatus.NeedMore && used < rest.Length; pass++)
        {
            int wanted = FrameCodec.HeaderBytes;
            if (_partialBytes >= FrameCodec.HeaderBytes)
            {
                status = Parse(_partial.AsSpan(0, _partialBytes), out header, out body, out fault, out wanted);
                if (status == FrameStatus.Bad)
                {
                    return status;
                }
            }

            int count = int.Min(wanted - _partialBytes, rest.Length - used);
            AppendPartial(rest.Slice(used, count));
            used += count;
            status = Parse(_partial.AsSpan(0, _partialBytes), out header, out body, out fault, out _);
        }

        _partialBytes = status == FrameStatus.NeedMore ? _partialBytes : 0;
        return status;
    }

    /// <summary>Parses and validates the frame at the start of the bytes.</summary>
    /// <param name="wanted">The frame's length if its header is complete and valid; else the header's.</param>
    internal FrameStatus Parse(
        ReadOnlySpan<byte> bytes,
        out FrameHeader header,
        out ReadOnlySpan<byte> body,
        out FrameFault fault,
        out int wanted)
    {
        header = default;
        body = default;
        fault = FrameFault.None;
        wanted = FrameCodec.HeaderBytes;
        if (bytes.Length < FrameCodec.HeaderBytes)
        {
            return FrameStatus.NeedMore;
        }

        fault = FrameCodec.ReadHeader(bytes, _rules, out header, out int bodyLength, out uint checksum);
        if (fault != FrameFault.None)
        {
            return FrameStatus.Bad;
        }

        wanted += bodyLength;
        if (bytes.Length < wanted)
        {
            return FrameStatus.NeedMore;
        }

        body = bytes.Slice(FrameCodec.HeaderBytes, bodyLength);
        if (Crc32C.Compute(body) == checksum)
        {
            return FrameStatus.Frame;
        }

        body = default;
        fault = FrameFault.BodyChecksum;
        return FrameStatus.Bad;
    }

    private void AppendPartial(ReadOnlySpan<byte> bytes)
    {
        int needed = _partialBytes + bytes.Length;
        if (_partial.Length < needed)
        {
            int capacity = int.Max(PartialBytesMin, int.Max(needed, 2 * _partial.Length));
            byte[] larger = GC.AllocateUninitializedArray<byte>(int.Max(needed, int.Min(capacity, _rules.BytesMax)));
            _partial.AsSpan(0, _partialBytes).CopyTo(larger);
            _partial = larger;
        }

        bytes.CopyTo(_partial.AsSpan(_partialBytes));
        _partialBytes = needed;
    }

    private void ReturnFirst()
    {
        int buffer = _chunks[_first].Buffer;
        _first = (_first + 1) % _chunks.Length;
        _count--;
        _network.Return(_group, buffer);
    }

    private struct Chunk
    {
        internal int Buffer;

        /// <summary>The offset of the first unparsed byte.</summary>
        internal int Start;
        internal int Length;
    }
}
