using System;
using System.IO;
using System.Linq;
using System.Threading;
using CoreEngine.IO.Ring;
using CoreEngine.Model;

namespace CoreEngine.IO.Log;

/// <summary>The durable prefix of an open log, which any thread can replay through a ring of its own.</summary>
/// <param name="bounds">Names the first and last segment and the LSN at which the prefix ends.</param>
internal sealed class PinnedLog(Superblock bounds)
{
    /// <summary>Replays all corruption and the wanted groups' records, as a restart would. Blocks.</summary>
    /// <exception cref="IOException">A segment cannot be opened.</exception>
    internal void Replay(IIoRing ring, ILogVisitor visitor, Func<uint, bool> isWanted, CancellationToken stop)
    {
        using var scanner = new LogScanner(new BlockingIo(ring), new Filter(visitor, isWanted, stop), new LogOptions());
        string[] files = [.. ring.ListFiles().Where(IsPinned)];
        SegmentMap map = scanner.ReadHeaders(files, bounds, out string foreign);
        if (scanner.Error == 0)
        {
            if (foreign.Length > 0 || map.Live.Count == 0 || map.Live[^1].Header.Sequence != bounds.NewestSegment)
            {
                throw new IOException($"a log segment is missing or has an invalid header {foreign}".TrimEnd());
            }

            scanner.Walk(map, bounds, bounds.DurableLsn);
        }

        if (scanner.Error != 0)
        {
            throw new IOException($"cannot read {scanner.ErrorFile} ({Errno.Text(scanner.Error)})");
        }
    }

    private bool IsPinned(string file) =>
        LogFormat.TryParseSegment(file, out ulong segment) && segment <= bounds.NewestSegment;

    private sealed class Filter(ILogVisitor visitor, Func<uint, bool> isWanted, CancellationToken stop)
        : ILogScanObserver
    {
        public void OnBatch(in BatchHeader header, ulong segment, long offset, RunList runs) =>
            stop.ThrowIfCancellationRequested();

        public void OnRecord(in RecordHeader header, ReadOnlySpan<byte> record, ulong batchLsn, ulong lsn)
        {
            if (isWanted(header.Group))
            {
                visitor.OnRecord(header, record);
            }
        }

        public void OnCorruption(LogCorruption corruption) => visitor.OnCorruption(corruption);
    }
}
