namespace CoreEngine.Simulation.Checkers;

/// <summary>The result of a check, for every property but linearizability.</summary>
internal enum Judgement
{
    /// <summary>The history has the property.</summary>
    Holds,

    /// <summary>The history does not have it.</summary>
    Violated,

    /// <summary>A bound was reached, or the input is not supported.</summary>
    Undecided,
}
