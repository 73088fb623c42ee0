using System;
using System.Linq;
using System.Net;
using System.Net.Http;
using System.Text.Json.Nodes;
using System.Threading.Tasks;
using CoreEngine.Recipes;
using CoreEngine.Recipes.Sharding;
using Microsoft.AspNetCore.Authorization;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Xunit;

namespace CoreEngine.Hosting.Tests.Monitoring;

/// <summary>Checks the dashboard's access rules and data over HTTP.</summary>
public sealed class DashboardTests
{
    [Theory]
    [InlineData("nothing", "has no authorization")]
    [InlineData("login", "every signed-in user")]
    [InlineData("overridden", "AllowAnonymous turns")]
    public async Task A_page_that_customers_could_open_stops_the_start(string setup, string cause)
    {
        await using var cluster = new HostCluster(1, static engine => engine.Services
            .AddAuthorization(static options => options.FallbackPolicy = options.DefaultPolicy))
        {
            Map = app => _ = setup switch
            {
                "nothing" => app.MapCoreEngineDashboard(),
                "login" => app.MapCoreEngineDashboard().RequireAuthorization(),
                _ => app.MapGroup("/all").AllowAnonymous().MapCoreEngineDashboard().RequireAuthorization("Operators"),
            },
        };
        Exception error = await Assert.ThrowsAsync<InvalidOperationException>(() => cluster.StartAsync(1));
        Assert.Matches($"^MapCoreEngineDashboard .*{cause}.*RequireAuthorization.*AllowAnonymous", error.Message);
    }

    [Fact]
    public async Task The_page_and_its_data_follow_the_applications_authorization()
    {
        AuthorizationPolicy operators = new AuthorizationPolicyBuilder().RequireRole("operator").Build();
        await using var cluster = new MonitoredCluster(1);
        await cluster.StartAsync();
        await cluster.ServeAsync(app =>
        {
            app.MapCoreEngineDashboard().RequireAuthorization(operators);
            app.MapGroup("/admin").RequireAuthorization(operators).MapCoreEngineDashboard("/engine");
            app.MapGroup("/open").RequireAuthorization().MapCoreEngineDashboard("").AllowAnonymous();
        });
        (string?, string)[] cases = [(null, "401 401 200"), ("customer", "403 403 200"), ("operator", "200 200 200")];
        foreach ((string? role, string expected) in cases)
        {
            cluster.Role = role;
            Assert.Equal(expected, $"{await Get("coreengine")} {await Get("admin/engine/")} {await Get("open")}");
        }

        using HttpResponseMessage post = await cluster.Http.PostAsync(new Uri(cluster.Url, "coreengine"), null);
        Assert.Equal(HttpStatusCode.MethodNotAllowed, post.StatusCode);

        async Task<int> Get(string path)
        {
            using HttpResponseMessage page = await cluster.Http.GetAsync(new Uri(cluster.Url, path));
            using HttpResponseMessage json = await cluster.Http.GetAsync(new Uri(cluster.Url, $"{path}?format=json"));
            Assert.Equal(page.StatusCode, json.StatusCode);
            return (int)page.StatusCode;
        }
    }

    [Fact]
    public async Task An_unprotected_page_also_stops_a_host_that_opens_its_own_engine()
    {
        await using var cluster = new MonitoredCluster(1);
        await cluster.StartAsync();
        WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(new());
        builder.WebHost.UseKestrelCore().UseUrls(cluster.Url.ToString());
        builder.Services.AddRouting().AddSingleton(cluster.Engine(1));
        await using WebApplication app = builder.Build();
        app.MapCoreEngineDashboard();
        await app.StartAsync();
        Assert.True(app.Lifetime.ApplicationStopping.IsCancellationRequested);
        await app.StopAsync();
    }

    [Fact]
    [Trait("Category", "Slow")]
    public async Task The_data_lists_documents_tolerates_bad_queries_and_explains_a_blocked_shard()
    {
        await using var cluster = new MonitoredCluster(1);
        await cluster.StartAsync();
        Group group = await cluster.OpenAsync("orders");
        await cluster.Engine(1).OpenDocumentAsync("cart", new DocumentOptions { Number = 9 });
        await cluster.ServeAsync(static app => app.MapCoreEngineDashboard().AllowAnonymous());
        Assert.Equal("Document", (string?)(await StatusAsync(cluster, "filter=CART"))["selected"]!["protocol"]);
        foreach (string query in new[] { "page=-1&group=x", "page=2147483647&group=77", "page=1e99&page=2" })
        {
            Assert.Equal(3, (await StatusAsync(cluster, query))["groups"]!["rows"]!.AsArray().Count);
        }

        await group.WaitForLeadershipAsync();
        Assert.True(group.TryPropose([MonitoredCluster.Block], out _, out _));
        await cluster.UntilAsync(async () => (await StatusAsync(cluster, "group=1"))["selected"]!["problem"]!
            .ToString().Contains("'orders' is blocking", StringComparison.Ordinal));
    }

    [Fact]
    [Trait("Category", "Slow")]
    public async Task The_overview_shows_a_lost_peer_and_a_fault_in_one_sentence()
    {
        await using var cluster = new MonitoredCluster(3, shards: 2) { Error = "Attempted to divide by zero." };
        await cluster.StartAsync();
        Group group = await cluster.OpenAsync("orders");
        await cluster.ServeAsync(static app => app.MapCoreEngineDashboard().AllowAnonymous());
        await cluster.UntilAsync(async () => await OverviewAsync() == "1 true true");
        await cluster.UntilAsync(async () => (await StatusAsync(cluster, ""))["engine"] is { } engine
            && (double?)engine["diskLatencyMs"] > 0
            && engine["peers"]!.AsArray().All(static it => (double?)it!["roundTripMs"] > 0
                && (long?)it["receiveRate"] > 0 && it.AsObject().ContainsKey("deliveryRate")));
        await cluster.Engine(3).DisposeAsync();
        await cluster.UntilAsync(async () => await OverviewAsync() == "0 true false");
        await cluster.FaultAsync(group);
        Assert.Equal("-1 true false", await OverviewAsync());
        Assert.Contains("zero; the group", group.Fault!.Reason, StringComparison.Ordinal);

        async Task<string> OverviewAsync()
        {
            JsonNode engine = (await StatusAsync(cluster, ""))["engine"]!;
            JsonArray peers = engine["peers"]!.AsArray();
            return $"{engine["faultTolerance"]} {peers[0]!["isReachable"]} {peers[1]!["isReachable"]}";
        }
    }

    [Fact]
    public async Task The_problems_of_many_groups_are_shortened()
    {
        await using var cluster = new MonitoredCluster(1);
        await cluster.StartAsync();
        await Task.WhenAll(
            Enumerable.Range(1, 30).Select(async i => await cluster.FaultAsync(await cluster.OpenAsync($"g{i}"))));
        await cluster.ServeAsync(static app => app.MapCoreEngineDashboard().AllowAnonymous());

        JsonArray problems = (await StatusAsync(cluster, ""))["engine"]!["problems"]!.AsArray();
        Assert.Equal(25, problems.Count);
        Assert.Contains(cluster.Error, $"{problems[0]}", StringComparison.Ordinal);
        Assert.StartsWith("6 more", $"{problems[24]}", StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_data_has_a_row_for_each_range_of_the_listed_groups()
    {
        await using HostCluster cluster = await StartStoreAsync("<b>");
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });
        string json = await http.GetStringAsync(new Uri(cluster.UrlOf(1), "coreengine?format=json"));
        JsonArray rows = JsonNode.Parse(json)!["ranges"]!.AsArray();

        Assert.DoesNotContain("<b>", json, StringComparison.Ordinal);
        Assert.Equal(
            ["['', '<b>') 0 0", "['<b>', end) 1 66"],
            rows.Select(static row => $"{row!["range"]} {row["keys"]} {row["bytes"]}"));
        json = await http.GetStringAsync(new Uri(cluster.UrlOf(1), "coreengine?format=json&filter=map"));
        Assert.Empty(JsonNode.Parse(json)!["ranges"]!.AsArray());
    }

    /// <summary>Serves the dashboard of a store with two ranges. The second has one key.</summary>
    internal static async Task<HostCluster> StartStoreAsync(string boundary)
    {
        var options = new ShardedStoreOptions
        {
            InitialRanges = [new(new(default, boundary)), new(new(boundary, null))],
            Timeout = TimeSpan.FromMinutes(1),
        };
        var cluster = new HostCluster(1, builder => builder.AddShardedStore(options: options))
        {
            Map = static app => app.MapCoreEngineDashboard().AllowAnonymous(),
        };
        await cluster.StartAllAsync();
        Assert.True((await cluster[1].GetRequiredService<ShardedStore>().PutAsync("z", [1])).IsCommitted);
        return cluster;
    }

    private static async Task<JsonNode> StatusAsync(MonitoredCluster cluster, string query) =>
        JsonNode.Parse(await cluster.Http.GetStringAsync(new Uri(cluster.Url, $"coreengine?format=json&{query}")))!;
}
