using System;
using System.Linq;
using CoreEngine.Model;

namespace CoreEngine.IO.Log;

/// <summary>Where the last <paramref name="Length"/> bytes of an entry are in its HotStuff block.</summary>
/// <param name="FromEnd">The distance from their start to the end of the block.</param>
internal readonly record struct BlockPart(ulong Index, int FromEnd, int Length);

/// <summary>Stores large HotStuff commands once, through <see cref="BlockReferences"/>.</summary>
internal sealed partial class SegmentedLog
{
    private readonly BlockReferences _references = new();

    /// <summary>The staged batch fits into the newest segment, whatever is still appended to it.</summary>
    private bool StaysInSegment => !_isRolling
        && BytesLeftInSegment >= (long)LogFormat.PagesFor(_options.BatchBytes) * LogFormat.PageBytes;

    /// <summary>Appends one entry: as a reference if a recent block has its bytes, and otherwise whole.</summary>
    /// <returns>As for any append.</returns>
    internal bool TryAppend(ReadOnlySpan<byte> entry, in BlockPart part)
    {
        ReadOnlySpan<byte> reference = Refer(entry, part);
        if (reference.IsEmpty || Fault is not null || Staging.IsFinished)
        {
            return TryAppend(entry, isRun: true);
        }

        if (!Staging.HasSpace(reference, isRun: true, _options.BatchBytes))
        {
            _isRefused = true;
            return false;
        }

        Staging.AppendReference(RecordHeader.Read(entry), reference, _index);
        return true;
    }

    /// <summary>Widens corruption that may include a block to all entries that can refer to it.</summary>
    internal LogCorruption WithReferences(LogCorruption corruption)
    {
        bool mayHaveReferences = (_superblockWriter.DurableFeatures & LogFormat.ReferringEntries) != 0
            && corruption.Lost?.Any(static run => run.Type == RecordType.Block) != false;
        ulong end = ulong.Min(corruption.EndLsn + BlockReferences.ReachBytes, StagedEnd);
        return mayHaveReferences ? corruption with { EndLsn = end, Lost = null } : corruption;
    }

    private ReadOnlySpan<byte> Refer(ReadOnlySpan<byte> entry, in BlockPart part)
    {
        RecordHeader header = RecordHeader.Read(entry);
        ReadOnlySpan<byte> shared = entry.Slice(RecordHeader.Bytes, header.BodyLength)[^part.Length..];
        for (uint slot = 0; StaysInSegment && _carried.FindBlock(header.Group, slot) is { } block; slot++)
        {
            int offset = RecordHeader.Bytes + RecordHeader.Read(block.Bytes).BodyLength - part.FromEnd;
            bool isUsable = block.Lsn >= _segments.Newest.Base && Staging.Lsn - block.Lsn < BlockReferences.ReachBytes
                && Corrupt.Skip(block.Lsn) == block.Lsn;
            if (isUsable && offset >= RecordHeader.Bytes && block.Bytes[offset..].StartsWith(shared)
                && TryUseFeatures(LogFormat.ReferringEntries))
            {
                return _references.Encode(entry, block.Lsn, slot, offset, part.Length);
            }
        }

        return default;
    }
}
