using System.Collections.Generic;
using System.Threading;
using System.Threading.Tasks;

namespace CoreEngine.Hosting.Caching;

/// <summary>One read of the group, for the keys of all calls that joined before it was sent.</summary>
internal sealed class CacheQuery(string firstKey)
{
    /// <summary>Bounds the work on the state machine's thread.</summary>
    private const int KeysMax = 1024;

    /// <summary>Resumes each caller separately, because one may block on its next read.</summary>
    private readonly TaskCompletionSource<QueryResult<List<CacheEntry?>>> _result =
        new(TaskCreationOptions.RunContinuationsAsynchronously);

    private readonly TaskCompletionSource _vacated = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly List<string> _keys = [firstKey];

    /// <summary>The callers that wait, and the read itself.</summary>
    private int _users = 2;

    internal bool IsFull => _keys.Count == KeysMax;

    /// <summary>The estimated log time at which it was sent.</summary>
    internal long Time { get; private set; }

    internal Task<QueryResult<List<CacheEntry?>>> Result => _result.Task;

    /// <summary>Completes once the read has ended and its callers have resumed.</summary>
    internal Task Vacated => _vacated.Task;

    internal async Task SendAsync(Group group, Read level, long time)
    {
        Time = time;
        Task<QueryResult<List<CacheEntry?>>> read = group.QueryAsync(
            static (CacheMachine cache, List<string> keys) => keys.ConvertAll(key => cache.Find(new CacheKey(key))),
            _keys,
            level).AsTask();
        await ((Task)read).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _result.SetFromTask(read);
        Leave();
    }

    /// <returns>The key's position in the result.</returns>
    internal int Join(string key)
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
}
