namespace CoreEngine.Model;

/// <summary>The outcome of a write.</summary>
public enum Outcome : byte
{
    /// <summary>The write may or may not take effect. Retry it only with a session or idempotency key.</summary>
    Unknown = 0,

    /// <summary>The write is durable on a quorum and applied on this replica.</summary>
    Committed = 1,

    /// <summary>This attempt had no effect and never will.</summary>
    Refused = 2,

    /// <summary>The write is stored as requested, but not committed by consensus. It can be lost if the replicas that
    /// have it fail.</summary>
    Acknowledged = 3,

    /// <summary>A change of a document is stored and visible on this replica, but too few others have confirmed it. It
    /// keeps replicating, and is lost if this replica's disk fails first. Do not repeat it: wait for its copies with
    /// <c>Document.WaitForCopiesAsync</c>.</summary>
    LocalOnly = 4,
}
