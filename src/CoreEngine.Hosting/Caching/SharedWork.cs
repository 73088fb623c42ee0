using System;
using System.Collections.Generic;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;
using Microsoft.AspNetCore.Http;

namespace CoreEngine.Hosting.Caching;

/// <summary>Holds a new request back until the middleware can no longer give it a response that the store vouched for
/// before the request began. Thread-safe.</summary>
/// <remarks>The middleware lets requests with one cache key share a lookup or a rendering. A policy cannot see that
/// key, but requests with one key have the same method and path.</remarks>
internal sealed class SharedWork
{
    private readonly Lock _gate = new();

    /// <summary>For each page with work in flight, the end of all that has begun.</summary>
    private readonly Dictionary<string, Task> _ends = new(StringComparer.OrdinalIgnoreCase);

    internal static string PageOf(HttpRequest request) =>
        $"{request.Method} {request.PathBase.Value}{request.Path.Value}";

    internal Task WaitAsync(string page, CancellationToken token)
    {
        lock (_gate)
        {
            return _ends.TryGetValue(page, out Task? end) ? end.WaitAsync(token) : Task.CompletedTask;
        }
    }

    /// <summary>Call it before the store is asked.</summary>
    internal Hold Begin(string page)
    {
        var hold = new Hold();
        var end = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        Task earlier;
        lock (_gate)
        {
            earlier = _ends.GetValueOrDefault(page, Task.CompletedTask);
            _ends[page] = end.Task;
        }

        _ = EndAsync();
        return hold;

        async Task EndAsync()
        {
            await hold.Ended.ConfigureAwait(false);
            await earlier.ConfigureAwait(false);
            lock (_gate)
            {
                _ = _ends[page] == end.Task && _ends.Remove(page);
            }

            end.SetResult();
        }
    }

    /// <summary>Lasts until no further request can get one result.</summary>
    internal sealed class Hold
    {
        private readonly TaskCompletionSource _ended = new();
        private int _calls;

        internal Task Ended => _ended.Task;

        internal void End() => _ended.TrySetResult();

        /// <summary>Keeps the hold during a call of the store, and for a limited time after it.</summary>
        /// <remarks>The middleware does not always report that it has stopped sharing, and a slow reader of the
        /// response must not hold back others.</remarks>
        internal async ValueTask<T> KeepAsync<T>(Func<ValueTask<T>> call, TimeSpan afterwards)
        {
            int number = Interlocked.Increment(ref _calls);
            try
            {
                return await call().ConfigureAwait(false);
            }
            finally
            {
                _ = EndLaterAsync();
            }

            async Task EndLaterAsync()
            {
                await Ended.WaitAsync(afterwards, Ambient.Time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                _ = number == Volatile.Read(ref _calls) && _ended.TrySetResult();
            }
        }
    }
}
