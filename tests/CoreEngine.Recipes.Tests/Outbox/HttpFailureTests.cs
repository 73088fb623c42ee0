using System;
using System.Collections.Generic;
using System.Net;
using System.Net.Http;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Recipes.Outbox;
using Xunit;

namespace CoreEngine.Recipes.Tests.Outbox;

/// <summary>A message handler stands for the network.</summary>
public sealed class HttpFailureTests : HttpMessageHandler
{
    private readonly List<string> _requested = [];
    private Func<HttpResponseMessage> _respond = () => new(HttpStatusCode.OK);

    [Theory]
    [InlineData("/hook", false, "/hook")]
    [InlineData("/{key}", false, "/a1 /a2 /b1")]
    [InlineData("/hook", true, "/a /b")]
    public async Task Retry_After_holds_the_address_that_sent_it_and_no_other(string path, bool routes, string expected)
    {
        using var client = new HttpClient(this, disposeHandler: false);
        var sink = new HttpEffectSink(new Uri($"http://127.0.0.1{path}"), client)
        {
            Prepare = routes ? (post, effect) => post.RequestUri = new(post.RequestUri!, effect.Key[..1]) : null,
        };
        _respond = () => new(HttpStatusCode.TooManyRequests) { Headers = { RetryAfter = new(TimeSpan.FromDays(1)) } };

        foreach (string key in (string[])["a1", "a2", "b1", "a1"])
        {
            DeliveryResult result = await PostAsync(sink, key);
            Assert.Equal(DeliveryStatus.Unavailable, result.Status);
            Assert.InRange(result.Hold.TotalMinutes, 50, 60);
            Assert.Contains("429", result.Reason, StringComparison.Ordinal);
            Assert.Contains("Retry-After", result.Reason, StringComparison.Ordinal);
        }

        Assert.Equal(expected, string.Join(' ', _requested));
    }

    [Fact]
    public void Only_an_HTTP_sink_without_a_declared_concurrency_may_exceed_it()
    {
        var endpoint = new Uri("http://127.0.0.1/{key}");
        IEffectSink[] sinks =
        [
            new HttpEffectSink(endpoint),
            new HttpEffectSink(endpoint) { MaxConcurrency = 16 },
            new DelegateSink(_ => default),
        ];
        Assert.Equal([256, 16, 16], Array.ConvertAll(sinks, sink => new SinkCaller(sink, new()).CallsMax));
    }

    [Fact]
    public async Task A_hold_ends()
    {
        using var client = new HttpClient(this, disposeHandler: false);
        var sink = new HttpEffectSink(new Uri("http://127.0.0.1/"), client);
        _respond = () => new((HttpStatusCode)503) { Headers = { RetryAfter = new(TimeSpan.FromMilliseconds(50)) } };
        _ = await PostAsync(sink, "a");
        _respond = () => new(HttpStatusCode.OK);

        await UntilAsync(async () => (await PostAsync(sink, "b")).Status == DeliveryStatus.Applied);

        Assert.Equal(2, _requested.Count);
    }

    [Theory]
    [InlineData(400, "400 Bad Request")]
    [InlineData(499, "499")]
    public async Task A_reason_has_none_of_the_receivers_text(int code, string status)
    {
        _respond = () => new((HttpStatusCode)code) { ReasonPhrase = "secret", Content = new StringContent("secret") };
        using var client = new HttpClient(this, disposeHandler: false);

        DeliveryResult result = await PostAsync(new(new Uri("http://127.0.0.1/"), client), "a");

        Assert.Equal((DeliveryStatus.Rejected, $"The endpoint returned {status}."), (result.Status, result.Reason));
    }

    [Fact]
    public void The_sink_asks_for_proofs_only_if_Prepare_may_read_them()
    {
        var endpoint = new Uri("http://127.0.0.1/");
        Assert.False(new HttpEffectSink(endpoint).UsesProofs);
        Assert.True(new HttpEffectSink(endpoint) { Prepare = (_, _) => { } }.UsesProofs);
        Assert.False(new HttpEffectSink(endpoint) { Prepare = (_, _) => { }, UsesProofs = false }.UsesProofs);
    }

    protected override Task<HttpResponseMessage> SendAsync(
        HttpRequestMessage request, CancellationToken cancellationToken)
    {
        _requested.Add(request.RequestUri!.AbsolutePath);
        return Task.FromResult(_respond());
    }

    private static ValueTask<DeliveryResult> PostAsync(HttpEffectSink sink, string key) =>
        sink.DeliverAsync(new([new(key, default, new(new(1, 2), new(1, 0, 1, 1), 0, 1))]), default);
}
