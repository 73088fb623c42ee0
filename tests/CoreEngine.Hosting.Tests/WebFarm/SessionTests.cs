// Goal: with plain AddSession and UseSession, no failure of the cache hides behind a successful response.
// Method: outages in virtual time, and Kestrel over a cache that fails on demand for what reaches the wire.
using System;
using System.Linq;
using System.Net;
using System.Net.Http;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Hosting.Tests.Clients;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.DataProtection;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.DependencyInjection;
using Xunit;

namespace CoreEngine.Hosting.Tests.WebFarm;

public sealed class SessionTests
{
    [SimulatedFact]
    public async Task Without_a_quorum_only_requests_that_use_the_session_fail_on_replicas_and_clients()
    {
        await using ClientSite site = await StartSiteAsync();
        using HttpClient replica = site.Hosts.CreateClient(1), client = site.Hosts.CreateClient(ClientSite.A);
        await ShareSessionAsync(replica, client);
        await Task.WhenAll(site.Hosts.StopAsync(2), site.Hosts.StopAsync(3));

        foreach (int id in (int[])[1, ClientSite.A])
        {
            HttpClient known = id == 1 ? replica : client;
            using HttpClient fresh = site.Hosts.CreateClient(id);
            DateTimeOffset start = Ambient.UtcNow;
            Assert.Equal(("plain", "plain"), (await TextAsync(known, "/plain"), await TextAsync(fresh, "/plain")));
            Assert.Equal(start, Ambient.UtcNow);
            await Assert.ThrowsAsync<TimeoutException>(() => TextAsync(known, "/get"));
            await Assert.ThrowsAsync<TimeoutException>(() => TextAsync(known, "/set/text"));
            await Assert.ThrowsAsync<TimeoutException>(() => TextAsync(fresh, "/set/text"));
        }

        await site.Hosts.StartAllAsync();
        Assert.Equal("empty", await TextAsync(client, "/get"));
    }

    [SimulatedFact]
    public async Task Requests_that_do_not_use_the_session_keep_it_alive()
    {
        await using ClientSite site = await StartSiteAsync();
        using HttpClient replica = site.Hosts.CreateClient(1), client = site.Hosts.CreateClient(ClientSite.A);
        await ShareSessionAsync(replica, client);
        for (int i = 0; i < 6; i++)
        {
            await Ambient.Delay(TimeSpan.FromSeconds(40));
            _ = await TextAsync(i < 3 ? replica : client, "/plain");
        }

        // The cache needs no write for this renewal, whose idle timeout ends within the entry's deadline.
        await Ambient.Delay(TimeSpan.FromSeconds(5.5));
        _ = await TextAsync(client, "/plain");

        // This request is too soon after the last one for a renewal of its own.
        await Ambient.Delay(TimeSpan.FromSeconds(2.5));
        _ = await TextAsync(client, "/plain");
        await Ambient.Delay(TimeSpan.FromSeconds(59));
        Assert.Equal("empty", await TextAsync(client, "/get"));
        await Ambient.Delay(TimeSpan.FromSeconds(100));
        Assert.Equal("none", await TextAsync(client, "/get"));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_change_is_stored_before_the_response_or_fails_it(bool addsSessionFirst)
    {
        var cache = new FailingCache();
        await using HostCluster hosts = await StartKestrelAsync(cache, addsSessionFirst);
        using HttpClient browser = hosts.CreateClient(1);
        foreach (string kind in (string[])["text", "json", "empty", "redirect", "starting"])
        {
            cache.FailsWrites = false;
            _ = await TextAsync(browser, $"/set/{kind}");
            Assert.Equal(kind, await TextAsync(browser, "/get"));
            cache.FailsWrites = true;
            (int writes, string connection) = (cache.Writes, await TextAsync(browser, "/connection"));
            string body = kind == "json" ? """{"kind":"json"}""" : "";
            Assert.Equal((HttpStatusCode.InternalServerError, body), await AnswerAsync(browser, $"/set/{kind}"));
            Assert.Equal(writes + 1, cache.Writes);

            // The client would drop a connection on which the buffered body followed the error.
            Assert.Equal(connection, await TextAsync(browser, "/connection"));
        }

        Assert.Equal((HttpStatusCode.Conflict, "caught"), await AnswerAsync(browser, "/set/caught"));
        Assert.Equal((HttpStatusCode.BadGateway, "error"), await AnswerAsync(browser, "/set/error"));
        await Assert.ThrowsAsync<HttpRequestException>(() => AnswerAsync(browser, "/set/late"));
        cache.FailsWrites = false;
        Assert.Equal("starting", await TextAsync(browser, "/get"));
        Assert.Equal("ab", await TextAsync(browser, "/set/late"));
        Assert.Equal("late", await TextAsync(browser, "/get"));
    }

    [Fact]
    public async Task A_session_that_cannot_be_loaded_is_neither_empty_nor_overwritten()
    {
        var cache = new FailingCache();
        await using HostCluster hosts = await StartKestrelAsync(cache, addsSessionFirst: true);
        using HttpClient browser = hosts.CreateClient(1);
        _ = await TextAsync(browser, "/set/text");
        cache.FailsReads = true;
        foreach (string path in (string[])["/get", "/set/json", "/clear"])
        {
            Assert.Equal(HttpStatusCode.InternalServerError, (await AnswerAsync(browser, path)).Status);
        }

        Assert.Equal("False", await TextAsync(browser, "/available"));
        cache.FailsReads = false;
        Assert.Equal("text", await TextAsync(browser, "/get"));
        Assert.Equal(1, cache.Writes);
    }

    private static Task<ClientSite> StartSiteAsync() => ClientSite.StartAsync(
        static it => it.AddDistributedCache().AddDataProtectionKeys().Services
            .AddSession(static options => options.IdleTimeout = TimeSpan.FromMinutes(1)),
        map: Map);

    private static async Task<HostCluster> StartKestrelAsync(FailingCache cache, bool addsSessionFirst)
    {
        var hosts = new HostCluster(1, engine =>
        {
            _ = addsSessionFirst ? engine.Services.AddSession() : null;
            engine.AddDistributedCache().Services.AddSession().AddSingleton<IDistributedCache>(cache)
                .AddSingleton<IDataProtectionProvider>(new EphemeralDataProtectionProvider());
        })
        { Map = Map };
        await hosts.StartAllAsync();
        return hosts;
    }

    private static async Task ShareSessionAsync(HttpClient one, HttpClient other)
    {
        using HttpResponseMessage first = await one.GetAsync(new Uri("/set/empty", UriKind.Relative));
        string cookie = first.Headers.GetValues("Set-Cookie").Single().Split(';')[0];
        one.DefaultRequestHeaders.Add("Cookie", cookie);
        other.DefaultRequestHeaders.Add("Cookie", cookie);
        Assert.Equal("empty", await TextAsync(other, "/get"));
    }

    private static void Map(WebApplication app)
    {
        app.UseSession();
        app.MapGet("/plain", static () => "plain");
        app.MapGet("/connection", static (HttpContext http) => http.Connection.Id);
        app.MapGet("/get", static (HttpContext http) => http.Session.GetString("k") ?? "none");
        app.MapGet("/available", static (HttpContext http) => $"{http.Session.IsAvailable}");
        app.MapGet("/clear", static (HttpContext http) => http.Session.Clear());
        app.MapGet("/set/late", static async (HttpContext http) =>
        {
            http.Response.ContentLength = 2;
            await http.Response.WriteAsync("a");
            http.Session.SetString("k", "late");
            await http.Response.WriteAsync("b");
        });
        app.MapGet("/set/starting", static (HttpContext http) =>
        {
            http.Response.OnStarting(() =>
            {
                http.Session.SetString("k", "starting");
                return Task.CompletedTask;
            });
            return "done";
        });
        app.MapGet("/set/{kind}", static async (HttpContext http, string kind) =>
        {
            http.Session.SetString("k", kind);
            return kind switch
            {
                "json" => Results.Ok(new { Kind = kind }),
                "empty" => Results.Ok(),
                "redirect" => Results.Redirect("/plain"),
                "error" => Results.Text(kind, statusCode: 502),
                "caught" when await Record.ExceptionAsync(() => http.Session.CommitAsync()) is TimeoutException =>
                    Results.Text(kind, statusCode: 409),
                _ => Results.Text(kind),
            };
        });
    }

    private static Task<string> TextAsync(HttpClient http, string path) =>
        http.GetStringAsync(new Uri(path, UriKind.Relative));

    private static async Task<(HttpStatusCode Status, string Body)> AnswerAsync(HttpClient http, string path)
    {
        using HttpResponseMessage response = await http.GetAsync(new Uri(path, UriKind.Relative));
        return (response.StatusCode, await response.Content.ReadAsStringAsync());
    }

    /// <summary>Holds one session.</summary>
    private sealed class FailingCache : IDistributedCache
    {
        private byte[]? _value;

        internal bool FailsReads { get; set; }

        internal bool FailsWrites { get; set; }

        internal int Writes { get; private set; }

        public byte[]? Get(string key) => FailsReads ? throw new TimeoutException() : _value;

        public Task<byte[]?> GetAsync(string key, CancellationToken token) => Task.Run(() => Get(key), token);

        public void Set(string key, byte[] value, DistributedCacheEntryOptions options)
        {
            Writes++;
            _value = FailsWrites ? throw new TimeoutException() : value;
        }

        public Task SetAsync(string key, byte[] value, DistributedCacheEntryOptions options, CancellationToken token) =>
            Task.Run(() => Set(key, value, options), token);

        public void Refresh(string key) => Get(key);

        public Task RefreshAsync(string key, CancellationToken token) => GetAsync(key, token);

        public void Remove(string key) => throw new NotSupportedException();

        public Task RemoveAsync(string key, CancellationToken token) => throw new NotSupportedException();
    }
}
