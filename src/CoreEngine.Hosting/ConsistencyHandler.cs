using System;
using System.Collections.Generic;
using System.Net.Http;
using System.Runtime.CompilerServices;
using System.Threading;
using System.Threading.Tasks;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;

namespace CoreEngine.Hosting;

/// <summary>Sends the current request's token with a call, and joins the token of the reply.</summary>
/// <remarks>One handler serves many requests, so it looks the context up for each call.</remarks>
internal sealed class ConsistencyHandler(ConsistencyHandler.Requests requests) : DelegatingHandler
{
    private const string Header = ConsistencyMiddleware.Header;

    /// <summary>Marks a header as ours. A retry sends the same message again, and needs the newer token.</summary>
    private static readonly HttpRequestOptionsKey<bool> IsOurs = new(Header);

    protected override async Task<HttpResponseMessage> SendAsync(
        HttpRequestMessage request, CancellationToken cancellationToken)
    {
        Call? call = Begin(request);
        return End(call, request, await base.SendAsync(request, cancellationToken).ConfigureAwait(false));
    }

    protected override HttpResponseMessage Send(HttpRequestMessage request, CancellationToken cancellationToken) =>
        End(Begin(request), request, base.Send(request, cancellationToken));

    private HttpResponseMessage End(Call? call, HttpRequestMessage request, HttpResponseMessage response)
    {
        if (call is null || !response.Headers.TryGetValues(Header, out IEnumerable<string>? tokens))
        {
            return response;
        }

        // A call that outlives its request is in the background, and the response says nothing of it.
        string? problem = call.Context.JoinReply(call.Sent, string.Join('.', tokens)) is { } cause
            ? $"{cause}. Call AddCoreEngineConsistency only on clients for services of this cluster."
            : call.IsLate && requests.Current is not null
            ? "the request's own response had started. The call itself has run. Make it before you write the body, "
                + "or with a client without AddCoreEngineConsistency."
            : null;
        if (problem is null)
        {
            return response;
        }

        using (response)
        {
            throw new InvalidOperationException(
                $"{request.RequestUri?.Authority} answered with status {(int)response.StatusCode} and a {Header} that "
                + $"cannot be used: {problem}");
        }
    }

    private Call? Begin(HttpRequestMessage request)
    {
        if (requests.Current is not { } context)
        {
            return null;
        }

        if (!request.Options.TryGetValue(IsOurs, out _)
            && request.Headers.TryGetValues(Header, out IEnumerable<string>? own)
            && context.Join(string.Join('.', own)) is { } problem)
        {
            throw new InvalidOperationException($"The call's own {Header} header is invalid: {problem}. Remove it.");
        }

        // An empty token is sent too, so that another cluster refuses the very first call, before it has an effect.
        string sent = context.ToString();
        request.Options.Set(IsOurs, true);
        _ = request.Headers.Remove(Header);
        request.Headers.Add(Header, sent);
        return new(context, sent, context.IsSent);
    }

    /// <summary>Makes a request's context known to the calls that it starts.</summary>
    /// <remarks>An <see cref="HttpContext"/> would not do, because concurrent calls must not share it.</remarks>
    internal sealed class Requests : IStartupFilter
    {
        private readonly AsyncLocal<StrongBox<ConsistencyContext?>> _current = new();

        internal ConsistencyContext? Current => _current.Value?.Value;

        public Action<IApplicationBuilder> Configure(Action<IApplicationBuilder> next) => app =>
        {
            _ = app.ApplicationServices.GetService<CoreEngineBuilder>()
                ?? throw new InvalidOperationException("AddCoreEngineConsistency needs services.AddCoreEngine.");
            next(app.Use(rest => http => ServeAsync(http, rest)));
        };

        private async Task ServeAsync(HttpContext http, RequestDelegate rest)
        {
            StrongBox<ConsistencyContext?> current = new(http.RequestServices.GetRequiredService<ConsistencyContext>());
            _current.Value = current;
            try
            {
                await rest(http).ConfigureAwait(false);
            }
            finally
            {
                // A timer that the request has started must not use its context for good.
                current.Value = null;
            }
        }
    }

    private sealed record Call(ConsistencyContext Context, string Sent, bool IsLate);
}
