using System.Collections.Generic;

namespace CoreEngine.IO.Log;

/// <summary>How opening or formatting a log ended.</summary>
internal enum LogOpenStatus : byte
{
    Opened,

    Formatted,

    /// <summary>Formatting was refused because the directory holds a log.</summary>
    AlreadyFormatted,

    /// <summary>No superblock: never formatted, or wiped.</summary>
    Unformatted,

    /// <summary>The directory belongs to another cluster.</summary>
    ForeignCluster,

    /// <summary>The directory belongs to another replica or shard.</summary>
    OtherReplica,

    /// <summary>The format version, features or page geometry are unsupported.</summary>
    NewerFormat,

    /// <summary>The superblock or every segment header is corrupt; for a verifier, any corruption.</summary>
    Damaged,

    IoFailed,
}

/// <summary>The result of opening or formatting a log.</summary>
/// <param name="Message">The cause and remedy, for the user.</param>
internal sealed record LogOpenResult(LogOpenStatus Status, string Message)
{
    /// <summary>The open log; null unless the status is Opened.</summary>
    internal SegmentedLog? Log { get; init; }

    /// <summary>The directory's owner, if the superblock could be read.</summary>
    internal LogIdentity Identity { get; init; }

    internal RecoveryReport Report { get; init; } = new();

    /// <summary>Each corrupt range, with the records lost in it.</summary>
    internal IReadOnlyList<LogCorruption> Corruptions { get; init; } = [];
}
