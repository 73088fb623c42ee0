using System;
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
using Xunit.Abstractions;

namespace CoreEngine.Hosting.Tests.Monitoring;

/// <summary>Starts the WebFarm sample with its run.sh, and uses it in Chromium. A screenshot is left beside the test
/// assembly.</summary>
[Trait("Category", "Long")]
[Collection(nameof(PrometheusTests))]
public sealed class WebFarmSampleTests(ITestOutputHelper output) : IAsyncLifetime, IDisposable
{
    private const string Name = "<i>Ada</i>";
    private const string Markup = "<img src=x onerror=alert(1)>";

    private readonly RunningSample _sample = new("WebFarm", 6400);
    private IBrowser _browser = null!;
    private IPage _page = null!;

    public async Task InitializeAsync()
    {
        _browser = await BrowserTests.LaunchAsync();
        _page = await _browser.NewPageAsync();
        _page.DefaultTimeout = _page.DefaultNavigationTimeout = 90_000;
    }

    public async Task DisposeAsync()
    {
        await _page.DisposeAsync();
        await _browser.DisposeAsync();
        output.WriteLine(_sample.Log);
    }

    public void Dispose() => _sample.Dispose();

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
