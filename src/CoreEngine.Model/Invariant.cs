using System;
using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;

namespace CoreEngine.Model;

/// <summary>Assertions about internal state, also in release builds. External input is validated instead.</summary>
internal static class Invariant
{
    /// <summary>Stops the group or shard, but not the process, if <paramref name="condition"/> is false.</summary>
    /// <exception cref="InvariantException">The condition is false: a bug of the engine.</exception>
    public static void Holds(
        [DoesNotReturnIf(false)] bool condition,
        [CallerArgumentExpression(nameof(condition))] string? expression = null)
    {
        if (!condition)
        {
            Throw(expression);
        }
    }

    [DoesNotReturn]
    [MethodImpl(MethodImplOptions.NoInlining)]
    private static void Throw(string? expression) => throw new InvariantException(expression ?? "unnamed invariant");
}

/// <summary>An internal invariant failed, which is a bug in the engine. The affected group is faulted.</summary>
[SuppressMessage("Design", "CA1064", Justification = "applications report it, and cannot handle it")]
internal sealed class InvariantException : Exception
{
    /// <summary>Creates the exception without a message.</summary>
    public InvariantException()
    {
    }

    /// <summary>Creates the exception for the expression that did not hold.</summary>
    public InvariantException(string message)
        : base(message)
    {
    }

    /// <summary>Creates the exception with its cause.</summary>
    public InvariantException(string message, Exception innerException)
        : base(message, innerException)
    {
    }
}
