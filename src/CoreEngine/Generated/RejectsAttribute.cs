using System;

namespace CoreEngine;

/// <summary>Declares an exception as an expected failure of a command or query, or of all methods of a replicated
/// class. It covers subclasses too. The nearest type counts, and a method's declaration overrides its class's.
/// </summary>
/// <remarks>An HTTP caller gets the exception's message. A query returns such a failure instead of throwing it.
/// </remarks>
/// <param name="status">The HTTP status that <c>ToHttpResult()</c> gives, from 400 to 599.</param>
[AttributeUsage(AttributeTargets.Class | AttributeTargets.Method, AllowMultiple = true)]
public sealed class RejectsAttribute<TException>(int status) : Attribute
    where TException : Exception
{
    /// <summary>The HTTP status.</summary>
    public int Status => status;

    /// <summary>The <c>type</c> in the problem details. The default is the name of
    /// <typeparamref name="TException"/> without its namespace and the suffix "Exception".</summary>
    public string? ProblemType { get; set; }
}
