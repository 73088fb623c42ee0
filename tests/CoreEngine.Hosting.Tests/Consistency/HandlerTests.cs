// Goal: a token travels through a service that calls another one, and belongs to one request only.
// Method: a web application calls itself, or one of another cluster, over real HTTP.
using System;
using System.Linq;
using System.Net;
using System.Net.Http;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Model.Guarantees;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Xunit;

namespace CoreEngine.Hosting.Tests.Consistency;

public sealed class HandlerTests : IAsyncLifetime
{
    private readonly HostCluster _hosts = Create();

    public ValueTask InitializeAsync() => new(_hosts.StartAllAsync());

    public async ValueTask DisposeAsync() => await _hosts.DisposeAsync();

    [Fact]
    public async Task Overlapping_calls_send_and_extend_the_token_of_their_own_request()
    {
        await Task.WhenAll(Enumerable.Range(1, 8).Select(static id => 100 * (uint)id).Select(async id =>
        {
            Answer answer = await CallAsync(TokenOf(id), [.. Enumerable.Range(1, 3).Select(i => $"/write/{id + i}")]);
            Assert.Equal([id, id + 1, id + 2, id + 3], StoresIn(answer.Token!));
            Assert.All(answer.Body.Split(' '), received => Assert.Contains(id, StoresIn(received)));
        }));

        // A caller without a token gets one too.
        Answer first = await CallAsync(null, "/write/7");
        Assert.Equal([7u], StoresIn(first.Token!));
    }

    [Fact]
    public async Task A_position_that_the_next_service_finds_lost_does_not_return_to_the_caller()
    {
        Answer answer = await CallAsync(TokenOf(5, 6), "/lose/6", "/write/5");
        Assert.Equal([5u], StoresIn(answer.Token!));
    }

    [Fact]
    public async Task A_repeated_message_has_one_current_token_that_includes_its_own()
    {
        using var browser = _hosts.CreateClient(1);
        string received = await browser.GetStringAsync(new Uri($"/twice/{TokenOf(3)}", UriKind.Relative));
        Assert.Equal([3u, 4u], StoresIn(received));
    }

    [Fact]
    public async Task A_call_outside_a_request_is_unchanged()
    {
        _ = await CallAsync(TokenOf(1), "/write/2");
        using HttpClient client = _hosts[1].GetRequiredService<IHttpClientFactory>().CreateClient("next");
        Assert.Empty(await client.GetStringAsync(new Uri(_hosts.UrlOf(1), "/write/3")));
    }

    [Fact]
    public async Task A_service_of_another_cluster_refuses_even_the_first_call_with_a_clear_error()
    {
        await using HostCluster other = Create();
        await other.StartAllAsync();
        Answer answer = await CallAsync(null, $"{other.UrlOf(1)}write/1");
        Assert.Equal(HttpStatusCode.BadGateway, answer.Status);
        Assert.Matches("status 400 .* another cluster. Call AddCoreEngineConsistency only", answer.Body);
    }

    [Fact]
    public async Task A_call_fails_if_its_token_cannot_reach_the_caller_any_more()
    {
        using HttpClient browser = _hosts.CreateClient(1);
        Assert.Contains(
            "own response had started",
            await browser.GetStringAsync(new Uri("/late", UriKind.Relative)),
            StringComparison.Ordinal);
        Assert.Empty(await browser.GetStringAsync(new Uri("/late?type=text/event-stream", UriKind.Relative)));
    }

    private static HostCluster Create() => new(1, static engine =>
    {
        engine.Services.AddHttpClient("next").AddCoreEngineConsistency();
        engine.Services.AddHttpClient("twice").AddHttpMessageHandler(static () => new Twice())
            .AddCoreEngineConsistency();
        engine.Services.ConfigureHttpClientDefaults(
            static it => it.ConfigurePrimaryHttpMessageHandler(() => new SocketsHttpHandler { UseProxy = false }));
    })
    { Map = Map };

    private static void Map(WebApplication app)
    {
        app.UseCoreEngineConsistency();
        app.MapGet("/write/{id}", static (uint id, HttpRequest request, ConsistencyContext context) =>
        {
            context.ObserveStore(new SessionToken(id, 0, 1, 1), Guarantee.CommittedLine);
            return request.Headers[Farm.Header].ToString();
        });
        app.MapGet("/lose/{id}", static (uint id, ConsistencyContext context) =>
            context.TryGetStorePosition(id, history: ulong.MaxValue, out _));
        app.MapGet("/call", async (string[] to, IHttpClientFactory clients) =>
        {
            using HttpClient next = clients.CreateClient("next");
            next.BaseAddress = new(app.Urls.Single());
            try
            {
                return Results.Text(string.Join(' ', await Task.WhenAll(to.Select(next.GetStringAsync))));
            }
            catch (InvalidOperationException error)
            {
                return Results.Text(error.Message, statusCode: StatusCodes.Status502BadGateway);
            }
        });
        app.MapGet("/late", async (string? type, HttpResponse response, IHttpClientFactory clients) =>
        {
            response.ContentType = type;
            await response.StartAsync();
            using HttpClient next = clients.CreateClient("next");
            var write = new Uri($"{app.Urls.Single()}/write/1");
            await response.WriteAsync($"{await Record.ExceptionAsync(() => next.GetStringAsync(write))}");
        });
        app.MapGet("/twice/{own}", async (string own, IHttpClientFactory clients) =>
        {
            using HttpClient next = clients.CreateClient("twice");
            next.DefaultRequestHeaders.Add(Farm.Header, own);
            return await next.GetStringAsync(new Uri($"{app.Urls.Single()}/write/4"));
        });
    }

    private ConsistencyContext NewContext() => new(_hosts[1].GetRequiredService<Engine>().Cluster);

    private string TokenOf(params uint[] stores)
    {
        ConsistencyContext context = NewContext();
        Array.ForEach(stores, id => context.ObserveStore(new SessionToken(id, 0, 1, 1), Guarantee.CommittedLine));
        return context.ToString();
    }

    private uint[] StoresIn(string token)
    {
        ConsistencyContext context = NewContext();
        Assert.True(context.TryJoin(token), token);
        return [.. Enumerable.Sequence(1u, 999u, 1u).Where(id => context.TryGetStorePosition(id, 0, out _))];
    }

    private async Task<Answer> CallAsync(string? token, params string[] targets)
    {
        using HttpClient browser = _hosts.CreateClient(1);
        if (token is not null)
        {
            browser.DefaultRequestHeaders.Add(Farm.Header, token);
        }

        string query = string.Join('&', targets.Select(static it => $"to={Uri.EscapeDataString(it)}"));
        using HttpResponseMessage response = await browser.GetAsync(new Uri($"/call?{query}", UriKind.Relative));
        return new(
            response.StatusCode,
            await response.Content.ReadAsStringAsync(),
            response.Headers.TryGetValues(Farm.Header, out var values) ? values.Single() : null);
    }

    private sealed class Twice : DelegatingHandler
    {
        protected override async Task<HttpResponseMessage> SendAsync(
            HttpRequestMessage request, CancellationToken cancellationToken)
        {
            (await base.SendAsync(request, cancellationToken)).Dispose();
            return await base.SendAsync(request, cancellationToken);
        }
    }
}
