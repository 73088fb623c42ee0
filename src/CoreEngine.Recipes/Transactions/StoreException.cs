using System;
using CoreEngine.Recipes.Sharding;

namespace CoreEngine.Recipes.Transactions;

/// <summary>A store refused a read, or a transaction exceeded a limit. Nothing was written.</summary>
public sealed class StoreException : Exception
{
    /// <summary>Creates the exception without a refusal.</summary>
    public StoreException()
    {
    }

    /// <summary>Creates the exception with a message and without a refusal.</summary>
    public StoreException(string message)
        : base(message)
    {
    }

    /// <summary>Creates the exception with a message and a cause, and without a refusal.</summary>
    public StoreException(string message, Exception innerException)
        : base(message, innerException)
    {
    }

    /// <summary>Creates the exception for a refusal.</summary>
    public StoreException(StoreRefusal refusal)
        : base(refusal.ToString()) => Refusal = refusal;

    /// <summary>The reason.</summary>
    public StoreRefusal Refusal { get; }
}
