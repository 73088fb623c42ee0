using System;
using System.Globalization;
using System.Net.Http;
using System.Net.Http.Headers;
using System.Threading;
using System.Threading.Tasks;

namespace CoreEngine.Recipes.Outbox;

/// <summary>Posts each effect's payload to an endpoint, with the headers <c>Idempotency-Key</c>,
/// <c>CoreEngine-Fence</c> and <c>CoreEngine-Key</c>.</summary>
public sealed class HttpEffectSink : IEffectSink
{
    private const string Placeholder = "{key}";
    private const int EscapedKeyCharsMax = 2048;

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
        _client = client ?? SharedClient;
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

    /// <inheritdoc/>
    public int MaxConcurrency { get; init; } = 16;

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

    private static DeliveryResult Interpret(HttpResponseMessage response)
    {
        int code = (int)response.StatusCode;
        if (response.IsSuccessStatusCode)
        {
            return DeliveryResult.Applied;
        }

        RetryConditionHeaderValue? retry = response.Headers.RetryAfter;
        return new(Classify(code), $"The endpoint returned {code} {response.ReasonPhrase}.")
        {
            RetryAfter = retry?.Delta ?? (retry?.Date - (response.Headers.Date ?? DateTimeOffset.UtcNow)) ?? default,
        };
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

        var address = new Uri(_template.Replace(Placeholder, key, StringComparison.Ordinal));
        using var request = new HttpRequestMessage(HttpMethod.Post, address);
        request.Content = new ReadOnlyMemoryContent(effect.Payload);
        request.Content.Headers.ContentType = MediaTypeHeaderValue.Parse(ContentType);
        request.Headers.Add("Idempotency-Key", effect.Certificate.Id);
        request.Headers.Add("CoreEngine-Fence", effect.Certificate.FencingToken.ToString(CultureInfo.InvariantCulture));
        request.Headers.Add("CoreEngine-Key", key);
        Prepare?.Invoke(request, effect);
        return await SendAsync(request, cancellationToken).ConfigureAwait(false);
    }

    private async Task<DeliveryResult> SendAsync(HttpRequestMessage request, CancellationToken cancellationToken)
    {
        HttpMethod method = request.Method;
        try
        {
            using HttpResponseMessage response = await _client
                .SendAsync(request, HttpCompletionOption.ResponseHeadersRead, cancellationToken).ConfigureAwait(false);
            return request.Method == method
                ? Interpret(response)
                : new(DeliveryStatus.Failed, "A redirect dropped the payload. Use the endpoint's final address.");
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
