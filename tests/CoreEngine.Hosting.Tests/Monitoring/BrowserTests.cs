using System;
using System.Collections.Concurrent;
using System.Diagnostics;
using System.IO;
using System.Linq;
using System.Net;
using System.Text.RegularExpressions;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using Microsoft.AspNetCore.Builder;
using PuppeteerSharp;
using Xunit;

namespace CoreEngine.Hosting.Tests.Monitoring;

/// <summary>Uses the dashboard in Chromium. Screenshots are left beside the test assembly.</summary>
[Trait("Category", "Long")]
[Collection(nameof(PrometheusTests))]
public sealed class BrowserTests : IAsyncLifetime
{
    private const string Markup = "</script><img src=x onerror=\"window.ran=1\"><b>&amp;";

    private readonly ConcurrentQueue<string> _errors = [];
    private IBrowser _browser = null!;
    private IPage _page = null!;

    internal static Task<IBrowser> LaunchAsync()
    {
        string[] arguments = ["--disable-gpu", "--no-proxy-server", "--disable-component-update", "--disable-quic",
            "--host-resolver-rules=\"MAP * ~NOTFOUND, EXCLUDE 127.0.0.1, EXCLUDE localhost\""];
        return Puppeteer.LaunchAsync(new LaunchOptions
        {
            ExecutablePath = InstalledFactAttribute.Find("chromium"),
            Args = Environment.IsPrivilegedProcess ? [.. arguments, "--no-sandbox"] : arguments,
            DefaultViewport = new ViewPortOptions { Width = 1280, Height = 720 },
            Timeout = 120_000,
        });
    }

    public async ValueTask InitializeAsync()
    {
        _browser = await LaunchAsync();
        _page = await _browser.NewPageAsync();
        _page.DefaultTimeout = 90_000;
        _page.PageError += (_, error) => _errors.Enqueue(error.Message);
    }

    public async ValueTask DisposeAsync()
    {
        await _page.DisposeAsync();
        await _browser.DisposeAsync();
        Assert.Empty(_errors);
    }

    [ToolFact("chromium")]
    public async Task The_page_follows_load_a_lost_member_and_a_lost_quorum()
    {
        await using var cluster = new MonitoredCluster(3);
        await cluster.StartAsync();
        string[] names = ["orders", "inventory", "payments", "shipping", "invoices"];
        Group[] groups = await Task.WhenAll(names.Select(name => cluster.OpenAsync(name)));
        await Task.WhenAll(groups.Select(static group => group.WaitForLeaderAsync()));
        await cluster.FaultAsync(groups[4]);
        await OpenAsync(cluster);
        await ShowsAsync("#problem", cluster.Error);
        await _page.ClickAsync("a[href='#1']");
        await _page.Mouse.MoveAsync(0, 0);
        await ShowsAsync("#name", "orders");
        await LoadAsync(groups[..4], 18);

        await cluster.Engine(3).DisposeAsync();
        await LoadAsync(groups[..4], 8);
        await cluster.UntilAsync(async () =>
        {
            await groups[0].TransferLeadershipAsync(1, TimeSpan.FromSeconds(5));
            return groups[0].Status.Role == "Leader";
        });
        Task load = LoadAsync(groups[..4], 5);
        await ShowsAsync("#members tbody tr:nth-child(1)", "Leader");
        await ShowsAsync("#members tbody tr:nth-child(2)", @"127.0.0.1:\d+Connected[\d,]+$");

        // Replica 1 knows the lag only if it led before replica 3 was lost.
        await ShowsAsync("#members tbody tr:nth-child(3)", @"127.0.0.1:\d+Disconnected([1-9]|Unknown)");
        await ShowsAsync("#peers tbody tr:nth-child(1)", @"^2Reachable since .*\d m?s([\d.]+ [kM]?B/s){2}$");
        await ShowsAsync("#peers tbody tr:nth-child(2)", "^3Unreachable since .*–––$");
        await ShowsAsync("#disk", @"^[\d.]+ m?s$");
        await ShowsAsync("#tolerance", "^No quorum$");
        await ShowsAsync("#p99", @"^[\d.]+ m?s$");
        await ShowsAsync("#applied", "[1-9]");
        Assert.True(await IsAsync("document.querySelector('path.applied').getBBox().height > 10"));
        await ScreenshotAsync("desktop");
        await load;

        await cluster.Engine(2).DisposeAsync();
        await groups[0].ProposeAsync([0]);
        await ShowsAsync("#problem", "Stalled for .*no quorum");
        await UsePhoneAsync();
        await ScreenshotAsync("phone");
    }

    [ToolFact("chromium")]
    public async Task A_thousand_groups_are_paged_and_markup_in_names_and_errors_stays_text()
    {
        await using var cluster = new MonitoredCluster(1) { Error = Markup };
        await cluster.StartAsync();
        await Task.WhenAll(Enumerable.Range(1, 998).Select(i => cluster.OpenAsync($"tenant-{i:000}")));
        await cluster.OpenAsync(new string('M', 100));
        await cluster.FaultAsync(await cluster.OpenAsync($"z{Markup}"));
        await OpenAsync(cluster);
        await ShowsAsync("#range", "1–12 of 1,000");
        await ShowsAsync("#total-stalled", "^0$");
        foreach (string selector in new[] { "#groups a", "#name", "#problem" })
        {
            await ShowsAsync(selector, Markup);
        }

        Assert.True(await IsAsync("!window.ran && !document.querySelector('img')"));
        Assert.True(await IsAsync("performance.getEntriesByType('resource').every("
            + "e => e.name.startsWith(location.href) && e.transferSize < 30000)"));
        await ScreenshotAsync("many");
        await UsePhoneAsync();
        await _page.ClickAsync("#next");
        await ShowsAsync("#range", "13–24 of 1,000");
        await _page.TypeAsync("#filter", "T-77");
        await ShowsAsync("#range", "1–10 of 10$");
        await _page.TypeAsync("#filter", "&");
        await ShowsAsync("#range", "No group matches");
    }

    [ToolFact("chromium")]
    public async Task Stale_data_is_marked_until_the_server_or_the_sign_in_is_back()
    {
        await using var cluster = new MonitoredCluster(1);
        await cluster.StartAsync();
        await OpenAsync(cluster);
        await ShowsAsync("#range", "No group is open");
        await cluster.OpenAsync("orders");
        await ShowsAsync("#name", "orders");
        await cluster.App!.StopAsync();
        await ShowsAsync("#offline", "Connection lost.*data below is from");
        await ScreenshotAsync("offline");

        cluster.Role = null;
        var reply = new TaskCompletionSource();
        Task delay = Task.CompletedTask;
        await cluster.ServeAsync(app =>
        {
            app.Use(next => async context =>
            {
                await delay;
                await next(context);
            });
            app.MapCoreEngineDashboard().RequireAuthorization(static it => it.RequireRole("operator"));
        });
        await ShowsAsync("#offline", "Access denied");
        (delay, cluster.Role) = (reply.Task, "operator");
        await ShowsAsync("#offline", "Connection lost");
        reply.SetResult();
        await ShowsAsync("#connection", "Live");
        Assert.True(await IsAsync("!document.querySelector('.stale') && !offline.checkVisibility()"));
    }

    [ToolFact("chromium")]
    public async Task Ranges_show_their_load_and_markup_in_keys_stays_text()
    {
        await using HostCluster cluster = await DashboardTests.StartStoreAsync(Markup);
        await _page.GoToAsync($"{cluster.UrlOf(1)}coreengine");
        await ShowsAsync("#ranges a", Markup);
        await ShowsAsync("#ranges tbody tr:nth-child(2)", @"end\)66 B1[\d.]+$");
        Assert.True(await IsAsync("!window.ran && !document.querySelector('img')"));
        await ScreenshotAsync("ranges");
        await UsePhoneAsync();
    }

    [ToolFact("chromium")]
    public Task Outboxes_locks_and_feeds_are_shown_and_markup_in_their_names_stays_text() =>
        RecipeMonitoringTests.WithLoadAsync(Markup, async cluster =>
        {
            await _page.GoToAsync($"{cluster.UrlOf(1)}coreengine");
            await ShowsAsync("#outboxes tbody tr", @"^mail14.*40%$");
            await ShowsAsync("#outboxes .item", Markup);
            await ShowsAsync("#locks .item", Markup);
            await ShowsAsync("#feeds tbody", "^mail1[1-9]");
            await ShowsAsync("#problem", "parked key");
            Assert.True(await IsAsync("!window.ran && !document.querySelector('img')"));
            await ScreenshotAsync("recipes");
            await UsePhoneAsync();
            await ScreenshotAsync("recipes-phone");
        });

    [ToolFact("chromium")]
    public async Task The_lag_of_a_stopped_leader_is_not_the_whole_log()
    {
        await using HostCluster cluster = await OutageReportTests.StartAsync(groups: 1);
        (int old, int next) = await OutageReportTests.WriteAndStopLeaderAsync(cluster);
        await _page.GoToAsync($"{cluster.UrlOf(next)}coreengine");
        await ShowsAsync("#groups td:last-child", "^[1-3]$");
        await ShowsAsync($"#members tbody tr:nth-child({old})", "DisconnectedUnknown$");
        await ShowsAsync("#leader", $@"^Replica {next} \(here\)$");
        await ShowsAsync("#findings", $"^This replica is ready.*replica {old} is unreachable");
    }

    [ToolFact("chromium")]
    public async Task Without_a_quorum_the_locks_are_unknown_and_the_page_causes_no_failed_calls()
    {
        await using HostCluster cluster = await OutageReportTests.StartAsync(groups: 1, static it => it.AddLocks());
        await _page.GoToAsync($"{cluster.UrlOf(1)}coreengine");
        await ShowsAsync("#locks tbody", "^locks00$");
        await OutageReportTests.StopMajorityAsync(cluster);
        await ShowsAsync("#locks tbody", "^locksUnknown");
        await ShowsAsync("#problem", @"Stalled for [1-9]\d s");
        Assert.Equal(0, await _page.EvaluateExpressionAsync<double>("""
            fetch('?format=json').then(it => it.json()).then(it => Math.max(...it.history.map(at => at.failed)))
            """));
        await ShowsAsync("#failed", "^0$");
    }

    [ToolFact("chromium")]
    public async Task A_phone_shows_the_cause_and_the_leader_of_many_groups_without_scrolling()
    {
        await using HostCluster cluster = await OutageReportTests.StartAsync(groups: 27);
        await _page.GoToAsync($"{cluster.UrlOf(1)}coreengine");
        await ShowsAsync("#total-groups", "^27$");
        await UsePhoneAsync();
        await ScreenshotAsync("healthy-phone");
        await OutageReportTests.StopMajorityAsync(cluster);
        await ShowsAsync("#findings", "^This replica is not ready.*replica 2 is unreachable.*27 groups.*no quorum");
        await ShowsAsync("#leader", "^None$");
        await ScreenshotAsync("outage-phone");
        Assert.True(await IsAsync("findings.scrollHeight <= findings.clientHeight"));
        Assert.True(await IsAsync("leader.getBoundingClientRect().bottom < innerHeight * 0.75"));
        await _page.SetViewportAsync(new ViewPortOptions { Width = 1280, Height = 720 });
        await ScreenshotAsync("outage");
    }

    [ToolFact("chromium")]
    public async Task Times_have_one_zone_and_latencies_their_units()
    {
        await using var cluster = new MonitoredCluster(2);
        await cluster.StartAsync();
        Group group = await cluster.OpenAsync("orders");
        await group.WaitForLeaderAsync();
        await _page.EmulateTimezoneAsync("Asia/Kathmandu");
        await OpenAsync(cluster);

        // The proposal takes until it times out.
        await cluster.Engine(2).DisposeAsync();
        _ = await group.ProposeAsync([0]);
        await ShowsAsync("#latency", @"^0 ms[\d.]+ m?s[\d.]+ s\d\d:\d\d:\d\dZ\d\d:\d\d:\d\dZ$");
        await ShowsAsync("#findings", "replica 2 is unreachable");
        string since = Regex.Match(await TextAsync("#findings"), @"since [\d: -]+:").Value;
        await ShowsAsync("#peers tbody", $@"Unreachable {since}\d\dZ");
    }

    [ToolFact("chromium")]
    public async Task A_silent_cut_shows_between_replicas_and_between_the_page_and_its_replica()
    {
        await using var cluster = new MonitoredCluster(3);
        using TcpProxy first = new(cluster.Address(1)), second = new(cluster.Address(2));
        using TcpProxy third = new(cluster.Address(3)), web = new(IPEndPoint.Parse(cluster.Url.Authority));
        TcpProxy[] links = [first, second, third];
        cluster.Options = options => options with
        {
            Peers = [.. options.Peers.Select(peer => options.Replica == 3 || peer.Replica == 3
                ? new Peer(peer.Replica, links[peer.Replica - 1].Endpoint)
                : peer)],
        };
        await cluster.StartAsync();
        await (await cluster.OpenAsync("orders")).WaitForLeaderAsync();
        await cluster.ServeAsync(static app => app.MapCoreEngineDashboard().AllowAnonymous());
        await _page.GoToAsync($"http://{web.Endpoint}/coreengine");
        await ShowsAsync("#tolerance", "^1$");

        Silence(links);
        await ShowsAsync("#members tbody tr:nth-child(3)", "Silent");
        await ShowsAsync("#findings", "replica 3 is unreachable");
        await ShowsAsync("#tolerance", "^0$");
        Heal(links);
        await ShowsAsync("#findings", "^This replica is ready, and has no problems.$");

        Silence(web);
        await ShowsAsync("#offline", "Connection lost.*data below is from");
        Heal(web);
        await ShowsAsync("#connection", "Live");

        static void Silence(params TcpProxy[] proxies) =>
            Array.ForEach(proxies, static it => it.Delay = TimeSpan.FromHours(1));

        static void Heal(params TcpProxy[] proxies) => Array.ForEach(proxies, static it =>
        {
            it.Delay = TimeSpan.Zero;
            it.Cut();
        });
    }

    private static async Task LoadAsync(Group[] groups, int seconds)
    {
        for (var clock = Stopwatch.StartNew(); clock.Elapsed.TotalSeconds < seconds; await Task.Delay(20))
        {
            await Task.WhenAll(groups.SelectMany(static (group, i) =>
                Enumerable.Range(0, 40 / (i + 1)).Select(_ => group.ProposeAsync([0]).AsTask())));
        }
    }

    private async Task OpenAsync(MonitoredCluster cluster)
    {
        await cluster.ServeAsync(
            static app => app.MapCoreEngineDashboard().RequireAuthorization(static it => it.RequireRole("operator")));
        await _page.GoToAsync($"{cluster.Url}coreengine");
    }

    private async Task UsePhoneAsync()
    {
        await _page.SetViewportAsync(new ViewPortOptions { Width = 360, Height = 740 });
        await _page.EmulateMediaFeaturesAsync(
            [new MediaFeatureValue { MediaFeature = MediaFeature.PrefersColorScheme, Value = "dark" }]);
        Assert.True(await IsAsync("document.documentElement.scrollWidth <= 360"));
        Assert.True(await IsAsync(@"getComputedStyle(document.body).backgroundColor.match(/\d+/g).every(v => v < 50)"));
    }

    private async Task ShowsAsync(string selector, string pattern)
    {
        var clock = Stopwatch.StartNew();
        string text;
        do
        {
            await Task.Delay(100);
            text = await TextAsync(selector);
        }
        while (!Regex.IsMatch(text, pattern) && _errors.IsEmpty && clock.Elapsed.TotalSeconds < 60);
        Assert.Matches(pattern, text);
    }

    private Task<string> TextAsync(string selector) => _page.EvaluateFunctionAsync<string>(
        "s => { const e = document.querySelector(s); return e?.checkVisibility() ? e.textContent : ''; }", selector);

    private Task<bool> IsAsync(string expression) => _page.EvaluateExpressionAsync<bool>(expression);

    private Task ScreenshotAsync(string name) => _page.ScreenshotAsync(
        Path.Combine(AppContext.BaseDirectory, $"dashboard-{name}.png"), new ScreenshotOptions { FullPage = true });
}
