namespace CoreEngine.Protocol.Crdt;

/// <summary>The outcome of applying a received interval.</summary>
internal enum ApplyOutcome : byte
{
    /// <summary>At least one event was new and was applied.</summary>
    Applied,

    /// <summary>Every event was already applied.</summary>
    Duplicate,

    /// <summary>A causal predecessor is missing. Events before the gap were applied.</summary>
    Gap,

    /// <summary>No event was applied: see <see cref="RejectReason"/>.</summary>
    Rejected,
}

internal enum RejectReason : byte
{
    None = 0,

    /// <summary>The bytes are invalid or exceed a limit.</summary>
    Malformed,

    /// <summary>Two writers use the actor ID, so it must be retired.</summary>
    Forked,

    /// <summary>A timestamp is further in the future than the allowed clock drift.</summary>
    FutureStamp,

    /// <summary>The events lie past the end of a retired actor.</summary>
    Fenced,
}

/// <summary>
/// The result of applying an interval: the number of new events and, for a gap, the actor and the inclusive range of
/// sequences known to be missing.
/// </summary>
internal readonly record struct ApplyResult(
    ApplyOutcome Outcome,
    int Events = 0,
    int GapActor = 0,
    ulong GapFirst = 0,
    ulong GapLast = 0,
    RejectReason Reason = RejectReason.None);
