namespace CoreEngine.Protocol.Crdt;

/// <summary>An object's CRDT type. The values are sent and stored.</summary>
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

    /// <summary>A flag on which an enable wins over a concurrent disable.</summary>
    EnableWinsFlag = 4,

    /// <summary>A flag on which a disable wins over a concurrent enable.</summary>
    DisableWinsFlag = 5,

    /// <summary>A set without removal.</summary>
    GrowSet = 6,

    /// <summary>A set whose removed elements never come back.</summary>
    TwoPhaseSet = 7,

    /// <summary>A set in which an addition wins over a concurrent removal.</summary>
    Set = 8,

    /// <summary>A set in which a removal wins over a concurrent addition.</summary>
    RemoveWinsSet = 9,

    /// <summary>One value, the latest by hybrid clock.</summary>
    LwwRegister = 10,

    /// <summary>Keeps all concurrently written values.</summary>
    MvRegister = 11,

    /// <summary>The greatest value written.</summary>
    MaxRegister = 12,

    /// <summary>The least value written.</summary>
    MinRegister = 13,

    /// <summary>Keys with one value each, the latest by hybrid clock.</summary>
    LwwMap = 14,

    /// <summary>A map of objects. After a concurrent removal and update, a key keeps only the update.</summary>
    Map = 15,

    /// <summary>A map of objects. After a concurrent removal and update, a key keeps all its content.</summary>
    UpdateWinsMap = 16,

    /// <summary>A text, stored as batches of edits and a snapshot.</summary>
    Text = 17,

    /// <summary>Values in an order, which can be moved.</summary>
    List = 18,

    /// <summary>Values in a hierarchy with ordered children, which can be moved.</summary>
    Tree = 19,

    /// <summary>The first value for the application's custom types.</summary>
    Custom = 64,
}
