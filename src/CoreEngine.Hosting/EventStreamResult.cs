using System;
using System.Collections.Generic;
using System.Runtime.CompilerServices;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;
using Microsoft.AspNetCore.Http;

namespace CoreEngine.Hosting;

/// <summary>The framework's server-sent events, with a comment at the start and during each silence.</summary>
/// <remarks>A proxy answers a request without headers with an error status, after which a browser's EventSource never
/// reconnects. It also closes a silent response.</remarks>
internal sealed class EventStreamResult<T>(IAsyncEnumerable<T> values) : IResult
{
    /// <summary>Well below the minute after which proxies commonly close an idle response.</summary>
    private static readonly TimeSpan HeartbeatInterval = TimeSpan.FromSeconds(15);

    /// <remarks>The framework does not hand the request's token on to a sequence of plain values.</remarks>
    public Task ExecuteAsync(HttpContext httpContext) =>
        TypedResults.ServerSentEvents(WithHeartbeatsAsync(httpContext.Response, httpContext.RequestAborted))
            .ExecuteAsync(httpContext);

    private static async Task BeatAsync(HttpResponse response, CancellationToken token)
    {
        await response.Body.WriteAsync(":\n\n"u8.ToArray(), token).ConfigureAwait(false);
        await response.Body.FlushAsync(token).ConfigureAwait(false);
    }

    private static async Task BeatUntilAsync(Task next, HttpResponse response, CancellationToken token)
    {
        while (true)
        {
            await next.WaitAsync(HeartbeatInterval, Ambient.Time, token)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (next.IsCompleted)
            {
                return;
            }

            token.ThrowIfCancellationRequested();
            await BeatAsync(response, token).ConfigureAwait(false);
        }
    }

    /// <summary>Writes only while the framework waits for a value, so a comment never splits an event.</summary>
    private async IAsyncEnumerable<T> WithHeartbeatsAsync(
        HttpResponse response, [EnumeratorCancellation] CancellationToken token)
    {
        await BeatAsync(response, token).ConfigureAwait(false);
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(token);
        IAsyncEnumerator<T> source = values.GetAsyncEnumerator(stop.Token);
        Task<bool> next = Task.FromResult(false);
        try
        {
            while (true)
            {
                next = source.MoveNextAsync().AsTask();
                await BeatUntilAsync(next, response, stop.Token).ConfigureAwait(false);
                if (!await next.ConfigureAwait(false))
                {
                    yield break;
                }

                yield return source.Current;
            }
        }
        finally
        {
            // An iterator cannot be disposed while it runs.
            await stop.CancelAsync().ConfigureAwait(false);
            await ((Task)next).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await source.DisposeAsync().ConfigureAwait(false);
        }
    }
}
