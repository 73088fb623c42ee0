namespace CoreEngine.Protocol.Crdt;

/// <summary>The first byte of a command in a document's local log.</summary>
internal enum DocumentCommand : byte
{
    /// <summary>One client transaction: see <see cref="Operation"/>.</summary>
    Operations = 1,

    /// <summary>Remote events: an <see cref="Crdt.Interval"/>.</summary>
    Interval = 2,

    /// <summary>Starts a new boot of this replica's actor: <c>u16 actor | u64 boot ID</c>.</summary>
    Begin = 3,

    /// <summary>Stages a chunk of a peer's state.</summary>
    Stage = 4,

    /// <summary>Uses the complete staged state as <see cref="StateUse"/> says: <c>u64 transfer | u8 use</c>.</summary>
    Join = 5,

    /// <summary>Updates from the control group: see <see cref="DocumentState.ApplyUpdates"/>.</summary>
    News = 6,

    /// <summary>A peer has confirmed this replica's boot: <c>u64 boot ID</c>.</summary>
    Confirm = 7,

    /// <summary>Reapplies transactions whose events were orphaned.</summary>
    Return = 8,

    /// <summary><see cref="Operations"/> with their own <see cref="Mutation.WriteTimestamp"/>: <c>u64 timestamp |
    /// operations</c>.</summary>
    TimedOperations = 9,

    /// <summary>No custom type threw in a range of this log: <c>u64 first index | u64 last index</c>.</summary>
    TypesSucceeded = 10,
}

/// <summary>The purpose of a state transfer.</summary>
internal enum StateUse : byte
{
    /// <summary>Join the state, because the peer no longer keeps the events that are missing here.</summary>
    Join = 0,

    /// <summary>Repair entries that differ although both replicas have applied the same events.</summary>
    Repair = 1,

    /// <summary>Replace a local state that has orphaned events.</summary>
    Replace = 2,
}
