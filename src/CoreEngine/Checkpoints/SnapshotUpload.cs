using System;
using System.Collections.Generic;
using CoreEngine.Context;
using CoreEngine.IO.Snapshots;
using CoreEngine.IO.Transport;
using CoreEngine.Protocol;

namespace CoreEngine.Checkpoints;

/// <summary>Serves one member's requests for a certified snapshot, within the configured byte rate.</summary>
/// <remarks>A request without a window starts the transfer again, with eight chunks from its offset. One with a
/// window acknowledges the chunks before its offset, and sends none again. One with a probe number is answered, behind
/// the chunks, with that number and the bare address of the next chunk.</remarks>
internal sealed class SnapshotUpload(GroupContext group, CheckpointOutbox outbox, uint replica)
{
    /// <summary>A turn that comes this late does not lower the rate.</summary>
    private const long LatenessNsMax = 2_000_000;

    private readonly ShardContext _shard = group.Shard;

    /// <summary>The offsets of the chunks that were sent and not acknowledged.</summary>
    private readonly Queue<long> _inflight = new();
    private SnapshotSource? _source;
    private bool _isQueried;
    private long _next;
    private int _window;
    private ulong _probe;
    private long _activeNs;
    private long _sendAtNs;

    internal uint Replica => replica;

    internal ulong Index => _source?.File.Manifest.Index ?? ulong.MaxValue;

    internal bool HasExpired => _shard.Now >= ExpiryNs;

    internal long Deadline => (_isQueried || _probe != 0 || MaySend) && _sendAtNs > _shard.Now ? _sendAtNs : ExpiryNs;

    private bool MaySend => _inflight.Count < _window && _next < _source!.File.Manifest.FileBytes;

    private long ExpiryNs => long.Max(_activeNs, _sendAtNs) + _shard.ProposalTimeoutNs;

    /// <summary>Returns the time that a number of bytes takes at the configured rate.</summary>
    internal static long TransferNs(GroupContext group, long bytes) =>
        bytes * 1_000_000_000 / group.Options.Snapshots.SendBytesPerSecond;

    internal ReceiveResult Receive(in FrameHeader header, ReadOnlySpan<byte> body)
    {
        _activeNs = _shard.Now;
        if ((MessageType)header.Type == MessageType.SnapshotQuery)
        {
            _isQueried = true;
            return ReceiveResult.Accepted;
        }

        if (ChunkAddress.Read(body) is not { Offset: >= SnapshotFormat.FirstChunk } address)
        {
            return ReceiveResult.Malformed;
        }

        if (_source is null || address.Index != Index || address.Offset >= _source.File.Manifest.FileBytes)
        {
            return ReceiveResult.Stale;
        }

        if (header.ChunkWindow == 0)
        {
            _inflight.Clear();
            (_next, _window) = (address.Offset, ChunkAddress.Window);
            return ReceiveResult.Accepted;
        }

        while (_inflight.TryPeek(out long offset) && offset < address.Offset)
        {
            _ = _inflight.Dequeue();
        }

        _window = _next == 0 ? 0 : (int)ulong.Min(header.ChunkWindow, ChunkAddress.WindowMax);
        _probe = header.Correlation;
        return ReceiveResult.Accepted;
    }

    internal void Step()
    {
        if (_shard.Now < _sendAtNs || _source is { IsReady: false, Errno: 0 })
        {
            return;
        }

        if (_isQueried)
        {
            Offer();
        }
        else if (_probe != 0)
        {
            byte[] address = new ChunkAddress(Index, _next).ToBytes();
            _ = outbox.TrySend(replica, MessageType.SnapshotChunk, address, probe: _probe);
            _probe = 0;
            Charge(SnapshotFormat.FirstChunk);
        }
        else if (MaySend && _source!.IsReady)
        {
            SendChunk(_source);
        }
    }

    internal void Close()
    {
        _source?.Close();
        _source = null;
        (_next, _window, _probe) = (0, 0, 0);
    }

    private void Offer()
    {
        _isQueried = false;
        Close();
        ReadOnlyMemory<byte> certificate = default;
        if (_shard.Snapshots.Newest(group.Id) is { Certificate.IsEmpty: false } file)
        {
            // The open file stays readable after a newer snapshot replaces it.
            _source = new SnapshotSource(_shard.Snapshots, file);
            certificate = file.Certificate;
        }

        _ = outbox.TrySend(replica, MessageType.SnapshotOffer, default, certificate.Span, ChunkAddress.WindowMax);
        Charge(int.Max(certificate.Length, SnapshotFormat.ChunkBytesMax));
    }

    private void SendChunk(SnapshotSource source)
    {
        if (source.Offset != _next)
        {
            // Reads are charged too, because a member could request offsets at which nothing is sent.
            source.Read(_next);
            Charge(SnapshotFormat.FirstChunk);
            return;
        }

        // The member chose the offset, so a bad chunk does not show that the file is corrupt. Scrubbing finds that.
        if (!SnapshotChunk.TryRead(source.Bytes, out SnapshotChunk chunk, out _))
        {
            _window = 0;
            Charge(SnapshotFormat.ChunkBytesMax);
            return;
        }

        byte[] address = new ChunkAddress(Index, _next).ToBytes();
        if (!outbox.TrySend(replica, MessageType.SnapshotChunk, address, source.Bytes[..chunk.Size]))
        {
            _sendAtNs = _shard.Now + outbox.HeartbeatNs;
            return;
        }

        _inflight.Enqueue(_next);
        _next += chunk.Size;
        Charge(chunk.Size);
    }

    private void Charge(int bytes) =>
        _sendAtNs = long.Max(_sendAtNs, _shard.Now - LatenessNsMax) + TransferNs(group, bytes);
}
