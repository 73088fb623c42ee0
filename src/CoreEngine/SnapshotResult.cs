using CoreEngine.Model;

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
}
