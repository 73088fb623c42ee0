using System;
using System.CommandLine;
using System.IO;
using System.Linq;
using System.Net.Http;
using System.Net.Http.Headers;
using System.Net.Http.Json;
using System.Security.Authentication;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Administration;
using CoreEngine.Cli.Inspection;
using CoreEngine.Cli.Resp;
using CoreEngine.Diagnostics;

namespace CoreEngine.Cli.Admin;

/// <summary>Calls the endpoint that a service maps with <c>MapCoreEngineAdmin</c>.</summary>
internal sealed class HostedService : IDisposable
{
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(30);

    private readonly SocketsHttpHandler _handler;
    private readonly HttpClient _http;

    /// <exception cref="BadInputException">The URL, an option or the token is wrong.</exception>
    internal HostedService(ParseResult parsed)
    {
        if (!Uri.TryCreate(AdminConnection.AddressOf(parsed), UriKind.Absolute, out Uri? url)
            || url is not { Scheme: "http" or "https", UserInfo: "", Query: "", Fragment: "" })
        {
            throw new BadInputException("--url: expected https://HOST:PORT[/PATH], without a user name or query");
        }

        bool isPlain = url.Scheme == "http";
        AdminConnection.Refuse(parsed, "a URL", "--password-file");
        AdminConnection.Refuse(parsed, "an http URL", isPlain ? ["--tls", "--tls-trust", "--tls-name"] : []);
        string? token = AdminConnection.SecretOf(parsed, AdminConnection.TokenFile, "COREENGINE_TOKEN");
        AuthenticationHeaderValue? credentials = CredentialsOf(token);
        if (credentials is not null && isPlain && !url.IsLoopback && !parsed.GetValue(AdminConnection.AllowHttp))
        {
            throw new BadInputException("--url: http would expose the token; use https, or pass --allow-http");
        }

        _handler = new SocketsHttpHandler
        {
            AllowAutoRedirect = false,
            UseProxy = !isPlain && !url.IsLoopback,
            ConnectTimeout = Patience,
            SslOptions = AdminConnection.TlsOf(parsed, url.Host) ?? new(),
        };
        _http = new HttpClient(_handler)
        {
            BaseAddress = new(url, url.AbsolutePath == "/" ? "coreengine/admin/" : $"{url.AbsolutePath.TrimEnd('/')}/"),
            Timeout = Timeout.InfiniteTimeSpan,
            DefaultRequestHeaders = { Authorization = credentials, Host = parsed.GetValue(AdminConnection.Name) },
        };
    }

    public void Dispose()
    {
        _http.Dispose();
        _handler.Dispose();
    }

    /// <summary>Runs a command, and prints its progress to standard error.</summary>
    /// <returns>The result, or an object with <c>error</c> and <c>message</c>.</returns>
    /// <exception cref="IOException">The service is unreachable.</exception>
    internal async Task<JsonObject> CallAsync(string[] words, CancellationToken stop)
    {
        using HttpResponseMessage response = await SendAsync(words, stop);
        return await ReadAsync(response, null, stop);
    }

    /// <summary>Runs a request for rows, and prints them as they arrive.</summary>
    /// <returns>Null if all have arrived; otherwise an object with <c>error</c> and <c>message</c>.</returns>
    /// <exception cref="IOException">The service is unreachable.</exception>
    internal async Task<JsonObject?> PrintRowsAsync(string[] words, CancellationToken stop)
    {
        using HttpResponseMessage response = await SendAsync(words, stop);
        await using StreamWriter output = RowsCommand.OpenOutput();
        JsonObject last = await ReadAsync(response, output, stop);
        return last["error"] is null ? null : last;
    }

    /// <exception cref="BackupException">The service refused, or did not send all of it.</exception>
    internal async Task DownloadAsync(Stream file, bool allowStale, CancellationToken stop)
    {
        using HttpResponseMessage response = await SendAsync(allowStale ? ["BACKUP", "stale"] : ["BACKUP"], stop);
        if (!response.IsSuccessStatusCode)
        {
            JsonObject error = await ReadAsync(response, null, stop);
            string message = HostLog.Escape($"{error["message"]}");
            throw $"{error["error"]}" == "error" ? new BadInputException(message) : new BackupException(message);
        }

        try
        {
            await response.Content.CopyToAsync(file, stop);
        }
        catch (HttpRequestException error)
        {
            throw new BackupException(
                $"no backup was saved: {error.GetBaseException().Message} See also the service's log.", error);
        }
    }

    /// <summary>A service with its own authentication may need another scheme, as in "Basic YTpi".</summary>
    private static AuthenticationHeaderValue? CredentialsOf(string? token) => string.IsNullOrEmpty(token) ? null
        : token.All(static letter => letter is >= ' ' and <= '~') && AuthenticationHeaderValue.TryParse(
            token.Contains(' ', StringComparison.Ordinal) ? token : $"Bearer {token}", out var value) ? value
        : throw new BadInputException("the token must be one line of printable ASCII");

    private async Task<HttpResponseMessage> SendAsync(string[] words, CancellationToken stop)
    {
        bool isQuery = words[0] is "STATUS" or "MEMBERS";
        using var request = new HttpRequestMessage(isQuery ? HttpMethod.Get : HttpMethod.Post, words[0]);
        request.Content = isQuery ? null : JsonContent.Create(words[1..]);
        try
        {
            return await _http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, stop)
                .WaitAsync(isQuery ? Patience : Timeout.InfiniteTimeSpan, stop);
        }
        catch (HttpRequestException error) when (error.InnerException is AuthenticationException cause)
        {
            throw new BadInputException(
                $"the TLS handshake failed ({cause.Message}); check the URL, --tls-trust and --tls-name", error);
        }
        catch (Exception error) when (error is HttpRequestException or TimeoutException or OperationCanceledException)
        {
            stop.ThrowIfCancellationRequested();
            string problem = RespConnection.CauseOf(error, Patience);
            throw new IOException($"no reply from {_http.BaseAddress}: {problem}", error);
        }
    }

    /// <summary>Such a line is not parsed, because a row may be nested deeply, and there may be millions.</summary>
    private static bool IsData(ReadOnlySpan<char> line) => line.EndsWith('}')
        && (line.StartsWith("{\"key\":") || line.StartsWith("{\"table\":") || line.StartsWith("{\"fields\":"));

    /// <param name="rows">Receives the lines of a request for rows.</param>
    private async Task<JsonObject> ReadAsync(HttpResponseMessage response, StreamWriter? rows, CancellationToken stop)
    {
        int status = (int)response.StatusCode;
        try
        {
            string? type = response.Content.Headers.ContentType?.MediaType;
            if (type != "application/x-ndjson")
            {
                string? detail = type == "application/problem+json"
                    ? (await response.Content.ReadFromJsonAsync<JsonNode>(stop) as JsonObject)?["detail"]?.ToString()
                    : null;
                string advice = status switch
                {
                    401 or 403 => "check --token-file or COREENGINE_TOKEN, and the service's authorization policy",
                    >= 300 and < 400 =>
                        $"redirects are not followed; check the token, or use {response.Headers.Location}",
                    >= 500 => "see the service's log, and check 'admin status' before repeating the command",
                    _ => "is this where the service maps MapCoreEngineAdmin?",
                };
                return Error(
                    status >= 500 ? "unknown" : status is 409 or 429 && detail is not null ? "refused" : "error",
                    detail ?? $"HTTP {status} from {_http.BaseAddress}; {advice}");
            }

            using var reader = new StreamReader(await response.Content.ReadAsStreamAsync(stop));
            if (await ReadLinesAsync(reader, rows, stop) is { } last)
            {
                return last;
            }
        }
        catch (Exception error) when (error is IOException or JsonException or HttpRequestException)
        {
            await Console.Error.WriteLineAsync(HostLog.Escape(error.Message), CancellationToken.None);
        }

        return Error("unknown", rows is null
            ? "the reply broke off, and the command may still be running; check 'admin status'"
            : "the output is incomplete; run the command again");
    }

    /// <returns>The result or error; null if the reply ends without one.</returns>
    private static async Task<JsonObject?> ReadLinesAsync(
        StreamReader reader, StreamWriter? rows, CancellationToken stop)
    {
        while (await reader.ReadLineAsync(stop) is { } text)
        {
            if (rows is not null && IsData(text))
            {
                await rows.WriteLineAsync(JsonText.Readable(text));
                continue;
            }

            var line = JsonNode.Parse(text) as JsonObject;
            if (line?["progress"] is not { } progress)
            {
                return line;
            }

            await Console.Error.WriteLineAsync(HostLog.Escape($"{progress}"), stop);
        }

        return null;
    }

    internal static JsonObject Error(string kind, string message) => new() { ["error"] = kind, ["message"] = message };
}
