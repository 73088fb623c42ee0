using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using CoreEngine.IO.Log;
using CoreEngine.IO.Ring;
using CoreEngine.Model;

namespace CoreEngine.Cli.Commands;

/// <summary>Verifies a log's checksums and, in the same pass, the blocks of its HotStuff groups.</summary>
internal sealed class LogAudit : ILogScanObserver
{
    private readonly Dictionary<uint, BlockAudit> _groups = [];
    private ClusterId _cluster;

    public void OnRecord(in RecordHeader header, ReadOnlySpan<byte> record, ulong batchLsn, ulong lsn)
    {
        if (!_groups.TryGetValue(header.Group, out BlockAudit? group))
        {
            _groups[header.Group] = group = new BlockAudit(_cluster, header.Group);
        }

        group.OnRecord(header, record);
    }

    internal LogVerdict Scan(string directory)
    {
        using PortableIoRing ring = PortableIoRing.OpenReadOnly(directory);
        return LogWalk.Run(
            ring, this, read => _cluster = read.Refusal is null ? read.Chosen.Identity.Cluster : default);
    }

    /// <summary>Describes each HotStuff group, and returns whether all of their blocks are valid.</summary>
    internal bool Report(TextWriter output) =>
        _groups.OrderBy(pair => pair.Key).Aggregate(true, (isValid, pair) => pair.Value.Report(output) && isValid);
}
