using System;
using System.Buffers;
using System.Threading.Tasks;

namespace CoreEngine.Hosting.Caching;

/// <summary>The way to a distributed cache's group: this replica, or a client's connection.</summary>
internal interface ICacheAccess
{
    /// <summary>Finds an entry, and makes sure that a sliding one lives for another period.</summary>
    /// <param name="key">The key.</param>
    /// <param name="select">Makes the result, so that callers need no task of their own.</param>
    /// <param name="call">How to wait.</param>
    Task<T> ReadAsync<T>(string key, Func<byte[]?, T> select, CacheCall call);

    /// <summary>Commits a Set or a Remove. It takes effect at most once.</summary>
    Task WriteAsync(CacheCommand command, ReadOnlySequence<byte> value, CacheCall call);
}
