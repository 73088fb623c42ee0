namespace CoreEngine.Model.Guarantees;

/// <summary>The part of the state that a guarantee covers, from narrowest to widest.</summary>
/// <remarks>Scope does not describe where replicas are located.</remarks>
public enum Scope : byte
{
    /// <summary>One object.</summary>
    Object = 0,

    /// <summary>All objects of one group.</summary>
    Range = 1,

    /// <summary>Everything that one transaction touches, across groups.</summary>
    Transaction = 2,

    /// <summary>All groups.</summary>
    Global = 3,
}
