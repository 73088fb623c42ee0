using System;
using CoreEngine.Context;
using CoreEngine.IO.Snapshots;
using CoreEngine.Protocol;

namespace CoreEngine.Checkpoints;

/// <summary>Serves one member's requests for a certified snapshot, within the configured byte rate.</summary>
internal sealed class SnapshotUpload(GroupContext group, CheckpointOutbox outbox, uint replica)
{
    private readonly ShardContext _shard = group.Shard;
    private SnapshotSource? _source;
    private bool _isQueried;
    private long _next;
    private int _remaining;
    private long _activeNs;
    private long _sendAtNs;

    internal uint Replica => replica;

    internal ulong Index => _source?.File.Manifest.Index ?? ulong.MaxValue;

    internal bool HasExpired => _shard.Now >= ExpiryNs;

    internal long Deadline => (_isQueried || _remaining > 0) && _sendAtNs > _shard.Now ? _sendAtNs : ExpiryNs;

    private long ExpiryNs => long.Max(_activeNs, _sendAtNs) + _shard.ProposalTimeoutNs;

    /// <summary>Returns the time that a number of bytes takes at the configured rate.</summary>
    internal static long TransferNs(GroupContext group, long bytes) =>
        bytes * 1_000_000_000 / group.Options.Snapshots.SendBytesPerSecond;

    internal ReceiveResult Receive(MessageType type, ReadOnlySpan<byte> body)
    {
        _activeNs = _shard.Now;
        if (type == MessageType.SnapshotQuery)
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

        (_next, _remaining) = (address.Offset, ChunkAddress.Window);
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
        else if (_remaining > 0 && _source!.IsReady)
        {
            SendChunk(_source);
        }
    }

    internal void Close()
    {
        _source?.Close();
        _source = null;
        _remaining = 0;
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

        _ = outbox.TrySend(replica, MessageType.SnapshotOffer, default, certificate.Span);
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
            _remaining = 0;
            Charge(SnapshotFormat.ChunkBytesMax);
            return;
        }

        byte[] address = new ChunkAddress(Index, _next).ToBytes();
        if (!outbox.TrySend(replica, MessageType.SnapshotChunk, address, source.Bytes[..chunk.Size]))
        {
            _remaining = 0;
            return;
        }

        _next += chunk.Size;
        _remaining = _next < source.File.Manifest.FileBytes ? _remaining - 1 : 0;
        Charge(chunk.Size);
    }

    private void Charge(int bytes) => _sendAtNs = _shard.Now + TransferNs(group, bytes);
}
