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
/// Time alone sends nothing again. Each frame's sequence field marks how far the sender has got, and the member echoes
/// the last mark with the offset that it has received. A mark beyond that offset shows a loss. When nothing moves, the
/// manifest follows the chunks on their connection as a probe, so that the loss of the last chunk shows too.
/// </remarks>
internal sealed class SnapshotSender
{
    private const long NsPerSecond = 1_000_000_000;

    /// <summary>Probes without progress after which the member counts as gone.</summary>
    private const int RetriesMax = 16;

    /// <summary>The window before the path is measured.</summary>
    private const long WindowBytesMin = 8 * SnapshotFormat.ChunkBytesMax;

    /// <summary>A turn that comes this late does not lower the rate.</summary>
    private const long LatenessNsMax = 20_000_000;

    private readonly ShardContext _shard;
    private readonly GroupContext _group;
    private readonly SnapshotSource _source;
    private readonly SnapshotIdentity _identity;
    private readonly PeerPath _path;
    private readonly long _nsPerMiB;
    private readonly long _retryNs;
    private readonly long _timeoutNs;

    /// <summary>The next offset to send; 0 until the member replies.</summary>
    private long _next;

    /// <summary>The member has written everything before this offset; 0 until it replies.</summary>
    private long _reached;

    /// <summary>The member has received everything before this offset. _reached &lt;= _received &lt;= _next.</summary>
    private long _received;

    /// <summary>A mark less its offset. It grows with each rewind, so that older marks cause no second one.</summary>
    private long _markShift = 1;
    private long _windowBytes = WindowBytesMin;
    private long _probeAtNs;

    /// <summary>The highest offset that the member has ever reported, and when it first did.</summary>
    private long _most;
    private long _mostSinceNs;
    private long _paidUntilNs;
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
        _path = shard.Paths.Of(replica);
        (_probeAtNs, _mostSinceNs, _paidUntilNs) = (shard.Now, shard.Now, shard.Now);
    }

    internal uint Replica { get; }

    /// <summary>The file that was newest when the transfer began.</summary>
    internal SnapshotFile File => _source.File;

    /// <summary>The local file is corrupt or unreadable.</summary>
    internal bool IsCorrupt { get; private set; }

    /// <summary>The member is making progress, so the log after this snapshot is kept for it.</summary>
    internal bool IsMoving => _shard.Now - _mostSinceNs < _timeoutNs;

    /// <summary>When the next probe or rate-limited send is due. Monotonic nanoseconds.</summary>
    internal long Deadline => MaySend && !IsReading ? _paidUntilNs : long.Max(_probeAtNs, _paidUntilNs);

    // A disk read needs no deadline, because its completion wakes the shard.
    private bool IsReading => !_source.IsReady && _source.Errno == 0;

    private bool MaySend => !IsCorrupt && _reached != 0 && _next < _identity.FileBytes
        && _next - _received < _windowBytes && _next - _reached < SnapshotReceiver.WindowBytes;

    /// <summary>Sends what the window and the rate allow. Returns true if any work was done.</summary>
    internal bool Step()
    {
        bool any = _shard.Now >= long.Max(_probeAtNs, _paidUntilNs) && TryProbe();
        while (MaySend && _shard.Now >= _paidUntilNs && TrySendChunk())
        {
            any = true;
        }

        return any;
    }

    /// <summary>Handles the member's progress report.</summary>
    internal void OnReply(in FrameHeader header, in InstallReplyBody body)
    {
        if (body.Identity != _identity || body.Next == 0)
        {
            return;
        }

        long received = (long)ulong.Clamp(header.ReceivedBytes, (ulong)body.Next, (ulong)_identity.FileBytes);
        long marked = long.CreateSaturating(header.Sequence) - _markShift;
        bool isLost = marked > received && marked <= _next;
        if (isLost || _reached == 0)
        {
            _markShift += long.Max(_next - received, 0);
            (_next, _received, _reached) = (received, received, body.Next);
            Moved();
        }
        else if (received > _received || body.Next > _reached)
        {
            _path.Delivered(long.Max(received - _received, 0), _shard.Now);
            (_received, _reached) = (long.Max(_received, received), long.Max(_reached, body.Next));
            _next = long.Max(_next, _received);
            Moved();
        }

        _windowBytes = _path.TransferWindow(WindowBytesMin, SnapshotReceiver.WindowBytes);
    }

    internal void Close() => _source.Close();

    private void Moved()
    {
        _probeAtNs = _shard.Now + _retryNs + _path.RoundTripNs;
        _mostSinceNs = _received > _most ? _shard.Now : _mostSinceNs;
        _most = long.Max(_most, _received);
    }

    private bool TryProbe()
    {
        Span<byte> manifest = stackalloc byte[SnapshotManifest.Bytes];
        File.Manifest.Write(manifest);
        if (!TrySend(0, manifest, _next))
        {
            return false;
        }

        _probeAtNs = _shard.Now + _retryNs;
        return true;
    }

    private bool TrySendChunk()
    {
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

        if (!TrySend(_next, _source.Bytes[..chunk.Size], _next + chunk.Size))
        {
            return false;
        }

        _next += chunk.Size;
        return true;
    }

    private bool TrySend(long offset, ReadOnlySpan<byte> payload, long sent)
    {
        Span<byte> body = _shard.Scratch.AsSpan(0, InstallSnapshotBody.Bytes);
        new InstallSnapshotBody(_identity, offset).Write(body);
        var frame = new FrameHeader(
            (byte)MessageType.InstallSnapshot,
            0,
            _group.Id,
            _shard.Replica,
            Replica,
            _group.Core.Status.Term,
            (ulong)(sent + _markShift),
            _group.IdentityHash);
        if (!_shard.Transport.TrySend(Replica, Lane.Bulk, frame, body, payload))
        {
            // The link is full or down. Back off, so that replication goes first.
            _paidUntilNs = _shard.Now + (_retryNs / 8);
            return false;
        }

        _shard.FlushNeeded = true;
        _shard.Counters.FramesSent++;
        _paidUntilNs = long.Max(_paidUntilNs, _shard.Now - LatenessNsMax);
        _paidUntilNs += payload.Length * _nsPerMiB / (1024 * 1024);
        return true;
    }
}
