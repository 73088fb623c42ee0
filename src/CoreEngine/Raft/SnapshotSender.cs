using System;
using CoreEngine.Context;
using CoreEngine.IO.Snapshots;
using CoreEngine.IO.Transport;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Raft;

/// <summary>Sends a snapshot to one member: the manifest, then the chunks from the offset that it reports.</summary>
/// <remarks>
/// At most one window is in flight, and the byte rate is capped to leave network and disk for replication (Raft S46).
/// After a loss, sending resumes from the member's reported offset.
/// </remarks>
internal sealed class SnapshotSender
{
    private const long NsPerSecond = 1_000_000_000;

    /// <summary>Retries without progress after which the member counts as gone.</summary>
    private const int RetriesMax = 16;

    private readonly ShardContext _shard;
    private readonly GroupContext _group;
    private readonly SnapshotSource _source;
    private readonly SnapshotIdentity _identity;
    private readonly long _nsPerMiB;
    private readonly long _retryNs;
    private readonly long _timeoutNs;

    /// <summary>The next offset to send; 0 means the manifest.</summary>
    private long _next;

    /// <summary>The member has written everything before this offset; 0 until it replies.</summary>
    private long _reached;
    private long _movedNs;

    /// <summary>The highest offset that the member has ever reported, and when it first did.</summary>
    private long _most;
    private long _mostSinceNs;
    private long _paidUntilNs;
    private bool _isProbeSent;
    private bool _isHeld;

    internal SnapshotSender(ShardContext shard, GroupContext group, uint replica, SnapshotFile file)
    {
        _shard = shard;
        _group = group;
        Replica = replica;
        _source = new SnapshotSource(shard.Snapshots, file);
        SnapshotManifest manifest = file.Manifest;
        _identity = new SnapshotIdentity(manifest.Index, manifest.Term, manifest.Content, manifest.FileBytes);
        _nsPerMiB = NsPerSecond * 1024 / long.Max(1, group.Options.Snapshots.SendBytesPerSecond / 1024);
        _retryNs = shard.Options.ElectionMax.Ticks * 100;

        // At the capped rate one chunk may take longer than all the retries.
        _timeoutNs = (RetriesMax * _retryNs) + (SnapshotFormat.ChunkBytesMax * _nsPerMiB / (1024 * 1024));
        _movedNs = shard.Now;
        _mostSinceNs = shard.Now;
    }

    internal uint Replica { get; }

    /// <summary>The file that was newest when the transfer began.</summary>
    internal SnapshotFile File => _source.File;

    /// <summary>The local file is corrupt or unreadable.</summary>
    internal bool IsCorrupt { get; private set; }

    /// <summary>The member is making progress, so the log after this snapshot is kept for it.</summary>
    internal bool IsMoving => _shard.Now - _mostSinceNs < _timeoutNs;

    /// <summary>When the next retry or rate-limited send is due. Monotonic nanoseconds.</summary>
    internal long Deadline => long.Min(_movedNs + _retryNs, MaySend && !IsReading ? _paidUntilNs : long.MaxValue);

    // A disk read needs no deadline, because its completion wakes the shard.
    private bool IsReading => _reached != 0 && !_source.IsReady && _source.Errno == 0;

    private bool MaySend => !IsCorrupt
        && (_reached == 0 ? !_isProbeSent : _next < _identity.FileBytes)
        && _next - _reached < SnapshotReceiver.WindowBytes;

    /// <summary>Sends what the window and the rate allow. Returns true if any work was done.</summary>
    internal bool Step()
    {
        if (_shard.Now - _movedNs >= _retryNs)
        {
            _movedNs = _shard.Now;
            _next = 0;
            _reached = 0;
            _isProbeSent = false;
            _isHeld = false;
        }

        bool any = false;
        while (MaySend && _shard.Now >= _paidUntilNs && TrySend())
        {
            any = true;
        }

        return any;
    }

    /// <summary>Handles the member's progress report.</summary>
    internal void OnReply(in InstallReplyBody body)
    {
        if (body.Identity != _identity || body.Next == 0)
        {
            return;
        }

        if (_reached == 0)
        {
            _next = body.Next;
        }

        _mostSinceNs = body.Next > _most ? _shard.Now : _mostSinceNs;
        _most = long.Max(_most, body.Next);
        _movedNs = body.Next > _reached ? _shard.Now : _movedNs;
        _reached = long.Max(_reached, body.Next);
        _next = long.Max(_next, _reached);
    }

    internal void Close() => _source.Close();

    private bool TrySend()
    {
        if (_next == 0)
        {
            Span<byte> manifest = stackalloc byte[SnapshotManifest.Bytes];
            File.Manifest.Write(manifest);
            _isProbeSent = TrySend(manifest);
            return _isProbeSent;
        }

        if (_source.Errno != 0)
        {
            IsCorrupt = true;
            return false;
        }

        if (!_source.IsReady)
        {
            return false;
        }

        if (!_isHeld || _source.Offset != _next)
        {
            _isHeld = true;
            _source.Read(_next);
            return true;
        }

        if (!SnapshotChunk.TryRead(_source.Bytes, out SnapshotChunk chunk, out _))
        {
            IsCorrupt = true;
            return false;
        }

        if (!TrySend(_source.Bytes[..chunk.Size]))
        {
            return false;
        }

        _next += chunk.Size;
        return true;
    }

    private bool TrySend(ReadOnlySpan<byte> payload)
    {
        Span<byte> body = _shard.Scratch.AsSpan(0, InstallSnapshotBody.Bytes);
        new InstallSnapshotBody(_identity, _next).Write(body);
        var frame = new FrameHeader(
            (byte)MessageType.InstallSnapshot,
            0,
            _group.Id,
            _shard.Replica,
            Replica,
            _group.Core.Status.Term,
            0,
            _group.IdentityHash);
        if (!_shard.Transport.TrySend(Replica, Lane.Bulk, frame, body, payload))
        {
            // The link is full or down. Back off, so that replication goes first.
            _paidUntilNs = _shard.Now + (_retryNs / 8);
            return false;
        }

        _shard.FlushNeeded = true;
        _shard.Counters.FramesSent++;
        _paidUntilNs = long.Max(_paidUntilNs, _shard.Now) + (payload.Length * _nsPerMiB / (1024 * 1024));
        return true;
    }
}
