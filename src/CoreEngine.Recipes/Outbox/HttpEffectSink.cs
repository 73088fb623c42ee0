using System;
using System.Collections.Concurrent;
using System.Globalization;
using System.Linq;
using System.Net.Http;
using System.Net.Http.Headers;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;

namespace CoreEngine.Recipes.Outbox;

/// <summary>Posts each effect's payload to an endpoint, with the headers <c>Idempotency-Key</c>,
/// <c>CoreEngine-Fence</c> and <c>CoreEngine-Key</c>.</summary>
public sealed class HttpEffectSink : IEffectSink
{
    private const string Placeholder = "{key}";
    private const int EscapedKeyCharsMax = 2048;
    private const int HoldsMax = 4096;

    private static readonly HttpClient SharedClient = new(new SocketsHttpHandler
    {
        AllowAutoRedirect = false,
        UseCookies = false,
        PooledConnectionLifetime = TimeSpan.FromMinutes(2),
    })
    {
        Timeout = Timeout.InfiniteTimeSpan,
    };

    private readonly string _template;
    private readonly bool _hasKeyInPath;
    private readonly HttpClient _client;
    private readonly Uri _endpoint;

    /// <summary>The addresses that asked for a pause. Only the sink knows them, because Prepare may change one.
    /// </summary>
    private readonly ConcurrentDictionary<Uri, (long Until, string? Reason)> _holds = new();
    private readonly bool? _usesProofs;
    private readonly int? _maxConcurrency;

    /// <summary>Creates the sink.</summary>
    /// <param name="endpoint">An HTTP or HTTPS address. <c>{key}</c> in its path or query stands for the effect's key,
    /// percent-encoded.</param>
    /// <param name="client">A client with your credentials, which should not follow redirects; or null for a shared
    /// one.</param>
    /// <exception cref="ArgumentException">The endpoint is not as described.</exception>
    public HttpEffectSink(Uri endpoint, HttpClient? client = null)
    {
        ArgumentNullException.ThrowIfNull(endpoint);
        if (!endpoint.IsAbsoluteUri || endpoint.Scheme is not ("http" or "https") || endpoint.UserInfo.Length > 0)
        {
            throw new ArgumentException(
                "The endpoint must be an absolute HTTP or HTTPS address. Put credentials in the client's headers.",
                nameof(endpoint));
        }

        const string Escaped = "%7Bkey%7D";
        _template = endpoint.AbsoluteUri.Replace(Escaped, Placeholder, StringComparison.Ordinal);
        _hasKeyInPath = endpoint.AbsolutePath.Contains(Escaped, StringComparison.Ordinal);
        (_endpoint, _client) = (endpoint, client ?? SharedClient);
    }

    /// <summary>The payloads' media type. The default is <c>application/json</c>.</summary>
    /// <exception cref="FormatException">The value is not a media type.</exception>
    public string ContentType
    {
        get;
        init => field = MediaTypeHeaderValue.Parse(value).ToString();
    } = "application/json";

    /// <summary>Changes each request before it is sent, for example to sign it.</summary>
    public Action<HttpRequestMessage, CertifiedEffect>? Prepare { get; init; }

    /// <summary>Supplies each request's client in place of the constructor's. The sink does not dispose it.</summary>
    public Func<HttpClient>? GetClient { get; init; }

    /// <summary>The most concurrent requests, from 1 to 256. If it is not set, it is 16, and requests that have run for
    /// half a second do not count, up to 256 in all.</summary>
    public int MaxConcurrency { get => _maxConcurrency ?? 16; init => _maxConcurrency = value; }

    /// <summary>Whether <see cref="Prepare"/> reads <see cref="EffectCertificate.Proof"/>, which is never sent
    /// otherwise. The default is true if Prepare is set. False makes a group with keys deliver far faster.</summary>
    public bool UsesProofs { get => _usesProofs ?? Prepare is not null; init => _usesProofs = value; }

    /// <summary>Otherwise a call cannot block, and needs no thread of its own.</summary>
    internal bool RunsApplicationCode => Prepare is not null || GetClient is not null || _client != SharedClient;

    internal bool HasDefaultConcurrency => _maxConcurrency is null;

    private bool HasKey => _template.Contains(Placeholder, StringComparison.Ordinal);

    /// <inheritdoc/>
    public async ValueTask<DeliveryResult> DeliverAsync(EffectBatch batch, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(batch);
        for (int i = 0; i < batch.Count; i++)
        {
            DeliveryResult result = await PostAsync(batch[i], cancellationToken).ConfigureAwait(false);
            if (result.Status != DeliveryStatus.Applied)
            {
                return result with { FailedIndex = i };
            }
        }

        return DeliveryResult.Applied;
    }

    /// <summary>Credentials, routes and redirects can be repaired, so those codes are not final.</summary>
    private static DeliveryStatus Classify(int code) => code switch
    {
        >= 200 and < 300 => DeliveryStatus.Applied,
        412 => DeliveryStatus.Fenced,
        408 or 425 or 429 or 502 or 503 or 504 => DeliveryStatus.Unavailable,
        401 or 403 or 404 or 405 or 407 or 409 => DeliveryStatus.Failed,
        >= 400 and < 500 => DeliveryStatus.Rejected,
        _ => DeliveryStatus.Failed,
    };

    /// <summary>A reason is logged and replicated, so it has none of the receiver's text, which may hold secrets.
    /// </summary>
    private DeliveryResult Interpret(Uri address, HttpResponseMessage response)
    {
        int code = (int)response.StatusCode;
        RetryConditionHeaderValue? retry = response.Headers.RetryAfter;

        // Without the receiver's phrase, the response gives the standard one.
        response.ReasonPhrase = null;
        string status = $"{code} {response.ReasonPhrase}".TrimEnd();
        var result = new DeliveryResult(Classify(code), $"The endpoint returned {status}.")
        {
            RetryAfter = retry?.Delta ?? (retry?.Date - (response.Headers.Date ?? Ambient.UtcNow)) ?? default,

            // A key's own address says little about the others, but they may share a server.
            Discount = HasKey ? 0.75 : 0,
        };
        if (result is { Status: DeliveryStatus.Unavailable, Hold.Ticks: > 0 })
        {
            Hold(address, result);
        }

        string wait = result.Hold.Ticks > 0 ? $" Retry-After holds it for {result.Hold.TotalSeconds:F0} s." : "";
        return result with { Reason = result.Reason + wait };
    }

    /// <summary>If the table is full, only the key waits.</summary>
    private void Hold(Uri address, DeliveryResult result)
    {
        long now = Ambient.TickCount;
        foreach (var expired in _holds.Where(hold => hold.Value.Until <= now))
        {
            _ = _holds.TryRemove(expired);
        }

        if (_holds.Count < HoldsMax)
        {
            (long Until, string?) hold = (now + (long)result.Hold.TotalMilliseconds, result.Reason);
            _ = _holds.AddOrUpdate(address, hold, (_, old) => old.Until > hold.Until ? old : hold);
        }
    }

    private async Task<DeliveryResult> PostAsync(CertifiedEffect effect, CancellationToken cancellationToken)
    {
        string key = Uri.EscapeDataString(effect.Key);
        if (key.Length > EscapedKeyCharsMax)
        {
            return new(DeliveryStatus.Rejected, $"The key exceeds {EscapedKeyCharsMax} characters when encoded.");
        }

        // Servers resolve these segments even when they are encoded, so the request would reach another resource.
        if (_hasKeyInPath && key is "" or "." or "..")
        {
            return new(DeliveryStatus.Rejected, $"The key '{key}' cannot be a path segment. Put {{key}} in the query.");
        }

        Uri address = HasKey ? new(_template.Replace(Placeholder, key, StringComparison.Ordinal)) : _endpoint;
        using var request = new HttpRequestMessage(HttpMethod.Post, address);
        request.Content = new ReadOnlyMemoryContent(effect.Payload);
        _ = request.Content.Headers.TryAddWithoutValidation("Content-Type", ContentType);
        request.Headers.Add("Idempotency-Key", effect.Certificate.Id);
        request.Headers.Add("CoreEngine-Fence", effect.Certificate.FencingToken.ToString(CultureInfo.InvariantCulture));
        request.Headers.Add("CoreEngine-Key", key);
        Prepare?.Invoke(request, effect);
        return await SendAsync(request, cancellationToken).ConfigureAwait(false);
    }

    private async Task<DeliveryResult> SendAsync(HttpRequestMessage request, CancellationToken cancellationToken)
    {
        (HttpMethod method, Uri address) = (request.Method, request.RequestUri ?? _endpoint);
        if (_holds.TryGetValue(address, out var hold) && hold.Until - Ambient.TickCount is > 0 and long left)
        {
            var held = new DeliveryResult(DeliveryStatus.Unavailable, $"Waiting for Retry-After. {hold.Reason}");
            return held with { RetryAfter = TimeSpan.FromMilliseconds(left), Discount = 1 };
        }

        try
        {
            using HttpResponseMessage response = await (GetClient?.Invoke() ?? _client)
                .SendAsync(request, HttpCompletionOption.ResponseHeadersRead, cancellationToken).ConfigureAwait(false);
            return request.Method != method
                ? new(DeliveryStatus.Failed, "A redirect dropped the payload. Use the endpoint's final address.")
                : response.IsSuccessStatusCode ? DeliveryResult.Applied
                : Interpret(address, response);
        }
        catch (HttpRequestException error)
        {
            // Once the request was sent, the effect itself may be what breaks the connection.
            bool isDown = error.HttpRequestError is HttpRequestError.NameResolutionError
                or HttpRequestError.ConnectionError or HttpRequestError.SecureConnectionError
                or HttpRequestError.ProxyTunnelError;
            return DeliveryResult.Of(isDown ? DeliveryStatus.Unavailable : DeliveryStatus.Failed, error);
        }
    }
}
