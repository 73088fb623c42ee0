using System;
using System.Collections.Generic;
using System.Threading;
using CoreEngine.Model;
using Microsoft.Extensions.ObjectPool;

namespace CoreEngine.IO.Pools;

/// <summary>Pools expensive, rarely needed objects, such as snapshot buffers. Not for the hot path.</summary>
/// <remarks>
/// Thread-safe. Each rented object must be returned exactly once; <see cref="Dispose"/> asserts this to find leaks. A
/// checked pool (the default in debug builds) detects a double return at once, before two users share the object.
/// </remarks>
/// <typeparam name="T">If disposable, it is disposed when the pool drops it.</typeparam>
internal sealed class ColdPool<T> : IDisposable
    where T : class
{
#if DEBUG
    private const bool IsDebug = true;
#else
    private const bool IsDebug = false;
#endif

    private readonly ObjectPool<T> _pool;

    /// <summary>The rented objects; null unless the pool is checked.</summary>
    private readonly HashSet<T>? _out;
    private readonly Lock _gate = new();
    private long _rented;
    private long _returned;
    private long _made;

    /// <param name="isReusable">Resets a returned object; false discards it.</param>
    /// <param name="keptMax">The most idle objects to keep.</param>
    /// <param name="isChecked">Tracks rented objects to detect a double return.</param>
    internal ColdPool(Func<T> make, Func<T, bool> isReusable, int keptMax, bool isChecked = IsDebug)
    {
        Invariant.Holds(keptMax > 0);
        var policy = new Policy(() => Counted(make), isReusable);
        _pool = new DefaultObjectPoolProvider { MaximumRetained = keptMax }.Create(policy);
        _out = isChecked ? new HashSet<T>(ReferenceEqualityComparer.Instance) : null;
    }

    /// <summary>The total number of rentals.</summary>
    internal long Rented => Volatile.Read(ref _rented);

    /// <summary>The total number of returns.</summary>
    internal long Returned => Volatile.Read(ref _returned);

    /// <summary>Objects created; stops growing once the pool is warm.</summary>
    internal long Made => Volatile.Read(ref _made);

    internal T Rent()
    {
        T item = _pool.Get();
        Interlocked.Increment(ref _rented);
        if (_out is not null)
        {
            lock (_gate)
            {
                bool isNew = _out.Add(item);
                Invariant.Holds(isNew);
            }
        }

        return item;
    }

    /// <summary>
    /// <exception cref="InvariantException">The object was returned twice, or never rented.</exception>
    /// </summary>
    /// <exception cref="InvariantException">It is not out: returned twice, or never rented.</exception>
    internal void Return(T item)
    {
        if (_out is not null)
        {
            lock (_gate)
            {
                bool wasOut = _out.Remove(item);
                Invariant.Holds(wasOut);
            }
        }

        Invariant.Holds(Returned < Rented);
        _pool.Return(item);

        // Count last, so that a thread that sees the count also finds the object in the pool.
        Interlocked.Increment(ref _returned);
    }

    /// <summary><exception cref="InvariantException">An object is still rented.</exception></summary>
    /// <exception cref="InvariantException">Somebody has kept one.</exception>
    public void Dispose()
    {
        Invariant.Holds(Returned == Rented);
        (_pool as IDisposable)?.Dispose();
    }

    private T Counted(Func<T> make)
    {
        Interlocked.Increment(ref _made);
        return make();
    }

    private sealed class Policy(Func<T> make, Func<T, bool> isReusable) : IPooledObjectPolicy<T>
    {
        public T Create() => make();

        /// <summary>The pool disposes of objects that are rejected here or exceed its capacity.</summary>
        public bool Return(T obj) => isReusable(obj);
    }
}
