using System;
using CoreEngine.IO.Ring;
using CoreEngine.Model;

namespace CoreEngine.IO.Transport;

/// <summary>The way in of one connection that a ring receives: cuts frames from the ring's buffers, in place where a
/// frame lies in one of them.</summary>
/// <remarks>
/// Shard's thread only. A frame that goes on in the next buffer is gathered in memory of this connection, which grows
/// with what has come, never with what was announced. Checks are those of <see cref="FrameCodec"/>: length, header,
/// kind, before a byte of a body is looked at.
/// </remarks>
internal sealed class RingInbound
{
    private const int GatheredBytesMin = 16 * 1024;

    private readonly UringNetwork _network;
    private readonly int _group;
    private readonly FrameRules _rules;

    /// <summary>Buffers that hold what was not cut yet, in order: a ring with a place for every buffer of the
    /// group.</summary>
    private readonly Chunk[] _chunks;
    private int _first;
    private int _count;

    /// <summary>Start of a frame whose end has not come.</summary>
    private byte[] _gathered = [];
    private int _gatheredBytes;

    /// <summary>The body that was handed out last lies in the first buffer, of which nothing else is left.</summary>
    private bool _isFirstSpent;
    private bool _isPoisoned;

    internal RingInbound(UringNetwork network, int group, ulong clusterHash)
    {
        _network = network;
        _group = group;
        _rules = FrameRules.ForMessages(clusterHash);
        _chunks = new Chunk[network.BuffersOf(group)];
    }

    /// <summary>Bytes that came and were not cut.</summary>
    internal int PendingBytes { get; private set; }

    /// <summary>Buffers that are held here.</summary>
    internal int HeldBuffers => _count;

    /// <summary>True when <see cref="TryRead"/> is worth a call.</summary>
    internal bool Waiting => PendingBytes > 0 && !_isPoisoned;

    /// <summary>The ring has received into a buffer.</summary>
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

    /// <summary>Nothing after a bad frame counts.</summary>
    internal void Poison()
    {
        _isPoisoned = true;
        Clear();
    }

    /// <summary>The last body was used: its buffer goes back.</summary>
    internal void GiveBackSpent()
    {
        if (_isFirstSpent)
        {
            _isFirstSpent = false;
            GiveBackFirst();
        }
    }

    /// <summary>Gives all buffers back.</summary>
    internal void Clear()
    {
        _isFirstSpent = false;
        while (_count > 0)
        {
            GiveBackFirst();
        }

        PendingBytes = 0;
        _gatheredBytes = 0;
    }

    /// <summary>Copies bytes out instead of cutting frames, for a connection whose bytes are encrypted.</summary>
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
                GiveBackFirst();
            }
        }

        PendingBytes -= copied;
        return copied;
    }

    /// <summary>Takes the next frame.</summary>
    /// <param name="body">Valid until the next call.</param>
    internal FrameStatus TryRead(out FrameHeader header, out ReadOnlySpan<byte> body, out FrameFault fault)
    {
        GiveBackSpent();
        header = default;
        body = default;
        fault = FrameFault.None;
        while (_count > 0)
        {
            ref Chunk chunk = ref _chunks[_first];
            ReadOnlySpan<byte> rest = _network.Bytes(_group, chunk.Buffer, chunk.Start, chunk.Length - chunk.Start);
            FrameStatus status;
            int used;
            if (_gatheredBytes == 0)
            {
                status = Cut(rest, out header, out body, out fault, out int wanted);
                used = status == FrameStatus.Frame ? wanted : rest.Length;
                if (status == FrameStatus.NeedMore)
                {
                    Gather(rest);
                }
            }
            else
            {
                status = CutGathered(rest, out header, out body, out fault, out used);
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
                GiveBackFirst();
            }
        }

        return FrameStatus.NeedMore;
    }

    /// <summary>Completes the gathered frame with bytes that follow it.</summary>
    /// <param name="used">Bytes of <paramref name="rest"/> that belong to it.</param>
    private FrameStatus CutGathered(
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

        // Twice at most: up to the end of the header, which tells how much the frame wants, then up to its end.
        for (int pass = 0; pass < 2 && status == FrameStatus.NeedMore && used < rest.Length; pass++)
        {
            int wanted = FrameCodec.HeaderBytes;
            if (_gatheredBytes >= FrameCodec.HeaderBytes)
            {
                status = Cut(_gathered.AsSpan(0, _gatheredBytes), out header, out body, out fault, out wanted);
                if (status == FrameStatus.Bad)
                {
                    return status;
                }
            }

            int count = int.Min(wanted - _gatheredBytes, rest.Length - used);
            Gather(rest.Slice(used, count));
            used += count;
            status = Cut(_gathered.AsSpan(0, _gatheredBytes), out header, out body, out fault, out _);
        }

        _gatheredBytes = status == FrameStatus.NeedMore ? _gatheredBytes : 0;
        return status;
    }

    /// <summary>Judges the frame at the start of some bytes.</summary>
    /// <param name="wanted">Bytes of the whole frame, as soon as its header is there and good.</param>
    internal FrameStatus Cut(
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

    private void Gather(ReadOnlySpan<byte> bytes)
    {
        int needed = _gatheredBytes + bytes.Length;
        if (_gathered.Length < needed)
        {
            int room = int.Max(GatheredBytesMin, int.Max(needed, 2 * _gathered.Length));
            byte[] larger = GC.AllocateUninitializedArray<byte>(int.Max(needed, int.Min(room, _rules.BytesMax)));
            _gathered.AsSpan(0, _gatheredBytes).CopyTo(larger);
            _gathered = larger;
        }

        bytes.CopyTo(_gathered.AsSpan(_gatheredBytes));
        _gatheredBytes = needed;
    }

    private void GiveBackFirst()
    {
        int buffer = _chunks[_first].Buffer;
        _first = (_first + 1) % _chunks.Length;
        _count--;
        _network.Return(_group, buffer);
    }

    private struct Chunk
    {
        internal int Buffer;

        /// <summary>First byte that was not cut.</summary>
        internal int Start;
        internal int Length;
    }
}
