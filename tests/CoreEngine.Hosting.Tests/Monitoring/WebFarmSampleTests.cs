using System;
using System.Collections.Generic;
using System.Diagnostics;
using System.Globalization;
using System.IO;
using System.Linq;
using System.Net.Http;
using System.Net.Http.Json;
using System.Text.RegularExpressions;
using System.Threading.Tasks;
using PuppeteerSharp;
using Xunit;

namespace CoreEngine.Hosting.Tests.Monitoring;

/// <summary>Starts the WebFarm sample with its run.sh, and uses it in Chromium. A screenshot is left beside the test
/// assembly.</summary>
[Trait("Category", "Long")]
[Collection(nameof(PrometheusTests))]
public sealed class WebFarmSampleTests(ITestOutputHelper output) : IAsyncLifetime
{
    private const string Name = "<i>Ada</i>";
    private const string Markup = "<img src=x onerror=alert(1)>";

    private readonly RunningSample _sample = new("WebFarm", 6400);
    private IBrowser _browser = null!;
    private IPage _page = null!;

    public async ValueTask InitializeAsync()
    {
        _browser = await BrowserTests.LaunchAsync();
        _page = await _browser.NewPageAsync();
        _page.DefaultTimeout = _page.DefaultNavigationTimeout = 90_000;
    }

    public async ValueTask DisposeAsync()
    {
        using IDisposable sample = _sample;
        await _page.DisposeAsync();
        await _browser.DisposeAsync();
        output.WriteLine(_sample.Log);
    }

    [ToolFact("chromium")]
    public async Task A_login_and_its_session_survive_a_kill_and_a_cut_off_instance_shows_its_age()
    {
        string[] urls = await Task.WhenAll(Enumerable.Range(1, 3).Select(_sample.UrlWhenReadyAsync));
        await _page.GoToAsync(urls[0]);
        await SubmitAsync("name", Name);
        Assert.Equal(["Instance 1", Name, "Visit 1"], await TextsAsync("#instance, #user, #visits"));
        await PostWithTokenAsync(urls[0], urls[2]);

        _sample.Signal(1, "KILL");
        await _page.GoToAsync(await _sample.UrlWhenReadyAsync(2));
        Assert.Equal(["Instance 2", Name, "Visit 2"], await TextsAsync("#instance, #user, #visits"));
        await UntilFreshAsync(urls[1]);
        await SubmitAsync("text", Markup);
        await UntilFreshAsync(urls[1]);

        _sample.Signal(3, "STOP");
        var cutOff = Stopwatch.StartNew();
        Assert.Equal(503, (int)(await _page.GoToAsync(urls[1])).Status);
        double atLeast = cutOff.Elapsed.TotalSeconds;
        Assert.True((await _page.GoToAsync($"{urls[1]}/board")).Ok);
        await _page.ScreenshotAsync(Path.Combine(AppContext.BaseDirectory, "web-farm.png"));
        Assert.Equal([Name, $"{Name}: {Markup}", "guest: Hello"], await TextsAsync("#user, li"));
        string age = Regex.Match((await TextsAsync("#age")).Single(), @"cut off.* ([\d.]+) s old").Groups[1].Value;
        Assert.InRange(double.Parse(age, CultureInfo.InvariantCulture), atLeast, atLeast + 120);

        _sample.Signal(3, "CONT");
        await UntilFreshAsync(urls[1]);
        await _page.GoToAsync(await _sample.UrlWhenReadyAsync(3));
        Assert.Equal(["Instance 3", Name, "Visit 3"], await TextsAsync("#instance, #user, #visits"));
        await Task.WhenAll(_page.WaitForNavigationAsync(), _page.ClickAsync("button"));
        await SubmitAsync("name", "Grace");
        Assert.Equal(["Grace", "Visit 1"], await TextsAsync("#user, #visits"));
    }

    [ToolFact("chromium")]
    public async Task A_message_a_tag_removal_and_a_limit_cross_instances_before_and_after_the_leader_dies()
    {
        string[] urls = await Task.WhenAll(Enumerable.Range(1, 3).Select(_sample.UrlWhenReadyAsync));
        await using IPage other = await _browser.NewPageAsync();
        int leader = (await LeadersAsync(urls[0], gone: 0))["rate-limits"];
        urls = [.. urls.Where((_, index) => index + 1 != leader)];
        await other.GoToAsync($"{urls[1]}/chat");
        await UntilTextAsync(other, "#status", "Connected");
        await ChatAsync(urls[0], other, "guest");

        _sample.Signal(leader, "KILL");
        await LeadersAsync(urls[0], leader);
        await _page.GoToAsync(urls[0]);
        await SubmitAsync("name", Name);
        await ChatAsync(urls[0], other, Name);
    }

    private static async Task UntilTextAsync(IPage page, string selector, string start)
    {
        await page.BringToFrontAsync();
        await UntilAsync(
            () => page.EvaluateFunctionAsync<bool>(
                "(it, start) => document.querySelector(it)?.textContent.startsWith(start) === true", selector, start),
            start);
    }

    private static async Task SayAsync(IPage page, string text, string status)
    {
        await page.BringToFrontAsync();
        await page.TypeAsync("input", $"{text}\n");
        await UntilTextAsync(page, "#status", status);
    }

    private async Task<Dictionary<string, int>> LeadersAsync(string url, int gone)
    {
        Dictionary<string, int> leaders = [];
        await _page.BringToFrontAsync();
        await UntilAsync(async () =>
        {
            leaders = await (await _page.GoToAsync($"{url}/leaders")).JsonAsync<Dictionary<string, int>>();
            return leaders.Values.All(id => id != 0 && id != gone);
        });
        return leaders;
    }

    private async Task ChatAsync(string url, IPage other, string author)
    {
        await _page.GoToAsync($"{url}/chat");
        await UntilTextAsync(_page, "#status", "Connected");
        const string Fetch = "fetch('/chat/summary').then(it => it.text())";
        Assert.Equal((await TextsAsync("#summary"))[0], await other.EvaluateExpressionAsync<string>(Fetch));
        for (int i = 1; i <= 5; i++)
        {
            await SayAsync(_page, $"<b>{i}", "Sent");
            await UntilTextAsync(other, "li", $"{author}: <b>{i}");
            await UntilTextAsync(other, "#summary", $"Latest post: <b>{i} ");
        }

        await SayAsync(other, "6", "429");
    }

    private static async Task PostWithTokenAsync(string writer, string reader)
    {
        using var handler = new SocketsHttpHandler { UseProxy = false };
        using var client = new HttpClient(handler);
        using HttpResponseMessage posted = await client.PostAsJsonAsync($"{writer}/posts", new { text = "Hello" });
        client.DefaultRequestHeaders.Add("CoreEngine-Token", posted.Headers.GetValues("CoreEngine-Token"));
        Assert.Contains("Hello", await client.GetStringAsync(new Uri($"{reader}/posts")), StringComparison.Ordinal);
    }

    private Task UntilFreshAsync(string url) => UntilAsync(async () =>
        (await _page.GoToAsync($"{url}/board")).Ok && await TextsAsync("#age") is ["Up to date"]);

    private async Task SubmitAsync(string field, string text)
    {
        await _page.TypeAsync($"input[name={field}]", text);
        await Task.WhenAll(_page.WaitForNavigationAsync(), _page.ClickAsync("button"));
    }

    private Task<string[]> TextsAsync(string selector) => _page.EvaluateFunctionAsync<string[]>(
        "selector => [...document.querySelectorAll(selector)].map(it => it.textContent)", selector);
}
