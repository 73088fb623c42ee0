using System;
using System.Collections.Generic;
using System.Linq;
using System.Net;
using System.Net.Http;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;

namespace CoreEngine.Hosting.Tests.Consistency;

internal sealed record Answer(HttpStatusCode Status, string Body, string? Token);

/// <summary>Web applications that count in a group and in a document, behind a round-robin HTTP proxy.</summary>
internal sealed class Farm : IAsyncDisposable
{
    internal const string Header = "CoreEngine-Token";
    internal const string Origin = "https://shop.example";

    private readonly WebApplication _proxy;
    private int _requests = -1;

    /// <param name="size">The number of instances.</param>
    /// <param name="memory">Engines that replace the configured ones, so that a test can partition them.</param>
    internal Farm(int size, InMemoryCluster? memory = null)
    {
        Hosts = new HostCluster(size, engine =>
        {
            engine.AddGroup<Tally>("tally").AddDocument("likes").Services.AddCors().AddResponseCaching()
                .AddOutputCache();
            if (memory is not null)
            {
                engine.Services.AddSingleton(provider => memory[provider.GetRequiredService<EngineOptions>().Replica]);
            }
        })
        { Map = Map };
        WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(new() { ContentRootPath = Hosts.Root });
        builder.WebHost.UseKestrelCore().UseUrls("http://127.0.0.1:0");
        _proxy = builder.Build();
        _proxy.Run(async http =>
        {
            Uri target = new(Hosts.UrlOf((Interlocked.Increment(ref _requests) % size) + 1), http.Request.Path.Value);
            Answer answer = await SendAsync(new(http.Request.Method), target, http.Request.Headers[Header]);
            http.Response.StatusCode = (int)answer.Status;
            http.Response.Headers[Header] = answer.Token;
            await http.Response.WriteAsync(answer.Body);
        });
    }

    internal HostCluster Hosts { get; }

    internal HttpClient Http { get; } = new(new SocketsHttpHandler { UseProxy = false });

    public async ValueTask DisposeAsync()
    {
        await _proxy.DisposeAsync();
        await Hosts.DisposeAsync();
        Http.Dispose();
    }

    internal Task StartAsync() => Task.WhenAll(Hosts.StartAllAsync(), _proxy.StartAsync());

    internal Task<Answer> GetAsync(string path, string? token = null) =>
        SendAsync(HttpMethod.Get, new(new Uri(_proxy.Urls.Single()), path), token);

    internal Task<Answer> PostAsync(string path, string? token = null) =>
        SendAsync(HttpMethod.Post, new(new Uri(_proxy.Urls.Single()), path), token);

    private static void Map(WebApplication app)
    {
        app.UseExceptionHandler("/error", createScopeForErrors: true);
        app.UseCors(static policy => policy.WithOrigins(Origin).WithHeaders(Header).WithExposedHeaders(Header));
        app.UseResponseCaching();
        app.UseOutputCache();
        app.UseCoreEngineConsistency();
        app.MapGet("/cached", static (HttpContext http) =>
        {
            http.Response.Headers.CacheControl = "public, max-age=600";
            http.Response.Headers.Vary = "Accept-Language";
            return $"for {http.Request.Headers[Header]}";
        });
        app.MapGet("/output", static () => $"{Guid.NewGuid()}").CacheOutput();
        app.MapGet("/uncached", static () => $"{Guid.NewGuid()}");
        app.Map("/error", static () => "failed");
        app.MapGet("/plain", static () => "plain");
        app.MapPost("/group/{name}", WriteAsync);
        app.MapGet("/group/{name}/{waitMs=30000}", static async (
            string name, int waitMs, IGroup<Tally> tally, ConsistencyContext context) =>
        {
            Read level = context.For(tally).Within(TimeSpan.FromMilliseconds(waitMs));
            QueryResult<int> read = context.Observe(
                await tally.QueryAsync(machine => machine.State.GetValueOrDefault(name), level));
            return Reply(read.Point.Refusal, read.IsGranted ? read.Value : 0);
        });
        app.MapPost("/document/{name}", static async (string name, HostedDocument likes, ConsistencyContext context) =>
            Reply(context.Observe(await (await likes.GetAsync()).Counter(name).AddAsync(1)).Refusal, 0));
        app.MapGet("/document/{name}", static async (string name, HostedDocument likes, ConsistencyContext context) =>
        {
            Document document = await likes.GetAsync();
            Reading<long> read = context.Observe(await document.Counter(name).ReadAsync(context.For(document)));
            return Reply(read.Refusal, read.IsGranted ? read.Value : 0);
        });
        app.MapPost("/throw", static async (IGroup<Tally> tally, ConsistencyContext context) =>
        {
            await WriteAsync("thrown", tally, context);
            throw new InvalidOperationException("The handler failed after its write.");
        });
        app.MapPost("/late", static async (HttpResponse response, IGroup<Tally> tally, ConsistencyContext context) =>
        {
            await response.WriteAsync("started");
            await WriteAsync("late", tally, context);
        });
    }

    private static async Task WriteAsync(string name, IGroup<Tally> tally, ConsistencyContext context) =>
        context.Observe(await HostCluster.CommitAsync(tally, new Add(name)));

    private static IResult Reply(Refusal refusal, long value) => refusal.Code == RefusalCode.None
        ? Results.Text($"{value}")
        : Results.Text($"{refusal.Code}", statusCode: StatusCodes.Status503ServiceUnavailable);

    private async Task<Answer> SendAsync(HttpMethod method, Uri target, string? token)
    {
        using var request = new HttpRequestMessage(method, target);
        if (token is not null)
        {
            request.Headers.TryAddWithoutValidation(Header, token);
        }

        using HttpResponseMessage response = await Http.SendAsync(request);
        return new(
            response.StatusCode,
            await response.Content.ReadAsStringAsync(),
            response.Headers.TryGetValues(Header, out IEnumerable<string>? values) ? values.Single() : null);
    }
}
