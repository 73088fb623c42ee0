using System;
using System.Collections.Generic;
using CoreEngine.Context;
using CoreEngine.IO.Log;
using CoreEngine.IO.Snapshots;
using CoreEngine.IO.Transport;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Raft;

/// <summary>Receives a snapshot from the leader and writes it to disk.</summary>
/// <remarks>
/// Chunks are accepted in order and verified before they are written. The file gets its final name only if the whole
/// matches the manifest (Raft S39). A new leader with the identical snapshot resumes the transfer; any other snapshot
/// restarts it (S41).
/// </remarks>
internal sealed class SnapshotReceiver(
    ShardContext shard, SnapshotTransfers transfers, in SnapshotIdentity identity, in SnapshotManifest manifest)
{
    /// <summary>Bytes that the leader may have in flight beyond those written here.</summary>
    internal const long WindowBytes = 64 * SnapshotFormat.ChunkBytesMax;

    private readonly ShardContext _shard = shard;
    private readonly SnapshotManifest _manifest = manifest;
    private readonly SnapshotSink _sink = new(shard.Snapshots, SnapshotFormat.IncomingOf(manifest.Group));
    private readonly Queue<byte[]> _queue = new();
    private long _expected = SnapshotFormat.FirstChunk;
    private uint _ordinal;
    private ulong _content;
    private FrameHeader _lastFrame;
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
        _lastFrame = header;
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
            transfers.Reply(_lastFrame, Identity, _sink.Offset, _expected);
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
}
