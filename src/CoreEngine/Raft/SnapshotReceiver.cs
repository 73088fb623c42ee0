using System;
using System.Collections.Generic;
using CoreEngine.Context;
using CoreEngine.IO.Log;
using CoreEngine.IO.Snapshots;
using CoreEngine.IO.Transport;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Raft;

/// <summary>Receives a snapshot from the leader and writes it to disk.</summary>
/// <remarks>
/// Chunks are accepted in order and verified before they are written. The file gets its final name only if the whole
/// matches the manifest (Raft S39). A new leader with the identical snapshot resumes the transfer; any other snapshot
/// restarts it (S41).
/// </remarks>
internal sealed class SnapshotReceiver(
    ShardContext shard, GroupContext group, in SnapshotIdentity identity, in SnapshotManifest manifest)
{
    /// <summary>Bytes that the leader may have in flight beyond those written here.</summary>
    internal const long WindowBytes = 64 * SnapshotFormat.ChunkBytesMax;

    private readonly ShardContext _shard = shard;
    private readonly GroupContext _group = group;
    private readonly SnapshotManifest _manifest = manifest;
    private readonly SnapshotSink _sink = new SnapshotSink(shard.Snapshots, SnapshotFormat.IncomingOf(group.Id));
    private readonly Queue<byte[]> _queue = new();
    private long _expected = SnapshotFormat.FirstChunk;
    private uint _ordinal;
    private ulong _content;
    private uint _leader;
    private ulong _term;

    /// <summary>The sequence field of the leader's last frame: see <see cref="SnapshotSender"/>.</summary>
    private ulong _mark;
    private bool _isReplyOwed;
    private bool _hasReleases;

    internal SnapshotIdentity Identity { get; } = identity;

    /// <summary>The complete snapshot, once it is durable under its final name.</summary>
    internal SnapshotFile? File => _sink.File;

    /// <summary>The file was published, or the transfer was aborted and the file deleted.</summary>
    internal bool IsOver => _sink.State is SinkState.Published or SinkState.Closed;

    internal void Abort()
    {
        _queue.Clear();
        _sink.Abort();
    }

    /// <summary>Records the sending leader, which is now owed a progress reply.</summary>
    internal void RecordLeader(in FrameHeader header)
    {
        _leader = header.From;
        _term = header.Term;
        _mark = header.Sequence;
        _isReplyOwed = true;
    }

    /// <summary>Queues a chunk if it is the next one and is intact.</summary>
    internal void Take(long offset, ReadOnlySpan<byte> bytes)
    {
        if (offset != _expected || _sink.State != SinkState.Writing || _expected - _sink.Offset >= WindowBytes)
        {
            return;
        }

        bool isValid = SnapshotChunk.TryRead(bytes, out SnapshotChunk chunk, out _)
            && chunk.Ordinal == _ordinal
            && chunk.Size == bytes.Length;
        if (!isValid)
        {
            _shard.Counters.SnapshotChunksCorrupt++;
            return;
        }

        _queue.Enqueue(bytes.ToArray());
        _expected += bytes.Length;
        _ordinal++;
        _hasReleases |= chunk.Section == SnapshotSection.Releases;
        _content = chunk.ChainTo(_content);
    }

    /// <summary>Writes queued chunks and reports progress. Returns true if any work was done.</summary>
    internal bool Step()
    {
        bool any = false;
        while (_queue.Count > 0 && _sink.TryTake(out int slot) is { } slab)
        {
            byte[] chunk = _queue.Dequeue();
            chunk.CopyTo(slab.GetSpan());
            _sink.Write(slot, chunk.Length);
            _isReplyOwed = true;
            any = true;
        }

        bool isComplete = _sink.State == SinkState.Writing
            && _queue.Count == 0
            && _ordinal == _manifest.Chunks
            && _sink.IsOpen
            && _shard.Log.TryUseFeatures(LogFormat.FeaturesOfSnapshot(_hasReleases, _manifest.SessionsBytes));
        if (isComplete)
        {
            Complete();
            any = true;
        }

        if (_isReplyOwed)
        {
            _isReplyOwed = false;
            Reply(_sink.Offset);
            any = true;
        }

        return any;
    }

    private void Complete()
    {
        if (_content == _manifest.Content && _sink.Offset == _manifest.FileBytes)
        {
            _sink.Finish(_manifest);
        }
        else
        {
            _shard.Counters.SnapshotChunksCorrupt++;
            Abort();
        }
    }

    private void Reply(long next)
    {
        var body = new InstallReplyBody(Identity, _shard.Log.Identity.Incarnation, next);
        Reply(_shard, _group, (_leader, _term, _mark), body, _expected);
    }

    internal static void Reply(
        ShardContext shard,
        GroupContext group,
        (uint From, ulong Term, ulong Mark) last,
        in InstallReplyBody body,
        long received)
    {
        Span<byte> bytes = shard.Scratch.AsSpan(0, InstallReplyBody.Bytes);
        body.Write(bytes);
        const byte Type = (byte)MessageType.InstallReply;
        var frame = new FrameHeader(
            Type, 0, group.Id, shard.Replica, last.From, last.Term, last.Mark, (ulong)received);
        _ = shard.TrySend(Lane.Control, frame, bytes);
    }
}
