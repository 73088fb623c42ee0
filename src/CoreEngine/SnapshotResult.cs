using System;
using CoreEngine.Model;
using CoreEngine.Model.Certificates;

namespace CoreEngine;

/// <summary>The result of <see cref="Group.SnapshotAsync"/>.</summary>
public readonly record struct SnapshotResult
{
    /// <summary>Whether the snapshot is on disk.</summary>
    public bool IsTaken => Refusal.Code == RefusalCode.None;

    /// <summary>The last log index in the snapshot.</summary>
    public ulong Index { get; init; }

    /// <summary>The state machine's digest at that index.</summary>
    public ulong StateDigest { get; init; }

    /// <summary>The size of the snapshot file.</summary>
    public long Bytes { get; init; }

    /// <summary>The reason, if no snapshot was taken.</summary>
    public Refusal Refusal { get; init; }

    /// <summary>How much of its log this replica may delete because of the snapshot. It is <c>default</c> if the whole
    /// log is kept, for other members or by <see cref="SnapshotOptions"/>.</summary>
    public TrimCertificate Certificate { get; init; }

    /// <summary>Compares the snapshots, but not <see cref="Certificate"/>, which varies with replica and time.
    /// </summary>
    public bool Equals(SnapshotResult other) =>
        (Index, StateDigest, Bytes, Refusal) == (other.Index, other.StateDigest, other.Bytes, other.Refusal);

    /// <inheritdoc/>
    public override int GetHashCode() => HashCode.Combine(Index, StateDigest, Bytes, Refusal);
}
