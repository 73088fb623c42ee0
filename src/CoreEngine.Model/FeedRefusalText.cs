namespace CoreEngine.Model;

/// <summary>The refusals of change feeds.</summary>
internal static class FeedRefusalText
{
    internal static RefusalText Of(RefusalCode code) => code switch
    {
        RefusalCode.ForeignFeedPosition => new(
            "a committed entry that matches the position",
            "which entries the consumer has seen",
            "an unbroken history",
            "the position at index {0} belongs to another group, cluster or history; "
            + "discard what was derived from it and read the feed from the start"),
        RefusalCode.FutureFeedPosition => new(
            "a committed entry at the position",
            "which entries the consumer has seen",
            "an unbroken history",
            "the position at index {0} is beyond the group's commit index {1}; use the position of a feed item or of "
            + "a committed receipt, or read from the start if the group was restored from a backup"),
        RefusalCode.FeedUnreadable => new(
            "the log entry, or a snapshot that covers it",
            "what the state machine saw at that index",
            "an unbroken history",
            "this replica cannot show entry {0} and has no snapshot to replace it; read from another replica"),
        RefusalCode.FeedSnapshotLost => new(
            "the rest of the snapshot",
            "the state at its index",
            "an unbroken history",
            "the snapshot at index {0} was replaced or became unreadable while it was being read; "
            + "read the feed again from the position before it"),
        _ => new(
            "a free slot for a consumer",
            "when the call would be served",
            "bounded memory",
            "{0} consumers already read this group's feed; dispose some, or use another replica"),
    };
}
