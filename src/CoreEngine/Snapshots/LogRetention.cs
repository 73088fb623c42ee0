using System;
using System.Collections.Generic;
using CoreEngine.Apply;
using CoreEngine.Context;
using CoreEngine.IO;
using CoreEngine.IO.Snapshots;
using CoreEngine.Model;
using CoreEngine.Protocol.Checkpoints;
using CoreEngine.Protocol.Time;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Snapshots;

/// <summary>Tracks which applied entries have left <see cref="SnapshotOptions.RetainFor"/> or
/// <see cref="SnapshotOptions.RetainBytes"/>. Shard's thread only.</summary>
/// <remarks>A restart replays only the entries after the snapshot. What is known about the retained ones before it is
/// therefore stored in the snapshot's trailer.</remarks>
internal sealed class LogRetention(ShardContext shard, GroupContext group, IndexRuns suppressed, IndexRuns? rejected)
{
    /// <summary>Entries expire in buckets of this fraction of a limit.</summary>
    private const int BucketsPerLimit = 64;
    private const int BucketsMax = 64 * 1024;
    private const ulong TrailerVersion = 1;
    private const long SleepMsMax = 60_000;

    private readonly long _limitMs = (long)Math.Ceiling(group.Options.Snapshots.RetainFor.TotalMilliseconds);
    private readonly long _limitBytes = group.Options.Snapshots.RetainBytes;

    /// <summary>The entries that have not expired, oldest first.</summary>
    private readonly List<Bucket> _buckets = [];

    /// <summary>The timestamp at which the newest bucket was begun.</summary>
    private long _begunMs;
    private bool _hasAdvanced;

    /// <summary>The bytes of all buckets.</summary>
    private long _bytes;

    /// <summary>The entries up to this index need not be retained.</summary>
    internal ulong Expired { get; private set; }

    /// <summary>When the oldest bucket expires, or sooner in case the wall clock is set. Monotonic nanoseconds.
    /// </summary>
    internal long Deadline => _limitMs > 0 && _buckets.Count > 0
        ? shard.Now + (long.Clamp(_buckets[0].LastMs + _limitMs - NowMs, 1, SleepMsMax) * 1_000_000)
        : long.MaxValue;

    private long NowMs => shard.WallNs / 1_000_000;

    /// <returns>Null if the group retains nothing.</returns>
    internal static LogRetention? For(ShardContext shard, GroupContext group, Applier applier) =>
        group.Options.Snapshots is { RetainBytes: 0, RetainFor.Ticks: 0 }
            ? null
            : new(shard, group, applier.Sessions.Suppressed, applier.Rejected);

    /// <summary>Whether the group had a retention when it took a snapshot.</summary>
    internal static bool IsWrittenFor(SnapshotFile? file) =>
        file is { Trailer.IsEmpty: false } && !OutcomeTrailer.Matches(file.Trailer);

    /// <summary>The applied index has advanced over these records.</summary>
    internal void Applied(ReadOnlySpan<byte> records)
    {
        ulong last = group.Frontiers.Applied;
        ReadOnlySpan<byte> record = last >= group.Suffix.FirstCached ? group.Suffix.Record(last) : records;
        while (RecordHeader.IndexOf(record) < last)
        {
            record = record[RecordHeader.SizeAt(record, out _)..];
        }

        long ms = long.Min((long)HybridClock.MillisecondsOf(EntryCodec.StampOf(record)), NowMs);
        _bytes += records.Length;
        if (_buckets.Count > 0 && (_buckets.Count == BucketsMax || HasSpace(_buckets[^1], ms)))
        {
            _buckets[^1] = new Bucket(last, _buckets[^1].Bytes + records.Length, ms);
            return;
        }

        _buckets.Add(new Bucket(last, records.Length, ms));
        _begunMs = ms;
    }

    internal void Expire()
    {
        // A clock that was once far ahead leaves all later timestamps in the future. Such entries age from now.
        _begunMs = long.Min(_begunMs, NowMs);
        for (int i = _buckets.Count - 1; i >= 0 && _buckets[i].LastMs > NowMs; i--)
        {
            _buckets[i] = _buckets[i] with { LastMs = NowMs };
        }

        while (_buckets.Count > 0 && HasExpired(_buckets[0]))
        {
            (Expired, _hasAdvanced) = (_buckets[0].Last, true);
            _bytes -= _buckets[0].Bytes;
            _buckets.RemoveAt(0);
        }
    }

    /// <summary>Whether <see cref="Expired"/> has advanced since the last call.</summary>
    internal bool TakeAdvance()
    {
        (bool hasAdvanced, _hasAdvanced) = (_hasAdvanced, false);
        return hasAdvanced;
    }

    /// <summary>The trailer for a snapshot at the applied index.</summary>
    internal ReadOnlyMemory<byte> Capture()
    {
        var trailer = new ByteBuffer();
        trailer.Varint(TrailerVersion);
        trailer.Varint(Expired);
        trailer.Varint((ulong)_buckets.Count);
        foreach (Bucket bucket in _buckets)
        {
            trailer.Varint(bucket.Last);
            trailer.Varint((ulong)bucket.Bytes);
            trailer.Varint((ulong)bucket.LastMs);
        }

        suppressed.Write(trailer, group.Frontiers.Trimmed);
        rejected?.Write(trailer, group.Frontiers.Trimmed);
        return trailer.Memory;
    }

    /// <summary>A snapshot has replaced the state. Without a trailer, the log before it counts as one bucket.</summary>
    internal void Restored(SnapshotFile file)
    {
        (ulong index, _hasAdvanced, _begunMs) = (file.Manifest.Index, true, 0);
        if (TryRead(file.Trailer.Span, index))
        {
            return;
        }

        if (IsWrittenFor(file))
        {
            group.Report(LogEvent.RetentionShortened, $"the trailer of {file.Name} has an unknown format");
        }

        suppressed.Reset(index);
        rejected?.Reset(index);
        _buckets.Clear();
        Expired = group.Frontiers.Trimmed;
        _bytes = shard.Log.Index.BytesBetween(group.Id, Expired, index);
        _buckets.Add(new Bucket(index, _bytes, (long)HybridClock.MillisecondsOf(file.Manifest.Timestamp)));
    }

    private bool HasSpace(in Bucket bucket, long ms) =>
        (_limitBytes == 0 || bucket.Bytes <= _limitBytes / BucketsPerLimit)
        && (_limitMs == 0 || ms - _begunMs <= _limitMs / BucketsPerLimit);

    private bool HasExpired(in Bucket oldest) =>
        (_limitBytes > 0 && _bytes - oldest.Bytes >= _limitBytes)
        || (_limitMs > 0 && NowMs - oldest.LastMs >= _limitMs);

    private bool TryRead(ReadOnlySpan<byte> trailer, ulong index)
    {
        const ulong FieldMax = 1UL << 48;
        var reader = new FieldReader(trailer);
        if (reader.Number() != TrailerVersion)
        {
            return false;
        }

        _buckets.Clear();
        (Expired, _bytes) = (reader.Number(index), 0);
        for (ulong left = reader.Number(BucketsMax); left > 0 && reader.IsValid; left--)
        {
            _buckets.Add(new(reader.Number(index), (long)reader.Number(FieldMax / 4), (long)reader.Number(FieldMax)));
            _bytes += _buckets[^1].Bytes;
        }

        suppressed.Read(ref reader, index);

        // The trailers of 0.6.0 and earlier end here, which leaves the outcomes up to the snapshot unknown.
        if (!reader.IsComplete)
        {
            (rejected ?? new()).Read(ref reader, index);
        }

        return reader.IsComplete;
    }

    /// <summary>Consecutive entries: the index of the last, their record bytes, and its Unix milliseconds.</summary>
    private readonly record struct Bucket(ulong Last, long Bytes, long LastMs);
}
