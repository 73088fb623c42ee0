using System;
using CoreEngine.Protocol.Crdt.Reconciliation;

namespace CoreEngine.Protocol.Crdt.Sync;

/// <summary>The receiver's progress in a state transfer.</summary>
internal sealed class FetchState(SyncOptions options)
{
    /// <summary>The serving peer; null if no transfer is running.</summary>
    internal SyncPeer? Peer { get; set; }

    /// <summary>The transfer ID.</summary>
    internal ulong Transfer { get; set; }

    /// <summary>The number of transfers started.</summary>
    internal ulong Count { get; set; }

    /// <summary>The last transfer whose start was proposed to the local log.</summary>
    internal ulong Begun { get; set; }

    /// <summary>The transfer starts from scratch rather than resuming the staged state.</summary>
    internal bool IsNew { get; set; }

    /// <summary>Forces <see cref="IsNew"/>, because the staged state is not covered by this peer's.</summary>
    internal bool IsFresh { get; set; }

    internal StateUse Use { get; set; }

    /// <summary>The events whose entries we told the peer not to send.</summary>
    internal VersionVector Covered { get; } = new();

    /// <summary>We may have covered entries that the peer has removed, so the sets must be reconciled.</summary>
    internal bool HasEntries { get; set; }

    /// <summary>The highest timestamp in the peer's state.</summary>
    internal ulong MaxTimestamp { get; set; }

    /// <summary>The peer's header has arrived and was proposed to the local log.</summary>
    internal bool IsOpen { get; set; }

    /// <summary>The dot up to which entries were proposed; <see cref="ulong.MaxValue"/> once all were.</summary>
    internal ulong Position { get; set; }

    /// <summary>The peer's removals are known and were proposed to the local log.</summary>
    internal bool HasRemoved { get; set; }

    /// <summary>The final join command was proposed.</summary>
    internal bool IsJoining { get; set; }

    /// <summary>Bytes of entries received, less the credit given beyond the first.</summary>
    internal int Received { get; set; }

    /// <summary>When to retry if the peer sends nothing.</summary>
    internal long RetryAtNs { get; set; }

    /// <summary>The peer or the local log has refused something, so the retry needs no probe.</summary>
    internal bool IsRefused { get; set; }

    /// <summary>Retries since the last progress.</summary>
    internal int Tries { get; set; }

    /// <summary>Encodes <see cref="Known"/> as coded symbols.</summary>
    internal SketchEncoder Ours { get; private set; } = new();

    /// <summary>The dots of our covered entries.</summary>
    internal ReadOnlyMemory<ulong> Known { get; set; }

    /// <summary>Decodes the symmetric difference of the covered entries.</summary>
    internal SketchDecoder Difference { get; private set; } = new(options.SymbolsMax);

    /// <summary>The range comparison for a repair, or after the symbols failed to decode; otherwise null.</summary>
    internal RangeComparison? Comparison { get; set; }

    internal bool IsDifferenceKnown => Comparison?.IsDone ?? Difference.IsComplete;

    /// <summary>The dots that we have and the peer lacks, once <see cref="IsDifferenceKnown"/>.</summary>
    internal ReadOnlySpan<ulong> OnlyHere => Comparison is { } found ? found.OnlyHere : Difference.OnlyHere;

    /// <summary>The next transfer treats nothing as covered.</summary>
    internal bool IsWhole { get; set; }

    /// <summary>Records that the removals are proposed, and frees what was needed to find them.</summary>
    internal void EndComparison()
    {
        HasRemoved = true;
        Known = default;
        Comparison = null;
        Ours = new();
        Difference = new(options.SymbolsMax);
    }
}
