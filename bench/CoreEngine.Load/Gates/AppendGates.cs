using System.IO;
using CoreEngine.Cli.Bench;
using CoreEngine.IO.Log;
using CoreEngine.Load.Log;
using CoreEngine.Load.Raw;

namespace CoreEngine.Load.Gates;

/// <summary>The log against the disk: the same writes, raw and as batches of the log, one directly after the
/// other.</summary>
internal sealed class AppendGates(BenchRun run, GateSettings settings, GateSheet sheet, RawDisk disk)
{
    private const int InFlight = 4;
    private const int BatchBytes = 256 * 1024;

    /// <summary>A record that fills its page: one batch, one page, one write, as the raw row's.</summary>
    private const int PageRecordBytes = 3000;

    /// <summary>Records of a large batch: enough under way for one more batch than are in flight.</summary>
    private const int LargeRecordBytes = 8 * 1024;

    /// <summary>Trimmed so often, a log lives in a few files.</summary>
    private const ulong SegmentRecords = 64 * 1024 * 1024 / LargeRecordBytes;
    private const int LargeOutstanding = (SegmentedLog.InFlightLimit + 2) * BatchBytes / LargeRecordBytes;

    internal void Measure(DiskRing ring)
    {
        double seconds = settings.LogSeconds;
        Measurement rawOne = disk.Measure(1, seconds, run.Stop);
        Measurement one = Append(ring, PageOptions(), PageRecordBytes, 1);
        sheet.Add(GateFigures.AppendLatency, ring, one.P50Us / rawOne.P50Us, rawOne, one);

        Measurement rawFour = disk.MeasureQueue(DurableFile.BlockBytes, InFlight, seconds, run.Stop);
        Measurement four = Append(ring, PageOptions(), PageRecordBytes, InFlight);
        sheet.Add(GateFigures.AppendRate, ring, four.WritesPerSecond / rawFour.Rate, rawFour, four);

        MeasureLarge(GateFigures.AppendBandwidth, ring, SegmentRecords);
        MeasureLarge(GateFigures.GrowthBandwidth, ring, trimEvery: 0);
    }

    private void MeasureLarge(GateFigure figure, DiskRing ring, ulong trimEvery)
    {
        Measurement rawLarge = disk.MeasureQueue(BatchBytes, InFlight, settings.LogSeconds, run.Stop);
        Measurement large = Append(ring, LargeOptions(), LargeRecordBytes, LargeOutstanding, trimEvery);
        double bandwidth = large.Rate * LargeRecordBytes / (rawLarge.Rate * BatchBytes);
        sheet.Add(figure, ring, bandwidth, rawLarge).Note(
            $"{large.Rate * LargeRecordBytes / 1e6:N0} of {rawLarge.Rate * BatchBytes / 1e6:N0} MB/s, batches of "
            + $"{large.Rate * LargeRecordBytes / large.WritesPerSecond / 1024:N0} KiB, {large.Remark}");
    }

    /// <summary>Every record leaves by itself, however many are in flight.</summary>
    private static LogOptions PageOptions() => new()
    {
        BatchBytes = LogFormat.PageBytes,
        SubmitBytesMin = 0,
        InFlightMin = InFlight,
        InFlightMax = InFlight,
    };

    /// <summary>Only full batches leave while others are in flight, and of them as many as the log finds to
    /// pay.</summary>
    private static LogOptions LargeOptions() => new() { BatchBytes = BatchBytes, SubmitBytesMin = BatchBytes };

    private Measurement Append(DiskRing ring, LogOptions options, int recordBytes, int outstanding, ulong trimEvery = 0)
    {
        string directory = run.PathOf("append");
        using (var log = LogRows.Open(directory, ring, options, trimEvery: trimEvery))
        {
            Measurement measured = log.Measure(recordBytes, outstanding, settings.LogSeconds, run.Stop);
            log.Seal();
            Directory.Delete(directory, recursive: true);
            return measured with { Remark = log.Doings };
        }
    }
}
