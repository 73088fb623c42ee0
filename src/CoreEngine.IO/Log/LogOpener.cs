using System;
using System.Collections.Generic;
using CoreEngine.IO.Ring;
using CoreEngine.Model;

namespace CoreEngine.IO.Log;

/// <summary>Recovers a log: checks the superblock, fsyncs, scans the segments and prepares for appending.</summary>
internal sealed class LogOpener : IDisposable
{
    private const string NothingLeft = "No log segment has a readable header: this replica has "
        + "nothing to recover from. Remove it from its group and add it again with an empty directory.";

    /// <summary>A placeholder for missing segments, whose pages are never read.</summary>
    private static readonly SegmentGeneration NoGeneration = new(1);

    private readonly IIoRing _ring;
    private readonly LogOptions _options;
    private readonly BlockingIo _io;
    private readonly LogScanner _scanner;
    private readonly RecoveryObserver _observer;
    private readonly Prng _salts;
    private readonly LogFormatter _formatter;
    private SuperblockReading _superblock = new();
    private LogIdentity _identity;
    private long _newestBytes;

    internal LogOpener(IIoRing ring, LogOptions options, ILogVisitor visitor)
    {
        options.Verify();
        _ring = ring;
        _options = options;
        _io = new BlockingIo(ring);
        _observer = new RecoveryObserver(visitor);
        _scanner = new LogScanner(_io, _observer, options);
        _salts = new Prng(options.Seed);
        _formatter = new LogFormatter(ring, options);
    }

    /// <summary>Null unless recovery succeeded.</summary>
    internal SegmentedLog.OpenState? State { get; private set; }

    internal SuperblockWriter? SuperblockWriter { get; private set; }

    internal SpareSegments? Spares { get; private set; }

    internal LogOpenResult Open(uint replica, ClusterId? cluster)
    {
        IReadOnlyList<string> files = _ring.ListFiles();
        _superblock = SuperblockReading.Read(_io, files, isReadOnly: false);
        if (_superblock.Refusal is { } refusal)
        {
            return Refuse(refusal.Status, refusal.Message);
        }

        Superblock superblock = _superblock.Chosen;
        _identity = superblock.Identity;
        if (CheckIdentity(in superblock, replica, cluster) is { } foreign)
        {
            return foreign;
        }

        int synced = SyncAll(files);
        if (synced < 0)
        {
            return Refuse(
                LogOpenStatus.IoFailed,
                $"The fsync before recovery failed ({Errno.Text(-synced)}): check the disk.");
        }

        _scanner.Report.Notes.AddRange(_superblock.Notes);
        SegmentMap map = _scanner.ReadHeaders(files, in superblock, out string reason);
        if (reason.Length > 0)
        {
            return Refuse(
                LogOpenStatus.NewerFormat, $"A segment cannot be read: {reason}. Use the version that wrote it.");
        }

        if (_scanner.Error == 0 && map.Live.Count > 0)
        {
            _scanner.Walk(map, in superblock);
        }

        if (_scanner.Error != 0)
        {
            return Refuse(LogOpenStatus.IoFailed, $"Cannot read {_scanner.ErrorFile} ({Errno.Text(_scanner.Error)}).");
        }

        return map.Live.Count == 0 ? Refuse(LogOpenStatus.Damaged, NothingLeft) : Prepare(map, files);
    }

    public void Dispose()
    {
        _scanner.Dispose();
        if (State is null)
        {
            SuperblockWriter?.Dispose();
        }
    }

    private LogOpenResult Refuse(LogOpenStatus status, string message) => new(status, message)
    {
        Identity = _identity,
        Report = _scanner.Report,
        Corruptions = _scanner.Corruptions,
    };

    private LogOpenResult? CheckIdentity(in Superblock superblock, uint replica, ClusterId? cluster)
    {
        if (cluster is { } expected && superblock.Identity.Cluster != expected)
        {
            return Refuse(
                LogOpenStatus.ForeignCluster,
                $"The directory belongs to cluster {superblock.Identity.Cluster}, not to {expected}. "
                + "Check the path.");
        }

        if (superblock.Identity.Replica != replica)
        {
            return Refuse(
                LogOpenStatus.OtherReplica,
                $"The directory belongs to replica {superblock.Identity.Replica}, not to {replica}. "
                + "Check the path.");
        }

        if (superblock.Shards != _options.Shards)
        {
            return Refuse(
                LogOpenStatus.OtherReplica,
                $"The directory was formatted for {superblock.Shards} shard(s), and {_options.Shards} are configured: "
                + "groups in the other shards would be lost. "
                + $"Set Shards to {superblock.Shards}; to raise the number, restore a backup on every replica.");
        }

        return superblock.Shard == _options.Shard
            ? null
            : Refuse(
                LogOpenStatus.OtherReplica,
                $"The log belongs to shard {superblock.Shard}, not to {_options.Shard}. Check the path.");
    }

    /// <summary>
    /// Fsyncs all log files, so that data a crash left in a cache cannot vanish after recovery has read it (as in
    /// TigerBeetle).
    /// </summary>
    private int SyncAll(IReadOnlyList<string> files)
    {
        foreach (string name in files)
        {
            if (name != LogFormat.SuperblockFile && !LogFormat.TryParseSegment(name, out _))
            {
                continue;
            }

            int file = _io.Run(new IoOp(IoKind.Open, IoFlags.Direct, 0, 0, 0, 0, name));
            if (file < 0)
            {
                return file;
            }

            int synced = _io.Run(new IoOp(IoKind.Sync, IoFlags.None, file, 0, 0, 0));
            _ = _io.Run(new IoOp(IoKind.Close, IoFlags.None, file, 0, 0, 0));
            if (synced < 0)
            {
                return synced;
            }
        }

        return _io.Run(new IoOp(IoKind.SyncDirectory, IoFlags.None, 0, 0, 0, 0));
    }

    /// <summary>After the scan: deletes leftover files, opens the segment to append to and builds the state.</summary>
    private LogOpenResult Prepare(SegmentMap map, IReadOnlyList<string> files)
    {
        Superblock superblock = _superblock.Chosen;
        var segments = new SegmentTable();
        foreach (LiveSegment live in map.Live)
        {
            AddLost(segments, live.Header.Sequence, live.Header.BaseLsn);
            bool isKnown = live.First == PageFinding.Sound || live.Second == PageFinding.Sound;
            _newestBytes = live.Header.SegmentBytes;
            bool isRecyclable = isKnown && !live.Header.IsCompressed && _newestBytes == superblock.SegmentBytes;
            segments.Add(live.Header.Sequence, live.Header.BaseLsn, live.Generation, isRecyclable);

            // Skip one salt per segment, so that the same seed does not repeat those in use.
            _ = _salts.Next();
        }

        ulong newest = Math.Max(superblock.NewestSegment, _scanner.NewestKnown);
        if (segments.Newest.Sequence < newest)
        {
            AddLost(segments, newest + 1, _scanner.Report.EndLsn);
        }

        int result = DeleteLeftovers(map, files, segments.Newest.Sequence);
        if (result >= 0)
        {
            Spares = new SpareSegments(
                _ring, superblock.SegmentBytes, _options.SparesWanted, _options.ZeroBytes);
            Spares.Begin(segments.Newest.Sequence + 1);
            result = AdoptSpares(map, superblock.SegmentBytes);
        }

        int file = result;
        if (result >= 0)
        {
            file = _scanner.Report.IsFreshSegment
                ? StartFresh(segments, in superblock)
                : _io.Run(new IoOp(
                    IoKind.Open, IoFlags.Direct, 0, 0, 0, 0, LogFormat.SegmentName(segments.Newest.Sequence)));
        }

        result = file < 0 ? file : UpdateSuperblock(in superblock, segments.Newest.Sequence);
        if (result < 0)
        {
            return Refuse(LogOpenStatus.IoFailed, NotWritableText(-result));
        }

        State = new SegmentedLog.OpenState(
            SuperblockNow(in superblock, segments.Newest.Sequence),
            segments,
            _observer.Index,
            _observer.Carried,
            _salts,
            file,
            _newestBytes,
            _scanner.Report.EndLsn,
            _scanner.PreviousLsn,
            _scanner.PreviousChecksum,
            _scanner.PreviousRuns,
            _scanner.Corruptions);
        return new LogOpenResult(LogOpenStatus.Opened, OpenedText())
        {
            Identity = _identity,
            Report = _scanner.Report,
            Corruptions = _scanner.Corruptions,
        };
    }

    private static string NotWritableText(int errno) =>
        $"The log cannot be prepared for writing ({Errno.Text(errno)})."
        + (Errno.IsOutOfSpace(errno) ? " Free 2 MiB on the volume and start again; nothing is lost." : string.Empty);

    private string OpenedText() => _scanner.Corruptions.Count == 0
        ? "Opened."
        : $"Opened with corruption: {string.Join("; ", _scanner.Corruptions)}. The affected entries "
            + "will be fetched from the other replicas.";

    /// <summary>Adds placeholders for missing segments, so that their sequence numbers are not reused.</summary>
    private static void AddLost(SegmentTable segments, ulong next, ulong baseLsn)
    {
        while (segments.Count > 0 && segments.Newest.Sequence + 1 < next)
        {
            segments.Add(segments.Newest.Sequence + 1, baseLsn, in NoGeneration);
        }
    }

    /// <summary>Deletes temporary files, trimmed segments, segments with a torn header and unusable spares.</summary>
    private int DeleteLeftovers(SegmentMap map, IReadOnlyList<string> files, ulong newest)
    {
        var names = new List<string>();
        foreach (string name in files)
        {
            bool isTrimmed = LogFormat.TryParseSegment(name, out ulong sequence)
                && sequence < _superblock.Chosen.OldestSegment;
            bool isTemporary = name is LogFormat.SegmentTemporary or LogFormat.SuperblockTemporary
                or LogFormat.CompressionTemporary;

            // The snapshot store reads its marks before it deletes them.
            isTemporary |= Snapshots.SnapshotFormat.IsUnfinished(name) && !Snapshots.SnapshotFormat.IsMark(name);
            if (isTrimmed || isTemporary)
            {
                names.Add(name);
            }
        }

        ulong expected = newest + 1;
        map.Spares.RemoveAll(spare =>
        {
            bool isNext = map.Void.Count == 0 && spare == expected && spare - newest <= SpareSegments.ReadyMax;
            expected += isNext ? 1UL : 0;
            if (!isNext)
            {
                names.Add(LogFormat.SegmentName(spare));
            }

            return !isNext;
        });
        foreach (ulong sequence in map.Void)
        {
            names.Add(LogFormat.SegmentName(sequence));
        }

        foreach (string name in names)
        {
            int result = _io.Run(new IoOp(IoKind.Delete, IoFlags.None, 0, 0, 0, 0, name));
            if (result < 0)
            {
                return result;
            }
        }

        return names.Count == 0 ? 0 : _io.Run(new IoOp(IoKind.SyncDirectory, IoFlags.None, 0, 0, 0, 0));
    }

    private int AdoptSpares(SegmentMap map, long segmentBytes)
    {
        using var slab = new AlignedSlab(LogFormat.PageBytes);
        int result = 0;
        foreach (ulong sequence in map.Spares)
        {
            PreviousGeneration before = default;
            int file = _io.Run(new IoOp(IoKind.Open, IoFlags.Direct, 0, 0, 0, 0, LogFormat.SegmentName(sequence)));
            if (file < 0)
            {
                result = file;
                break;
            }

            // Zero a short file to its full size, or it would grow under the log's writes.
            int read = _io.Run(new IoOp(
                IoKind.Read,
                IoFlags.None,
                file,
                segmentBytes - LogFormat.PageBytes,
                slab.Address,
                LogFormat.PageBytes));
            if (read is >= 0 and < LogFormat.PageBytes)
            {
                read = Zero(file, segmentBytes);
            }

            read = read < 0 ? read : ReadGeneration(slab, file, segmentBytes, out before);
            if (read < 0)
            {
                _ = _io.Run(new IoOp(IoKind.Close, IoFlags.None, file, 0, 0, 0));
                result = Errno.IsOutOfSpace(-read) ? DeleteSpares(map, sequence) : read;
                break;
            }

            Spares!.Adopt(new SpareSegments.Spare(sequence, file, before, segmentBytes));
        }

        return result;
    }

    /// <summary>Reads a spare's previous generation from its first data page; zeroes the file if it cannot.</summary>
    private int ReadGeneration(AlignedSlab slab, int file, long segmentBytes, out PreviousGeneration before)
    {
        const int Offset = LogFormat.HeaderPages * LogFormat.PageBytes;
        int result = _io.Run(new IoOp(IoKind.Read, IoFlags.None, file, Offset, slab.Address, slab.Length));
        bool isUsed = Page.TryReadGeneration(result == slab.Length ? slab.GetSpan() : default, out before)
            && before.Base < _scanner.Report.EndLsn;
        if (!isUsed && !(result == slab.Length && Page.IsZero(slab.GetSpan())))
        {
            before = default;
            result = Zero(file, segmentBytes);
        }

        return result;
    }

    /// <summary>A short spare cannot be completed on a full disk: it is deleted with those after it.</summary>
    private int DeleteSpares(SegmentMap map, ulong first)
    {
        int result = 0;
        for (ulong sequence = map.Spares[^1]; sequence >= first && result >= 0; sequence--)
        {
            result = _io.Run(new IoOp(IoKind.Delete, IoFlags.None, 0, 0, 0, 0, LogFormat.SegmentName(sequence)));
        }

        return result;
    }

    private int Zero(int file, long segmentBytes)
    {
        int result = _io.Run(new IoOp(IoKind.Zero, IoFlags.None, file, 0, 0, (int)segmentBytes));
        return result < 0 ? result : _io.Run(new IoOp(IoKind.Sync, IoFlags.None, file, 0, 0, 0));
    }

    /// <summary>Starts a new segment, whose header voids a torn tail. Nothing is ever appended after a tear.</summary>
    private int StartFresh(SegmentTable segments, in Superblock superblock)
    {
        ulong sequence = segments.Newest.Sequence + 1;
        _newestBytes = superblock.SegmentBytes;
        int file;
        if (Spares!.TryTake(out SpareSegments.Spare spare))
        {
            Invariant.Holds(spare.Sequence == sequence);
            file = spare.File;
        }
        else
        {
            int created = _formatter.CreateSegment(sequence, _newestBytes, out file);
            if (Errno.IsOutOfSpace(-created))
            {
                _newestBytes = LogFormat.SegmentBytesMin;
                created = _formatter.CreateSegment(sequence, _newestBytes, out file);
            }

            if (created < 0)
            {
                return created;
            }

            Spares.Begin(sequence + 1);
        }

        ulong end = _scanner.Report.EndLsn;
        var header = new SegmentHeader(
            superblock.Identity,
            superblock.Shard,
            sequence,
            end,
            end,
            _scanner.PreviousLsn,
            _scanner.PreviousChecksum,
            _newestBytes);
        var generation = SegmentGeneration.After(spare.Before, end, LogFormatter.SaltFrom(_salts));
        int result = _formatter.WriteHeader(file, in header, in generation);
        if (result < 0)
        {
            return result;
        }

        segments.Add(sequence, end, in generation, isRecyclable: _newestBytes == superblock.SegmentBytes);
        return file;
    }

    private uint FeaturesNow(in Superblock superblock) => superblock.Features | LogFormat.IncompatibleKnown
        | (_newestBytes < superblock.SegmentBytes ? LogFormat.ReclaimedSpace : 0);

    private Superblock SuperblockNow(in Superblock superblock, ulong newest) => superblock with
    {
        Version = _superblock.AllAgree && newest == superblock.NewestSegment
            && superblock.Features == FeaturesNow(in superblock)
                ? superblock.Version
                : superblock.Version + 1,
        Features = FeaturesNow(in superblock),
        NewestSegment = newest,
        DurableLsn = newest == superblock.NewestSegment ? superblock.DurableLsn : _scanner.Report.EndLsn,
    };

    /// <summary>Rewrites all four copies if they differ, or if the newest segment or the features changed.</summary>
    private int UpdateSuperblock(in Superblock superblock, ulong newest)
    {
        int file = _io.Run(new IoOp(IoKind.Open, IoFlags.Direct, 0, 0, 0, 0, LogFormat.SuperblockFile));
        if (file < 0)
        {
            return file;
        }

        Superblock now = SuperblockNow(in superblock, newest);
        SuperblockWriter = new SuperblockWriter(_ring, file, now);
        return now == superblock ? 0 : SuperblockReading.WriteAll(_io, file, in now, _superblock.Agreeing);
    }

    /// <summary>Builds the index and forwards records and corruption to the visitor.</summary>
    private sealed class RecoveryObserver(ILogVisitor visitor) : ILogScanObserver
    {
        internal LogIndex Index { get; } = new();

        internal CarriedRecords Carried { get; } = new();

        public void OnRecord(in RecordHeader header, ReadOnlySpan<byte> record, ulong batchLsn, ulong lsn)
        {
            Index.Add(in header, batchLsn, lsn);
            Carried.Record(in header, record, batchLsn);
            visitor.OnRecord(in header, record);
        }

        public void OnCorruption(LogCorruption corruption)
        {
            Index.AddCorruption(corruption);
            Carried.RecordLoss(corruption);
            visitor.OnCorruption(corruption);
        }
    }
}
