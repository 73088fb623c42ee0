namespace CoreEngine.Recipes.Transactions;

/// <summary>What a transaction validates when it commits. At both levels, all its reads are from one snapshot.
/// </summary>
public enum Isolation
{
    /// <summary>It is refused if a key or range that it read has changed.</summary>
    Serializable = 0,

    /// <summary>It is refused only if a key that it writes has changed since its snapshot. This allows write skew.
    /// </summary>
    Snapshot = 1,
}

/// <summary>The settings of a transaction.</summary>
public sealed record TransactionOptions
{
    /// <summary>The isolation level. The default is serializable.</summary>
    public Isolation Isolation { get; init; }

    /// <summary>An ID that was made in advance. The default, null, makes one at the first write. An ID is decided once,
    /// so it cannot be given to a call that retries after conflicts.</summary>
    public TransactionId? Id { get; init; }

    /// <summary>How often a call that retries after conflicts runs the transaction at most. The default is 64.
    /// </summary>
    public int MaxAttempts { get; init; } = 64;

    internal static TransactionOptions Default { get; } = new();
}
