namespace CoreEngine.Model.Guarantees;

/// <summary>The isolation level of a guarantee, from weakest to strongest.</summary>
/// <remarks>Serializable snapshot isolation counts as <see cref="Serializable"/>.</remarks>
public enum Visibility : byte
{
    /// <summary>Partial effects of other operations may be visible.</summary>
    Fractured = 0,

    /// <summary>RC: only what was committed.</summary>
    ReadCommitted = 1,

    /// <summary>RA: all or none of another operation's effects are visible.</summary>
    ReadAtomic = 2,

    /// <summary>SI: the state at one instant; write skew is possible.</summary>
    Snapshot = 3,

    /// <summary>SER: as if operations ran one after the other.</summary>
    Serializable = 4,
}
