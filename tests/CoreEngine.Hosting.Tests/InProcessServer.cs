using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Net;
using System.Net.Http;
using System.Threading;
using System.Threading.Tasks;
using Microsoft.AspNetCore.Hosting.Server;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace CoreEngine.Hosting.Tests;

/// <summary>Serves requests by calling the application, and buffers the responses.</summary>
/// <remarks>ASP.NET Core's test server queues its work where a simulation cannot collect it.</remarks>
internal sealed class InProcessServer : HttpMessageHandler, IServer
{
    private Func<IFeatureCollection, Task>? _serve;

    public IFeatureCollection Features { get; } = new FeatureCollection();

    public Task StartAsync<TContext>(IHttpApplication<TContext> application, CancellationToken cancellationToken)
        where TContext : notnull
    {
        _serve = async features =>
        {
            TContext context = application.CreateContext(features);
            await application.ProcessRequestAsync(context);
            var response = (Response)features.GetRequiredFeature<IHttpResponseFeature>();
            await Task.WhenAll(response.Starting.Select(static callback => callback()));
            await Task.WhenAll(response.Completed.Select(static callback => callback()));
            application.DisposeContext(context, null);
        };
        return Task.CompletedTask;
    }

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    protected override async Task<HttpResponseMessage> SendAsync(
        HttpRequestMessage request, CancellationToken cancellationToken)
    {
        HttpContent content = request.Content ?? new ByteArrayContent([]);
        using var input = new MemoryStream(await content.ReadAsByteArrayAsync(cancellationToken));
        using var output = new MemoryStream();
        var received = new HttpRequestFeature
        {
            Method = request.Method.Method,
            Path = request.RequestUri!.AbsolutePath,
            QueryString = request.RequestUri.Query,
            Body = input,
        };
        foreach ((string name, var values) in request.Headers.Concat(content.Headers))
        {
            received.Headers.Append(name, string.Join(',', values));
        }

        var response = new Response(output);
        var features = new FeatureCollection();
        features.Set<IHttpRequestFeature>(received);
        features.Set<IHttpResponseFeature>(response);
        features.Set<IHttpResponseBodyFeature>(new StreamResponseBodyFeature(output));
        await _serve!(features);
        var reply = new HttpResponseMessage((HttpStatusCode)response.StatusCode);
        _ = reply.Headers.TryAddWithoutValidation("Set-Cookie", (IEnumerable<string?>)response.Headers.SetCookie);
        reply.Content = new ByteArrayContent(output.ToArray());
        return reply;
    }

    private sealed class Response(MemoryStream output) : HttpResponseFeature
    {
        public override bool HasStarted => output.Length > 0;

        /// <summary>They run at the end, because nothing is sent before.</summary>
        internal List<Func<Task>> Starting { get; } = [];

        internal List<Func<Task>> Completed { get; } = [];

        public override void OnCompleted(Func<object, Task> callback, object state) =>
            Completed.Add(() => callback(state));

        public override void OnStarting(Func<object, Task> callback, object state) =>
            Starting.Add(() => callback(state));
    }
}
