namespace CoreEngine.Protocol.Crdt;

/// <summary>What a command in a document's own log is: its first byte.</summary>
internal enum DocumentCommand : byte
{
    /// <summary>Operations of a client, one transaction: see <see cref="Operation"/>.</summary>
    Operations = 1,

    /// <summary>Events of others: an <see cref="Crdt.Interval"/>.</summary>
    Interval = 2,

    /// <summary>This replica writes as an actor from now on, in a new life: <c>u16 actor | u64 life</c>.</summary>
    Begin = 3,

    /// <summary>A piece of another replica's state, laid aside.</summary>
    Stage = 4,

    /// <summary>All of that state is there, and is used at once, as <see cref="StateUse"/> says: <c>u64 transfer |
    /// u8 use</c>.</summary>
    Join = 5,

    /// <summary>What the control group has ordered: see <see cref="DocumentState.TakeNews"/>.</summary>
    News = 6,

    /// <summary>Another replica knows this one's life: <c>u64 life</c>.</summary>
    Confirm = 7,

    /// <summary>Transactions that nobody took from here are carried out again.</summary>
    Return = 8,

    /// <summary><see cref="Operations"/> with their own <see cref="Mutation.WriteStamp"/>: <c>u64 timestamp |
    /// operations</c>.</summary>
    TimedOperations = 9,

    /// <summary>No custom type threw in a range of this log: <c>u64 first index | u64 last index</c>.</summary>
    TypesSucceeded = 10,
}

/// <summary>What a state that was received is for.</summary>
internal enum StateUse : byte
{
    /// <summary>To be joined: it has events that are kept nowhere any more.</summary>
    Join = 0,

    /// <summary>To make good what differs though both reflect the same events.</summary>
    Repair = 1,

    /// <summary>To take the place of a state that has events which nobody will take.</summary>
    Replace = 2,
}
