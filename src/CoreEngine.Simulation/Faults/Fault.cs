namespace CoreEngine.Simulation.Faults;

/// <summary>One injected fault, with all of its random parameters.</summary>
/// <param name="At">When it is injected.</param>
/// <param name="Kind">The kind of fault.</param>
/// <param name="Replica">The target replica.</param>
/// <param name="DurationNs">Virtual time until it is undone; 0 means at the next step.</param>
internal readonly record struct Fault(Instant At, FaultKind Kind, uint Replica, long DurationNs)
{
    /// <summary>The other end of a link; 0 for kinds that concern one replica.</summary>
    internal uint Other { get; init; }

    /// <summary>A parameter whose meaning depends on the kind.</summary>
    internal long Amount { get; init; }

    /// <summary>The site that triggered it; null for a randomly scheduled fault.</summary>
    internal BuggifySite? Site { get; init; }
}
