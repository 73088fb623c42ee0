using System.Collections.Generic;
using CoreEngine.Context;
using CoreEngine.IO.Snapshots;
using CoreEngine.Model;

namespace CoreEngine.Feed;

/// <summary>One consumer's read of a snapshot file. Only the shard touches its state.</summary>
internal sealed class SnapshotRead(SnapshotFile file)
{
    internal SnapshotFile File => file;

    internal SnapshotSource? Source { get; set; }

    /// <summary>The offset of the next chunk.</summary>
    internal long Offset { get; set; } = SnapshotFormat.FirstChunk;

    /// <summary>Waits for the next chunk; null while the consumer is busy.</summary>
    internal FeedCompletion<byte[]>? Waiter { get; set; }

    /// <summary>When the consumer got its last chunk. Monotonic nanoseconds.</summary>
    internal long IdleSince { get; set; }
}

/// <summary>Reads snapshot chunks for a group's feed consumers. Shard's thread only.</summary>
/// <remarks>An open file stays readable after a newer snapshot has replaced it, but also keeps its disk space. It is
/// therefore closed when its consumer pauses or the disk fills up, and opened again if it is still the newest.
/// </remarks>
internal sealed class FeedSnapshots(GroupContext group, FeedBudget budget)
{
    private const long PauseNsMax = 30_000_000_000;

    private readonly List<SnapshotRead> _reads = [];

    internal bool IsBusy => _reads.Exists(static read => read.Waiter is not null);

    /// <summary>Monotonic nanoseconds.</summary>
    internal long Deadline
    {
        get
        {
            long deadline = long.MaxValue;
            foreach (SnapshotRead read in _reads)
            {
                deadline = read.Waiter is null ? long.Min(deadline, read.IdleSince + PauseNsMax) : deadline;
            }

            return deadline;
        }
    }

    internal SnapshotFile? Newest => group.Shard.Snapshots.Newest(group.Id);

    /// <summary>Asks for the next chunk. The result is null if the file is gone or unreadable.</summary>
    internal void Request(SnapshotRead read, FeedCompletion<byte[]> waiter)
    {
        read.Waiter = waiter;
        if (read.Source is null)
        {
            _reads.Add(read);
        }
    }

    internal void Close(SnapshotRead read, Refusal refusal = default)
    {
        _ = _reads.Remove(read);
        budget.SnapshotFiles += read.Source is null ? 0 : 1;
        read.Source?.Close();
        read.Waiter?.Refuse(refusal);
        (read.Source, read.Waiter) = (null, null);
    }

    internal bool Step()
    {
        bool any = false;
        for (int i = _reads.Count - 1; i >= 0; i--)
        {
            any |= Step(_reads[i]);
        }

        return any;
    }

    internal void Stop(Refusal refusal)
    {
        while (_reads.Count > 0)
        {
            Close(_reads[^1], refusal);
        }
    }

    private bool Step(SnapshotRead read)
    {
        bool isGone = !ReferenceEquals(read.File, Newest) && (read.Source is null || group.Shard.IsLogFull);
        bool isPaused = read.Waiter is null && group.Shard.Now >= read.IdleSince + PauseNsMax;
        if (isGone || isPaused || read.Source is { Errno: not 0 })
        {
            Close(read);
            return true;
        }

        if (read.Source is null && budget.SnapshotFiles > 0)
        {
            budget.SnapshotFiles--;
            read.Source = new SnapshotSource(group.Shard.Snapshots, read.File);
            return true;
        }

        if (read is not { Waiter: not null, Source: { IsReady: true } source })
        {
            return false;
        }

        if (source.Offset == read.Offset)
        {
            Deliver(read, source);
        }
        else
        {
            source.Read(read.Offset);
        }

        return true;
    }

    private void Deliver(SnapshotRead read, SnapshotSource source)
    {
        if (!SnapshotChunk.TryReadHeader(source.Bytes, out SnapshotChunk chunk) || chunk.Size > source.Bytes.Length)
        {
            Close(read);
            return;
        }

        read.Waiter!.Complete(source.Bytes[..chunk.Size].ToArray());
        (read.Waiter, read.Offset, read.IdleSince) = (null, read.Offset + chunk.Size, group.Shard.Now);
        if (read.Offset >= read.File.Manifest.FileBytes)
        {
            Close(read);
        }
    }
}
