using System;

namespace CoreEngine.Recipes.Storage;

/// <summary>The bounds of a group's state. They decide what commands do, so all replicas must have the same; only
/// tests use others than <see cref="Default"/>.</summary>
internal sealed record StoreLimits
{
    internal const int KeyBytesMax = 1024;
    internal const int ValueBytesMax = 32 * 1024;

    /// <summary>The keys and values that a transaction writes, and the keys of the reads that it validates.</summary>
    internal const int TransactionBytesMax = 256 * 1024;

    internal const int TransactionWritesMax = 4096;
    internal const int TransactionReadsMax = 4096;

    /// <summary>Validation visits every scanned key again, within one entry.</summary>
    internal const int TransactionScannedKeysMax = 65_536;

    internal const int ParticipantsMax = 256;

    /// <summary>More than a transaction's reads, because the boundaries of the map divide them.</summary>
    internal const int RequestChecksMax = 2 * TransactionReadsMax;

    /// <summary>Leaves space for an envelope in a log entry.</summary>
    internal const int RequestBytesMax = 500 * 1024;

    /// <summary>Keys that one read returns.</summary>
    internal const int PageKeysMax = 1024;

    /// <summary>Keys that one read examines, including deleted ones. It occupies the group's thread meanwhile.
    /// </summary>
    internal const int ExaminedKeysMax = 16_384;

    internal const int PageBytesMax = 56 * 1024;
    internal const int QueryReplyBytesMax = 64 * 1024;
    internal const int CommandReplyBytesMax = 12 * 1024;

    /// <summary>How far a client's timestamp may be ahead of a group's clock.</summary>
    internal static readonly TimeSpan ClockSkewMax = TimeSpan.FromMilliseconds(500);

    internal static readonly TimeSpan PinDurationMax = TimeSpan.FromHours(1);

    internal static StoreLimits Default { get; } = new();

    internal long LiveBytesMax { get; init; } = 4L << 30;

    internal TimeSpan VersionRetention { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>Above this, old versions are collected before their retention ends, unless they are pinned.</summary>
    internal long OldBytesMax { get; init; } = 32L << 20;

    /// <summary>Above this, pinned versions are collected too.</summary>
    internal long PinnedBytesMax { get; init; } = 256L << 20;

    internal int PinsMax { get; init; } = 256;

    internal TimeSpan DecisionRetention { get; init; } = TimeSpan.FromMinutes(10);

    internal int DecisionsMax { get; init; } = 262_144;

    /// <summary>Commit decisions that participants may still need. They are never evicted.</summary>
    internal int UnfinishedMax { get; init; } = 16_384;

    internal long LockBytesMax { get; init; } = 32L << 20;

    /// <summary>Every write searches the read locks linearly.</summary>
    internal int ReadLocksMax { get; init; } = 8192;
}
