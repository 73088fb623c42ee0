using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.OutputCaching;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Primitives;
using Microsoft.Net.Http.Headers;

namespace CoreEngine.Hosting;

/// <summary>Carries a request's <see cref="ConsistencyContext"/> in a header.</summary>
internal sealed class ConsistencyMiddleware(RequestDelegate next)
{
    internal const string Header = "CoreEngine-Token";

    internal async Task InvokeAsync(HttpContext http)
    {
        // An error handler runs the pipeline again, perhaps in a new scope that lacks the request's results.
        if (!http.Items.TryAdd(typeof(ConsistencyMiddleware), null))
        {
            await next(http).ConfigureAwait(false);
            return;
        }

        ConsistencyContext context = http.RequestServices.GetRequiredService<ConsistencyContext>();
        StringValues given = http.Request.Headers[Header];
        http.Response.OnStarting(() =>
        {
            if (context.Send(isAsked: given.Count > 0, isFinal: !IsConnection(http)) is { } token)
            {
                http.Response.Headers[Header] = token;
            }

            return Task.CompletedTask;
        });

        string? problem = given.Count > 1 ? "it is repeated; join several tokens with periods"
            : StringValues.IsNullOrEmpty(given) ? null
            : context.Join(given.ToString());
        if (problem is not null)
        {
            string detail = $"The {Header} header is invalid: {problem}. Retry with the empty token in this response.";
            await new ProblemResult(StatusCodes.Status400BadRequest, detail).ExecuteAsync(http).ConfigureAwait(false);
            return;
        }

        await next(http).ConfigureAwait(false);
    }

    /// <summary>A browser cannot read the headers of these, so their context serves only the connection itself.
    /// </summary>
    private static bool IsConnection(HttpContext http) => http.WebSockets.IsWebSocketRequest
        || http.Response.ContentType?.StartsWith("text/event-stream", StringComparison.OrdinalIgnoreCase) == true;

    /// <summary>Keeps caches from answering a token with an older page.</summary>
    /// <remarks>It runs before all other middleware, because the response cache may precede ours, and stores the Vary
    /// header as the handler left it.</remarks>
    internal sealed class CacheGuard : IStartupFilter
    {
        internal bool IsEnabled { get; set; }

        public Action<IApplicationBuilder> Configure(Action<IApplicationBuilder> next) =>
            app => next(app.Use(rest => IsEnabled ? http => GuardAsync(http, rest) : rest));

        /// <summary>The output cache ignores Vary and Cache-Control. This policy enables no caching itself.</summary>
        internal static void VaryByToken(OutputCacheOptions options) => options.AddBasePolicy(
            static policy => policy.VaryByValue(
                static http => KeyValuePair.Create(Header, http.Request.Headers[Header].ToString())),
            excludeDefaultPolicy: true);

        private static Task GuardAsync(HttpContext http, RequestDelegate rest)
        {
            if (http.Request.Headers.ContainsKey(Header))
            {
                http.Request.Headers.Append(HeaderNames.CacheControl, CacheControlHeaderValue.NoCacheString);
            }

            http.Response.OnStarting(() =>
            {
                if (!http.Response.Headers.Vary.Contains(Header))
                {
                    http.Response.Headers.Append(HeaderNames.Vary, Header);
                }

                return Task.CompletedTask;
            });
            return rest(http);
        }
    }
}
