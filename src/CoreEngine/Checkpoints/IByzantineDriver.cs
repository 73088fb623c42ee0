using System;
using CoreEngine.Model.Signing;

namespace CoreEngine.Checkpoints;

/// <summary>What checkpoints need from the driver of a protocol that does not trust its peers.</summary>
internal interface IByzantineDriver
{
    /// <summary>The keys of the newest committed membership.</summary>
    KeyRing Ring { get; }

    /// <summary>Peers claim to have trimmed entries that this replica lacks.</summary>
    bool NeedsSnapshot { get; }

    /// <summary>Whether a replica may download this one's snapshots.</summary>
    bool MayFetch(uint replica);

    /// <summary>The encoded keys of the membership after the block that a log record ends.</summary>
    ReadOnlySpan<byte> RingAt(ReadOnlySpan<byte> marker);
}
