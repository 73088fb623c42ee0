using System;
using CoreEngine.Model;
using CoreEngine.Model.Certificates;

namespace CoreEngine;

/// <summary>The result of <see cref="Group.SnapshotAsync"/>.</summary>
public readonly record struct SnapshotResult
{
    private readonly ulong _index;
    private readonly ulong _stateDigest;
    private readonly long _bytes;

    /// <summary>Whether the snapshot is on disk.</summary>
    public bool IsTaken => _bytes != 0 && Refusal.Code == RefusalCode.None;

    /// <summary>The last log index in the snapshot.</summary>
    /// <exception cref="InvalidOperationException">No snapshot was taken.</exception>
    public ulong Index { get => IsTaken ? _index : throw Failure(); init => _index = value; }

    /// <summary>The state machine's digest at that index.</summary>
    /// <exception cref="InvalidOperationException">No snapshot was taken.</exception>
    public ulong StateDigest { get => IsTaken ? _stateDigest : throw Failure(); init => _stateDigest = value; }

    /// <summary>The size of the snapshot file.</summary>
    /// <exception cref="InvalidOperationException">No snapshot was taken.</exception>
    public long Bytes { get => IsTaken ? _bytes : throw Failure(); init => _bytes = value; }

    /// <summary>The reason, if no snapshot was taken.</summary>
    public Refusal Refusal { get; init; }

    /// <summary>How much of its log this replica may delete because of the snapshot. It is <c>default</c> if the whole
    /// log is kept, for other members or by <see cref="SnapshotOptions"/>.</summary>
    public TrimCertificate Certificate { get; init; }

    /// <summary>Compares the snapshots, but not <see cref="Certificate"/>, which varies with replica and time.
    /// </summary>
    public bool Equals(SnapshotResult other) =>
        (_index, _stateDigest, _bytes, Refusal) == (other._index, other._stateDigest, other._bytes, other.Refusal);

    /// <inheritdoc/>
    public override int GetHashCode() => HashCode.Combine(_index, _stateDigest, _bytes, Refusal);

    /// <summary>Returns this result if the snapshot is on disk.</summary>
    /// <exception cref="InvalidOperationException">The call did not succeed. The message says why.</exception>
    public SnapshotResult EnsureSuccess() => IsTaken ? this : throw Failure();

    /// <summary>Formats the index and size, or the refusal.</summary>
    public override string ToString() => IsTaken ? $"Taken at index {_index}, {_bytes} bytes" : $"Refused ({Refusal})";

    private InvalidOperationException Failure() => new(ToString());
}
