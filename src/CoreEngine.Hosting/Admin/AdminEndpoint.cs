using System;
using System.IO;
using System.Linq;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Diagnostics;
using CoreEngine.Hosting.Configuration;
using CoreEngine.Settings;
using Microsoft.AspNetCore.Authorization;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using static CoreEngine.Hosting.Admin.AdminCommand;

namespace CoreEngine.Hosting.Admin;

/// <summary>Decides who may administer the replica, and checks each request before it runs.</summary>
internal sealed class AdminEndpoint(IServiceProvider services)
{
    private const int BodyBytesMax = 16 * 1024;
    private const int RunningMax = 4;
    private const string Scheme = "Bearer ";

    private readonly ILogger _logger = services.GetRequiredService<ILoggerFactory>().CreateLogger(HostingLog.Category);
    private int _running;

    private HostSettings Settings => services.GetRequiredService<HostSettings>();

    /// <summary>Without a policy of its own the endpoint has a token, which takes the fallback's place.</summary>
    internal static void SkipFallbackPolicy(EndpointBuilder endpoint)
    {
        if (!endpoint.Metadata.OfType<IAuthorizeData>().Any())
        {
            endpoint.Metadata.Add(new AllowAnonymousAttribute());
        }
    }

    /// <summary>How to protect the endpoint; null if a token does.</summary>
    internal string? Remedy() => Settings.AdminTokenFile is not null ? null
        : $"Set {Settings.Path}:AdminTokenFile to a file with a random token, or call RequireAuthorization on its "
            + "result with a policy for operators.";

    internal async Task ServeAsync(HttpContext context)
    {
        context.Response.Headers.CacheControl = "no-store";
        CancellationToken stopping = services.GetRequiredService<IHostApplicationLifetime>().ApplicationStopping;
        using var waiting = CancellationTokenSource.CreateLinkedTokenSource(context.RequestAborted, stopping);
        AdminCommand command = new(services.GetRequiredService<Engine>(), context.Response, waiting.Token, stopping);
        try
        {
            string name = $"{context.Request.RouteValues["command"]}".ToUpperInvariant();
            await (Admit(context.Request, name) ? RunAsync(context, command, name) : command.ShowAsync(name))
                .ConfigureAwait(false);
        }
        catch (Exception error) when (error is BadHttpRequestException or BackupException or ArgumentException
            or FormatException or OperationCanceledException or InvalidOperationException or EngineOpenException)
        {
            await command.FailAsync(error, _logger).ConfigureAwait(false);
        }
    }

    /// <returns>Whether the command does more than show something.</returns>
    private bool Admit(HttpRequest request, string name)
    {
        // A page can neither remove nor forge these headers, whatever the application's CORS policy allows.
        bool isBrowser = request.Headers.ContainsKey("Origin") || request.Headers.ContainsKey("Sec-Fetch-Site");
        Require(!isBrowser, 403, "browsers cannot use this endpoint; use 'coreengine admin'");
        bool hasToken = HasToken(request);
        request.HttpContext.Response.Headers.WWWAuthenticate = hasToken ? null : Scheme.Trim();
        Require(hasToken, 401, "the token is missing or wrong; pass --token-file or set COREENGINE_TOKEN");
        bool isPost = name is not ("STATUS" or "MEMBERS");
        Require(isPost == HttpMethods.IsPost(request.Method), 405, "use GET for status and members, and else POST");
        Require(!request.QueryString.HasValue, 400, "arguments go into the body, not into the query");
        Require(!isPost || request.HasJsonContentType(), 415, "the body must be application/json");
        return isPost;
    }

    /// <summary>Reads the file each time, so that a token can be revoked. Hashing hides the tokens' lengths.</summary>
    private bool HasToken(HttpRequest request)
    {
        string header = $"{request.Headers.Authorization}";
        bool isBearer = header.StartsWith(Scheme, StringComparison.OrdinalIgnoreCase);
        byte[] given = Hash(isBearer ? header[Scheme.Length..] : "");
        try
        {
            return Settings.AdminTokenFile is not { } file || SecretFile.ReadTokens(file)
                .Any(token => CryptographicOperations.FixedTimeEquals(Hash(token), given));
        }
        catch (IOException error)
        {
            _logger.AdminTokensUnusable(error);
            return false;
        }

        static byte[] Hash(string text) => SHA256.HashData(Encoding.UTF8.GetBytes(text));
    }

    private async Task RunAsync(HttpContext context, AdminCommand command, string name)
    {
        byte[] body = new byte[BodyBytesMax + 1];
        int length = await context.Request.Body.ReadAtLeastAsync(body, body.Length, false, context.RequestAborted)
            .ConfigureAwait(false);
        Require(length <= BodyBytesMax, 413, $"the body is larger than {BodyBytesMax} bytes");
        string[] words = WordsOf(body.AsSpan(0, length));
        try
        {
            Require(Interlocked.Increment(ref _running) <= RunningMax, 429, "too many commands are running; wait");
            string caller = $"{context.User.Identity?.Name} {context.Connection.RemoteIpAddress}".Trim();
            _logger.AdminCommand(HostLog.Escape(string.Join(' ', [name, .. words])), HostLog.Escape(caller));
            await command.RunAsync(name, words).ConfigureAwait(false);
        }
        finally
        {
            _ = Interlocked.Decrement(ref _running);
        }
    }

    private static string[] WordsOf(ReadOnlySpan<byte> body)
    {
        try
        {
            var words = JsonElement.Parse(body);
            return [.. words.EnumerateArray().Select(static word => word.GetString() ?? throw new JsonException())];
        }
        catch (Exception error) when (error is JsonException or InvalidOperationException)
        {
            throw new FormatException("the body must be a JSON array of strings", error);
        }
    }
}
