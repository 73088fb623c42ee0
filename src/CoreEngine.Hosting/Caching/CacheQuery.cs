using System.Collections.Generic;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;
using CoreEngine.Model;
using CoreEngine.Threading;

namespace CoreEngine.Hosting.Caching;

/// <summary>One read of the group, for the keys of all calls that joined before it was sent.</summary>
internal sealed class CacheQuery(CacheKey firstKey, int expectedKeys = 1)
{
    /// <summary>Bounds the work on the state machine's thread.</summary>
    private const int KeysMax = 1024;

    /// <summary>Resumes each caller separately, because one may block on its next read.</summary>
    private readonly TaskCompletionSource<CacheAnswer> _result =
        new(TaskCreationOptions.RunContinuationsAsynchronously);

    private readonly TaskCompletionSource _vacated = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly List<CacheKey> _keys = new(expectedKeys) { firstKey };

    /// <summary>The callers that wait, and the read itself.</summary>
    private int _users = 2;

    internal int Count => _keys.Count;

    internal bool IsFull => Count == KeysMax;

    internal Task<CacheAnswer> Result => _result.Task;

    /// <summary>Completes once the read has ended and its callers have resumed.</summary>
    internal Task Vacated => _vacated.Task;

    internal async Task SendAsync(Group group, Read level, long time, bool isBlocking = false)
    {
        Task<CacheAnswer> read = ReadAsync(group, level, time, isBlocking);
        await ((Task)read).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _result.SetFromTask(read);
        Leave();
    }

    /// <returns>The key's position in the result.</returns>
    internal int Join(CacheKey key)
    {
        Interlocked.Increment(ref _users);
        _keys.Add(key);
        return _keys.Count - 1;
    }

    internal void Leave()
    {
        if (Interlocked.Decrement(ref _users) == 0)
        {
            _vacated.SetResult();
        }
    }

    private static CacheHit[] FindAll(CacheMachine cache, List<CacheKey> keys)
    {
        var hits = new CacheHit[keys.Count];
        for (int i = 0; i < hits.Length; i++)
        {
            hits[i] = cache.Find(keys[i])?.ToHit() ?? default;
        }

        return hits;
    }

    private async Task<CacheAnswer> ReadAsync(Group group, Read level, long time, bool isBlocking)
    {
        QueryResult<CacheHit[]> hits = isBlocking ? Block() : await Query(level).ConfigureAwait(false);
        return new CacheAnswer(hits.IsGranted ? hits.Value : null, hits.Point.Refusal, hits.Point.IsDegraded, time);

        QueryResult<CacheHit[]> Block() => Ambient.Block(BlockingCall.Start(level, Query));

        ValueTask<QueryResult<CacheHit[]>> Query(Read read) =>
            group.QueryAsync<CacheMachine, List<CacheKey>, CacheHit[]>(FindAll, _keys, read);
    }
}

/// <summary>A query's result, which its callers share instead of copying the read's certificate.</summary>
/// <param name="Hits">By position; null if the read was refused.</param>
/// <param name="Refusal">Why it was refused.</param>
/// <param name="IsDegraded">The level's fallback answered.</param>
/// <param name="Time">The estimated log time at which it was sent.</param>
internal sealed record CacheAnswer(CacheHit[]? Hits, Refusal Refusal, bool IsDegraded, long Time);
