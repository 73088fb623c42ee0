namespace CoreEngine.Protocol.Crdt;

/// <summary>What an object is: the rule by which operations change its entries and by which they read as a value. The
/// byte on the wire and on disk.</summary>
internal enum ObjectKind : byte
{
    /// <summary>The keyspace itself: holds objects, no entries.</summary>
    Root = 0,

    /// <summary>Only grows.</summary>
    GrowCounter = 1,

    /// <summary>Adds and subtracts, and can be reset (a PN-counter by causal context).</summary>
    Counter = 2,

    /// <summary>Never falls below its bound (escrow).</summary>
    BoundedCounter = 3,

    /// <summary>A flag: on when enabled and disabled at once.</summary>
    EnableWinsFlag = 4,

    /// <summary>A flag: off when enabled and disabled at once.</summary>
    DisableWinsFlag = 5,

    /// <summary>A set without removal.</summary>
    GrowSet = 6,

    /// <summary>A set whose removed elements never come back.</summary>
    TwoPhaseSet = 7,

    /// <summary>A set: an element that is added and removed at once stays.</summary>
    Set = 8,

    /// <summary>A set: an element that is added and removed at once goes.</summary>
    RemoveWinsSet = 9,

    /// <summary>One value, the latest by hybrid clock.</summary>
    LwwRegister = 10,

    /// <summary>All values that were written at once.</summary>
    MvRegister = 11,

    /// <summary>The greatest value written.</summary>
    MaxRegister = 12,

    /// <summary>The least value written.</summary>
    MinRegister = 13,

    /// <summary>Keys with one value each, the latest by hybrid clock.</summary>
    LwwMap = 14,

    /// <summary>Keys with objects; a key that is removed and changed at once keeps only the change.</summary>
    Map = 15,

    /// <summary>Keys with objects; a key that is removed and changed at once stays whole.</summary>
    UpdateWinsMap = 16,

    /// <summary>A text, stored as batches of edits and a snapshot.</summary>
    Text = 17,

    /// <summary>Values in an order, which can be moved.</summary>
    List = 18,

    /// <summary>Values in a hierarchy with ordered children, which can be moved.</summary>
    Tree = 19,

    /// <summary>From here on: types of hosts.</summary>
    Custom = 64,
}
