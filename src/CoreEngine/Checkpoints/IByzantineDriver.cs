using System;
using CoreEngine.Model.Signing;
using CoreEngine.Proposals;

namespace CoreEngine.Checkpoints;

/// <summary>What checkpoints need from the driver of a protocol that does not trust its peers.</summary>
internal interface IByzantineDriver
{
    /// <summary>The keys of the newest committed membership.</summary>
    KeyRing Ring { get; }

    /// <summary>Peers claim to have trimmed entries that this replica lacks, or its disk is full.</summary>
    bool NeedsSnapshot { get; }

    /// <summary>Whether a replica may download this one's snapshots.</summary>
    bool MayFetch(uint replica);

    /// <summary>The encoded keys of the membership after the block that a log record ends.</summary>
    ReadOnlySpan<byte> RingAt(ReadOnlySpan<byte> marker);

    /// <summary>Takes checkpoint entries while a full disk holds up the group's queue; otherwise null.</summary>
    ProposalQueue? ReserveQueue { get; }

    /// <summary>Whether a member with a full disk waits to download a snapshot after this index.</summary>
    bool IsSnapshotAwaited(ulong after);

    /// <summary>The keys from which this replica's first snapshot must descend, or null.</summary>
    KeyRing? JoiningKeys { get; }
}
