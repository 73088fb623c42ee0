namespace CoreEngine.Simulation.Faults;

/// <summary>What a client does.</summary>
internal enum OperationKind
{
    /// <summary>Proposes a value.</summary>
    Propose,

    /// <summary>Reads the number of applied values.</summary>
    Read,

    /// <summary>A client with a session performs the action that the value selects.</summary>
    Session,
}

/// <summary>One operation of the load.</summary>
/// <param name="At">When it starts.</param>
/// <param name="Kind">The kind of operation.</param>
/// <param name="Replica">The target replica.</param>
/// <param name="Value">The value to propose, or the read level (0 for linearizable).</param>
internal readonly record struct Operation(Instant At, OperationKind Kind, uint Replica, ulong Value);
