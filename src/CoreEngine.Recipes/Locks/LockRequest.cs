using System;

namespace CoreEngine.Recipes.Locks;

/// <summary>A holder of a lock or semaphore, or a waiter for it.</summary>
public sealed class LockRequest
{
    internal LockRequest(RequestRecord record)
        : this(record.Semaphore.Name, record.Token, record.Session.LeaseMs, record.Session.Key, record.Id)
    {
    }

    internal LockRequest(string name, long token, long leaseMs, SessionKey session, ulong id) =>
        (Name, FencingToken, LeaseDuration, Session, Id) =
        (name, token, TimeSpan.FromMilliseconds(leaseMs), session, id);

    /// <summary>The name of the lock or semaphore.</summary>
    public string Name { get; }

    /// <summary>Whether it holds. Otherwise it waits.</summary>
    public bool IsHeld => FencingToken != 0;

    /// <summary>The holder's fencing token, or 0 for a waiter.</summary>
    public long FencingToken { get; }

    /// <summary>The replica of its provider. It is 0 for a client, and if the ID is above 65,535.</summary>
    public uint Replica => Session.Replica ?? 0;

    /// <summary>The lease of its provider.</summary>
    public TimeSpan LeaseDuration { get; }

    internal SessionKey Session { get; }

    internal ulong Id { get; }
}
