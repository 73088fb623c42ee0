namespace CoreEngine.Context;

/// <summary>How far this replica has erased a group's history.</summary>
internal sealed record ErasureState
{
    /// <summary>The index of the latest request that it has applied.</summary>
    internal ulong Requested { get; init; }

    /// <summary>The index of the latest request that it has finished. At most <see cref="Requested"/>.</summary>
    internal ulong Finished { get; init; }

    internal ErasureStep Step { get; init; } = new("has begun");
}

/// <param name="Text">What the replica is doing, as the predicate of a sentence.</param>
/// <param name="IsBlocked">It may need an operator to continue.</param>
internal readonly record struct ErasureStep(string Text, bool IsBlocked = false);
