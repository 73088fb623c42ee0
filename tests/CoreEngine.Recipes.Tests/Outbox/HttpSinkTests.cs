using System;
using System.Collections.Concurrent;
using System.IO;
using System.Linq;
using System.Net;
using System.Net.Http;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Recipes.Outbox;
using Xunit;

namespace CoreEngine.Recipes.Tests.Outbox;

/// <summary>The loopback server replies with the status code that the body names, or 200.</summary>
public sealed class HttpSinkTests : IDisposable
{
    private readonly string _root = $"http://127.0.0.1:{FreePorts.Find(1)[0]}/";
    private readonly HttpListener _server = new();
    private readonly ConcurrentQueue<(HttpListenerRequest Request, string Body)> _received = [];

    public HttpSinkTests()
    {
        _server.Prefixes.Add(_root);
        _server.Start();
        _ = ServeAsync();
    }

    [Fact]
    [Trait("Category", "Slow")]
    public async Task Compose_FX03_A_retry_over_HTTP_carries_the_same_idempotency_key()
    {
        await using OutboxCluster cluster = await OutboxCluster.StartAsync();
        cluster.Dispatch(new HttpEffectSink(new Uri(_root)));
        _ = await cluster.TrySendAsync(new("a", "500"));
        await cluster.SendAsync("b1");

        ParkedEffect parked = (await cluster.ParkedAsync(1))[0];
        _ = await cluster.UntilStatusAsync(status => status.PendingEffects == 1);

        Assert.Equal("The endpoint returned 500 Internal Server Error. Retry-After holds it for 7 s.", parked.Reason);
        Assert.Equal([parked.Id, parked.Id, parked.Id], Header("500", "Idempotency-Key"));
        Assert.NotEqual(parked.Id, Assert.Single(Header("b1", "Idempotency-Key")));
        Assert.Equal([$"{cluster.Groups[1].Group.Status.Term}"], Header("b1", "CoreEngine-Fence"));
    }

    [Theory]
    [InlineData(DeliveryStatus.Applied, 200, 202, 204)]
    [InlineData(DeliveryStatus.Unavailable, 408, 425, 429, 502, 503, 504)]
    [InlineData(DeliveryStatus.Failed, 302, 307, 401, 403, 404, 409, 500)]
    [InlineData(DeliveryStatus.Rejected, 400, 410, 413, 422)]
    [InlineData(DeliveryStatus.Fenced, 412)]
    public async Task A_status_code_decides_between_retrying_and_parking(DeliveryStatus expected, params int[] codes)
    {
        foreach (int code in codes)
        {
            DeliveryResult result = await PostAsync(new(new Uri(_root)), "a", $"{code}");
            Assert.Equal((code, expected), (code, result.Status));
            Assert.Equal(code < 300 ? 0 : 7, result.RetryAfter.TotalSeconds);
        }

        Assert.Equal(codes.Length, _received.Count);
    }

    [Theory]
    [InlineData("a\r\nX-Injected: 1", "a%0D%0AX-Injected%3A%201")]
    [InlineData("../admin?x=1&y#z", "..%2Fadmin%3Fx%3D1%26y%23z")]
    [InlineData("%2e%2e\\{key}", "%252e%252e%5C%7Bkey%7D")]
    [InlineData("zoë\0", "zo%C3%AB%00")]
    public async Task A_key_stays_text_in_the_address_and_the_headers(string key, string encoded)
    {
        DeliveryResult result = await PostAsync(new(new Uri(_root + "users/{key}/mail?to={key}")), key, "hello");

        (HttpListenerRequest request, string body) = Assert.Single(_received);
        Assert.Equal((DeliveryStatus.Applied, "hello"), (result.Status, body));
        Assert.Equal($"/users/{encoded}/mail?to={encoded}", request.RawUrl);
        Assert.Equal((encoded, null), (request.Headers["CoreEngine-Key"], request.Headers["X-Injected"]));
    }

    [Fact]
    public async Task A_key_that_no_request_can_carry_is_rejected_without_one()
    {
        foreach (string key in (string[])["", ".", "..", new('k', 100_000)])
        {
            Assert.Equal(DeliveryStatus.Rejected, (await PostAsync(new(new Uri(_root + "a/{key}")), key, "x")).Status);
        }

        Assert.Empty(_received);
    }

    [Fact]
    public async Task A_redirect_that_turns_the_post_into_a_get_is_not_a_delivery()
    {
        using var following = new HttpClient();
        Assert.Equal(DeliveryStatus.Failed, (await PostAsync(new(new Uri(_root), following), "a", "302")).Status);
        Assert.Equal(["POST", "GET"], _received.Select(item => item.Request.HttpMethod));
    }

    [Fact]
    public async Task A_stopped_server_is_unavailable()
    {
        _server.Stop();
        Assert.Equal(DeliveryStatus.Unavailable, (await PostAsync(new(new Uri(_root)), "a", "x")).Status);
    }

    [Theory]
    [InlineData("file:///tmp/x")]
    [InlineData("http://{key}@127.0.0.1/")]
    public void An_endpoint_must_be_plain_HTTP(string endpoint) =>
        Assert.Throws<ArgumentException>(() => new HttpEffectSink(new Uri(endpoint)));

    public void Dispose() => _server.Close();

    private static ValueTask<DeliveryResult> PostAsync(HttpEffectSink sink, string key, string body) =>
        sink.DeliverAsync(
            new([new(key, System.Text.Encoding.UTF8.GetBytes(body), new(new(1, 2), new(1, 0, 1, 1), 0, 1))]), default);

    private string[] Header(string body, string name) =>
        [.. _received.Where(item => item.Body == body).Select(item => item.Request.Headers[name]!)];

    private async Task ServeAsync()
    {
        while (_server.IsListening)
        {
            HttpListenerContext context = await _server.GetContextAsync().ConfigureAwait(false);
            using var reader = new StreamReader(context.Request.InputStream);
            string body = await reader.ReadToEndAsync().ConfigureAwait(false);
            _received.Enqueue((context.Request, body));
            context.Response.StatusCode = int.TryParse(body, out int code) ? code : 200;
            context.Response.KeepAlive = false;
            context.Response.AddHeader("Retry-After", "7");
            context.Response.AddHeader("Location", _root + "moved");
            context.Response.Close();
        }
    }
}
