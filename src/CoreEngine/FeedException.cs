using System;
using CoreEngine.Model;

namespace CoreEngine;

/// <summary>A change feed was refused or cannot continue. The items before the exception remain valid.</summary>
public sealed class FeedException : Exception
{
    /// <summary>Creates the exception without a message.</summary>
    public FeedException()
    {
    }

    /// <summary>Creates the exception with its cause and remedy.</summary>
    public FeedException(string message)
        : base(message)
    {
    }

    /// <summary>Creates the exception with the exception that led to it.</summary>
    public FeedException(string message, Exception innerException)
        : base(message, innerException)
    {
    }

    internal FeedException(Refusal refusal, Exception? cause = null)
        : base(refusal.ToString(), cause) => Refusal = refusal;

    /// <summary>The reason.</summary>
    public Refusal Refusal { get; }
}
