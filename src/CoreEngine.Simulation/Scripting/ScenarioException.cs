using System;
using System.Diagnostics.CodeAnalysis;

namespace CoreEngine.Simulation.Scripting;

/// <summary>A scripted simulation failed the expectation named in the message.</summary>
[SuppressMessage("Design", "CA1064", Justification = "only the scenarios throw and catch it")]
internal sealed class ScenarioException : Exception
{
    /// <summary>Creates an exception without a message.</summary>
    public ScenarioException()
    {
    }

    /// <summary>Creates an exception with a message.</summary>
    public ScenarioException(string message)
        : base(message)
    {
    }

    /// <summary>Creates an exception with a message and its cause.</summary>
    public ScenarioException(string message, Exception innerException)
        : base(message, innerException)
    {
    }
}
