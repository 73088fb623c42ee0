using System;

namespace CoreEngine.Recipes.Locks;

/// <summary>Why a lock operation was refused.</summary>
public enum LockRefusal
{
    /// <summary>It was not refused.</summary>
    None = 0,

    /// <summary>The name is held or awaited with another count. A lock has the count 1.</summary>
    CountMismatch = 1,

    /// <summary>The token belongs to another lock, or this group cannot have issued it.</summary>
    ForeignToken = 2,

    /// <summary>No current holder has the token.</summary>
    StaleToken = 3,

    /// <summary>The group has its maximum number of sessions, or of holders and waiters.</summary>
    LimitReached = 4,

    /// <summary>The group did not answer in time, or has stopped on this replica.</summary>
    Unavailable = 5,
}

/// <summary>For the calls that return only a <see cref="LockRefusal"/>.</summary>
public static class LockRefusalExtensions
{
    /// <summary>Throws unless the refusal is None.</summary>
    /// <exception cref="InvalidOperationException">The call was refused. The message says why.</exception>
    public static void EnsureSuccess(this LockRefusal refusal)
    {
        if (refusal != LockRefusal.None)
        {
            throw new InvalidOperationException($"Refused ({refusal})");
        }
    }
}

/// <summary>A lock operation was refused. The caller holds nothing and waits in no queue because of it.</summary>
public sealed class LockRefusedException : Exception
{
    /// <summary>Creates the exception without a message.</summary>
    public LockRefusedException()
    {
    }

    /// <summary>Creates the exception with a message.</summary>
    public LockRefusedException(string message)
        : base(message)
    {
    }

    /// <summary>Creates the exception with a message and its cause.</summary>
    public LockRefusedException(string message, Exception innerException)
        : base(message, innerException)
    {
    }

    internal LockRefusedException(LockReply reply)
        : base(reply.Message) => Refusal = reply.Refusal;

    /// <summary>The reason.</summary>
    public LockRefusal Refusal { get; }
}
