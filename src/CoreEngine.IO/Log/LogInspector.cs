using System;
using System.Collections.Generic;
using System.IO;
using CoreEngine.IO.Ring;
using CoreEngine.Model;

namespace CoreEngine.IO.Log;

/// <summary>Prints a directory's superblock, segments, batches and records. Read-only; needs no lock.</summary>
internal static class LogInspector
{
    /// <returns>What a verification says of it.</returns>
    /// <exception cref="IOException">The directory is missing.</exception>
    internal static LogVerdict Dump(string directory, TextWriter writer)
    {
        using IIoRing ring = Ambient.OpenRing(directory, isReadOnly: true);
        return Dump(ring, writer);
    }

    internal static LogVerdict Dump(IIoRing ring, TextWriter writer)
    {
        LogVerdict verdict = LogWalk.Run(
            ring, new DumpObserver(writer), superblock => WriteSuperblock(superblock, writer));
        writer.WriteLine($"{verdict.Report}");
        foreach (string note in verdict.Report.Notes)
        {
            writer.WriteLine($"note: {note}");
        }

        foreach (ulong spare in verdict.Spares)
        {
            writer.WriteLine($"{LogFormat.SegmentName(spare)}: preallocated, empty");
        }

        writer.WriteLine($"{verdict.Message}");
        return verdict;
    }

    private static void WriteSuperblock(SuperblockReading reading, TextWriter writer)
    {
        for (int copy = 0; copy < reading.Copies.Count; copy++)
        {
            (PageFinding finding, Superblock superblock) = reading.Copies[copy];
            string state = finding == PageFinding.Sound ? "Intact" : finding.ToString();
            writer.WriteLine($"superblock copy {copy}: {state}, version {superblock.Version}");
        }

        if (reading.Copies.Count == 0 || reading.Agreeing == 0)
        {
            return;
        }

        Superblock chosen = reading.Chosen;
        writer.WriteLine($"cluster {chosen.Identity.Cluster}, replica {chosen.Identity.Replica}, "
            + $"incarnation {chosen.Identity.Incarnation}, shard {chosen.Shard} of {chosen.Shards}");
        writer.WriteLine($"segments of {chosen.SegmentBytes} bytes, oldest {chosen.OldestSegment}, newest at least "
            + $"{chosen.NewestSegment}, durable below {chosen.DurableLsn}");
    }

    private sealed class DumpObserver(TextWriter writer) : ILogScanObserver
    {
        public void OnSegment(in SegmentHeader header, in SegmentGeneration generation) => writer.WriteLine(
            $"{LogFormat.SegmentName(header.Sequence)}: from lsn {header.BaseLsn}, salt {generation.Salt:x8}, "
            + $"previous batch {header.PreviousBatch}"
            + (generation.Distance == 0 ? string.Empty : $", file used before with salt {generation.PreviousSalt:x8}")
            + (header.IsCompressed ? ", compressed" : string.Empty));

        public void OnBatch(in BatchHeader header, ulong segment, long offset, RunList runs)
        {
            writer.WriteLine(
                $"  batch at byte {offset}, lsn {header.Lsn}: {header.Pages} pages, "
                + $"{header.Length} bytes, {header.Records} records, "
                + $"durable below {header.DurableLsn}, previous {header.PreviousLsn} "
                + $"crc {header.PreviousChecksum:x8}, "
                + $"{(header.Flags == BatchFlags.None ? "no flags" : header.Flags)}, time {header.Time}");
            foreach (Run run in runs.Runs)
            {
                writer.WriteLine(
                    $"    run: group {run.Group} {run.Type} x {run.Count} from index {run.First} term {run.Term}");
            }
        }

        public void OnRecord(in RecordHeader header, ReadOnlySpan<byte> record, ulong batchLsn, ulong lsn) =>
            writer.WriteLine(
                $"    {header.Type} group {header.Group} index {header.Index} term {header.Term}: "
                + $"{header.BodyLength} bytes at lsn {lsn}");

        public void OnCorruption(LogCorruption corruption) => writer.WriteLine($"  CORRUPT {corruption}");
    }
}

/// <summary>The result of a read-only scan of a log directory.</summary>
/// <param name="Status">Opened if no acknowledged data is corrupt; otherwise the kind of failure.</param>
/// <param name="Spares">The sequence numbers of the spare segments.</param>
internal sealed record LogVerdict(
    LogOpenStatus Status,
    string Message,
    RecoveryReport Report,
    IReadOnlyList<LogCorruption> Corruptions,
    IReadOnlyList<ulong> Spares)
{
    /// <summary>No acknowledged data is corrupt. A torn tail is allowed: it was never acknowledged.</summary>
    internal bool IsIntact => Status == LogOpenStatus.Opened;

    /// <summary>1 if the log ends in a torn write, else 0. Batches after the tear are not counted.</summary>
    internal int Torn => Report.IsTailTorn ? 1 : 0;
}

/// <summary>Recovery's scan without its writes, shared by the inspector and the verifier.</summary>
internal static class LogWalk
{
    internal static LogVerdict Run(IIoRing ring, ILogScanObserver observer, Action<SuperblockReading> onSuperblock)
    {
        var io = new BlockingIo(ring);
        IReadOnlyList<string> files = ring.ListFiles();
        SuperblockReading reading = SuperblockReading.Read(io, files, isReadOnly: true);
        onSuperblock(reading);
        if (reading.Refusal is { } refusal)
        {
            return new LogVerdict(refusal.Status, refusal.Message, new RecoveryReport(), [], []);
        }

        using var scanner = new LogScanner(io, observer, new LogOptions());
        scanner.Report.Notes.AddRange(reading.Notes);
        Superblock superblock = reading.Chosen;
        SegmentMap map = scanner.ReadHeaders(files, in superblock, out string foreign);
        if (foreign.Length == 0 && scanner.Error == 0)
        {
            scanner.Walk(map, in superblock);
        }

        (LogOpenStatus status, string message) = Classify(scanner, foreign);
        return new LogVerdict(status, message, scanner.Report, scanner.Corruptions, map.Spares);
    }

    private static (LogOpenStatus Status, string Message) Classify(LogScanner scanner, string foreign)
    {
        if (foreign.Length > 0)
        {
            return (LogOpenStatus.NewerFormat, $"A segment cannot be read: {foreign}.");
        }

        if (scanner.Error != 0)
        {
            return (LogOpenStatus.IoFailed, $"Cannot read {scanner.ErrorFile} ({Errno.Text(scanner.Error)}).");
        }

        if (scanner.Corruptions.Count > 0)
        {
            string corruptions = string.Join("; ", scanner.Corruptions);
            return (LogOpenStatus.Damaged, $"{scanner.Corruptions.Count} corrupt: {corruptions}");
        }

        return (LogOpenStatus.Opened, scanner.Report.IsTailTorn
            ? "Intact. The last write is torn. It was never acknowledged and is truncated on opening."
            : "Intact.");
    }
}
