using System;
using System.Diagnostics;
using System.IO;
using System.Threading;
using CoreEngine.Cli.Bench;
using CoreEngine.IO.Log;
using CoreEngine.IO.Ring;
using CoreEngine.Model;

namespace CoreEngine.Load.Log;

/// <summary>How fast a log is read, checked and indexed again when it is opened.</summary>
/// <param name="Bytes">Of pages that were checked.</param>
/// <param name="Seconds">From the call until the log was open.</param>
/// <param name="CpuSeconds">CPU time of this process meanwhile, all threads.</param>
internal readonly record struct LogScan(long Bytes, double Seconds, double CpuSeconds)
{
    private const int RecordBytes = 1024;

    /// <summary>As a proposal's body in the engine: small batches would measure the padding.</summary>
    private const int Outstanding = 256;

    internal double BytesPerSecond => Bytes / Seconds;

    internal double BytesPerCore => Bytes / CpuSeconds;

    /// <summary>Writes a log of at least so many bytes, closes it and opens it again, twice: the first time warms up
    /// the code.</summary>
    /// <exception cref="IOException">The log cannot be opened again as it was written.</exception>
    internal static LogScan Measure(
        string directory, DiskRing kind, long bytes, CancellationToken cancellationToken)
    {
        long records = 0;
        using (var log = LogRows.Open(directory, kind))
        {
            while (records * RecordBytes < bytes)
            {
                Measurement written = log.Measure(RecordBytes, Outstanding, 0.5, cancellationToken);
                records += (long)(written.Rate * 0.5);
            }

            log.Seal();
        }

        _ = Open(directory, kind, records);
        return Open(directory, kind, records);
    }

    private static LogScan Open(string directory, DiskRing kind, long recordsMin)
    {
        using IIoRing ring = DiskRingChoice.Open(kind, directory, report: null);
        var visitor = new Counting();
        TimeSpan cpu = Environment.CpuUsage.TotalTime;
        long started = Stopwatch.GetTimestamp();
        LogOpenResult result = SegmentedLog.Open(ring, new LogOptions(), replica: 1, cluster: null, visitor);
        double seconds = Stopwatch.GetElapsedTime(started).TotalSeconds;
        double cpuSeconds = (Environment.CpuUsage.TotalTime - cpu).TotalSeconds;
        SegmentedLog log = result.Log ?? throw new IOException($"the log cannot be opened again: {result.Message}");
        bool isSealed = log.Seal();
        ring.Dispose();
        log.Dispose();
        return isSealed && visitor.Records >= recordsMin && !visitor.IsDamaged
            ? new LogScan(result.Report.Bytes, seconds, cpuSeconds)
            : throw new IOException($"the recovered log differs: {visitor.Records} records, {result.Report}");
    }

    /// <summary>Looks at every record's header, as recovery does.</summary>
    private sealed class Counting : ILogVisitor
    {
        internal long Records { get; private set; }

        internal bool IsDamaged { get; private set; }

        public void OnRecord(in RecordHeader header, ReadOnlySpan<byte> record) => Records++;

        public void OnCorruption(LogCorruption corruption) => IsDamaged = true;
    }
}
