namespace CoreEngine.Protocol;

/// <summary>Another member's replication progress, for status reports.</summary>
/// <param name="ContactNs">When its last message arrived, in monotonic nanoseconds; 0 if unknown.</param>
/// <param name="Match">The last index that it holds; null if unknown.</param>
internal readonly record struct PeerProgress(long ContactNs, ulong? Match, bool NeedsSnapshot);
