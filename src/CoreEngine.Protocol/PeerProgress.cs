namespace CoreEngine.Protocol;

/// <summary>Another member's replication progress, for status reports.</summary>
/// <param name="ContactNs">When its last message arrived, in monotonic nanoseconds; 0 if unknown.</param>
/// <param name="Match">The last index that it holds; null if unknown.</param>
/// <param name="IsVoting">HotStuff only: whether it says that it votes.</param>
/// <param name="ClockOffsetNs">HotStuff only: how far it says that its clock is ahead of this replica's.</param>
internal readonly record struct PeerProgress(
    long ContactNs, ulong? Match, bool NeedsSnapshot, bool? IsVoting = null, long? ClockOffsetNs = null);
