using System.Collections.Generic;
using System.Globalization;
using System.Text;
using CoreEngine.Model;

namespace CoreEngine.IO.Log;

/// <summary>Unreadable records of one group.</summary>
/// <param name="Type">Entry for both entries and configurations.</param>
/// <param name="First">The first index; meaningful only for entries.</param>
/// <param name="Last">The last index; <see cref="ulong.MaxValue"/> if unknown.</param>
internal readonly record struct LostRange(uint Group, RecordType Type, ulong First, ulong Last)
{
    public override string ToString()
    {
        if (Type != RecordType.Entry)
        {
            return string.Create(CultureInfo.InvariantCulture, $"group {Group}: {Type} records");
        }

        return Last == ulong.MaxValue
            ? string.Create(CultureInfo.InvariantCulture, $"group {Group}: index {First} and later")
            : string.Create(CultureInfo.InvariantCulture, $"group {Group}: index {First}..{Last}");
    }
}

/// <summary>A corrupt range of the log whose data was or may have been acknowledged.</summary>
/// <param name="Offset">The byte offset of the corruption in the segment file.</param>
/// <param name="Lsn">The LSN of the first bad batch.</param>
/// <param name="EndLsn">The LSN at which readable data resumes.</param>
/// <param name="Ranges">A summary of the lost records, for messages.</param>
internal sealed record LogCorruption(
    ulong Segment, long Offset, ulong Lsn, ulong EndLsn, PageFinding Finding, IReadOnlyList<LostRange> Ranges)
{
    /// <summary>The lost records in log order; null unless run lists identify all of them.</summary>
    internal IReadOnlyList<Run>? Lost { get; init; }

    public override string ToString()
    {
        var text = new StringBuilder();
        _ = text.Append(CultureInfo.InvariantCulture, $"{LogFormat.SegmentName(Segment)} at byte {Offset}: {Finding}");
        _ = text.Append(Ranges.Count == 0 && Lost is null ? "; identity of the records unknown" : "; ");
        return text.AppendJoin(", ", Ranges).ToString();
    }
}

/// <summary>What opening a log found.</summary>
internal sealed record RecoveryReport
{
    /// <summary>Segments that hold data.</summary>
    internal int Segments { get; set; }

    internal long Batches { get; set; }

    internal long Records { get; set; }

    /// <summary>Bytes of pages that were checked.</summary>
    internal long Bytes { get; set; }

    /// <summary>A torn write, which was never acknowledged, was truncated from the end.</summary>
    internal bool IsTailTorn { get; set; }

    /// <summary>Where the log ends; new batches start here.</summary>
    internal ulong EndLsn { get; set; }

    /// <summary>Everything below was durable, according to the intact batches and headers.</summary>
    internal ulong DurableLsn { get; set; }

    /// <summary>The last batch is the seal of a clean close.</summary>
    internal bool IsSealed { get; set; }

    /// <summary>Appending must continue in a new segment.</summary>
    internal bool IsFreshSegment { get; set; }

    /// <summary>Describes bad superblock copies and header pages.</summary>
    internal List<string> Notes { get; } = [];

    public override string ToString() => string.Create(
        CultureInfo.InvariantCulture,
        $"{Segments} segments, {Batches} batches, {Records} records, {Bytes} bytes checked, end {EndLsn}, "
        + $"tail {(IsTailTorn ? "truncated" : "complete")}, {(IsSealed ? "sealed" : "not sealed")}");
}
