// Goal: a stream of events is never silent for long, and ends its source with its request.
// Method: the result writes to memory, in virtual time.
using System;
using System.Collections.Generic;
using System.IO;
using System.Runtime.CompilerServices;
using System.Text;
using System.Threading;
using System.Threading.Tasks;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Xunit;

namespace CoreEngine.Hosting.Tests;

public sealed class EventStreamTests
{
    private bool _hasEnded;

    [SimulatedFact]
    public async Task A_stream_starts_at_once_fills_silence_and_ends_with_its_caller()
    {
        using var body = new MemoryStream();
        using var caller = new CancellationTokenSource();
        await using ServiceProvider services = new ServiceCollection().BuildServiceProvider();
        var http = new DefaultHttpContext { RequestServices = services, RequestAborted = caller.Token };
        http.Response.Body = body;

        Task stream = SlowAsync().ToServerSentEvents().ExecuteAsync(http);
        Assert.Equal(("text/event-stream", ":\n\n"), (http.Response.ContentType, Written()));
        await Ambient.Delay(TimeSpan.FromSeconds(51));
        Assert.Equal(":\n\n:\n\ndata: [1,2]\n\n:\n\n:\n\n", Written());

        Ambient.CancelAfter(caller, TimeSpan.FromSeconds(1));
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => stream);
        Assert.True(_hasEnded);

        string Written() => Encoding.UTF8.GetString(body.ToArray());
    }

    private async IAsyncEnumerable<int[]> SlowAsync([EnumeratorCancellation] CancellationToken token = default)
    {
        try
        {
            await Ambient.Delay(TimeSpan.FromSeconds(20), token);
            yield return [1, 2];
            await Ambient.Delay(TimeSpan.FromHours(1), token);
        }
        finally
        {
            _hasEnded = true;
        }
    }
}
