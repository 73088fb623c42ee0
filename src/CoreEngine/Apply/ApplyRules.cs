namespace CoreEngine.Apply;

/// <summary>The rules that a group has agreed on at an index. The default is how 0.2.0 applied commands.</summary>
/// <param name="IsStrict">No member runs 0.2.0 any more. Earlier entries must replay as they did there, and earlier
/// snapshots must have the bytes that it writes.</param>
/// <param name="Version">The group's application version.</param>
/// <param name="NeedsEqualSnapshots">A quorum signs each snapshot, and the order of insertion has differed.</param>
internal readonly record struct ApplyRules(bool IsStrict, int Version, bool NeedsEqualSnapshots)
{
    /// <summary>The key of the commands' random values. Without one, they follow from the log entry alone.</summary>
    internal byte[]? Secret { get; init; }

    /// <summary>This replica has just begun the group. Unlike the rest, it is local, and may only stop the replica.
    /// </summary>
    internal bool IsNewGroup { get; init; }

    /// <summary>A member runs 0.3.0, so SQL must have the effect that it has there.</summary>
    internal bool KeepsOldSql { get; init; }

    /// <summary>Replies can be proven, so equal dictionaries and sets must have equal bytes.</summary>
    internal bool SortsReplies { get; init; }

    /// <summary>The group has no keys, so a reply's bytes may differ between releases.</summary>
    internal bool HasUnsignedReplies { get; init; }
}

/// <summary>A log entry that raises the group's application version to the one in its context.</summary>
internal sealed record VersionRise(int PreviousVersion, CommandContext Context)
{
    /// <summary>Set once a database has rolled the rise back, so that the group keeps its version.</summary>
    internal string? Failure { get; set; }
}
