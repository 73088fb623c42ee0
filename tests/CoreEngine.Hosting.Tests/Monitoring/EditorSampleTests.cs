using System;
using System.Collections.Concurrent;
using System.IO;
using System.Linq;
using System.Threading.Tasks;
using PuppeteerSharp;
using PuppeteerSharp.Input;
using Xunit;

namespace CoreEngine.Hosting.Tests.Monitoring;

/// <summary>Starts the Editor sample with its run.sh, and types into it in Chromium. The manual's screenshot is left
/// beside the test assembly.</summary>
[Trait("Category", "Long")]
[Collection(nameof(PrometheusTests))]
public sealed class EditorSampleTests(ITestOutputHelper output) : IAsyncLifetime
{
    private const string Markup = "<img src=x onerror=window.ran=1>";

    private readonly ConcurrentQueue<string> _errors = [];
    private readonly RunningSample _sample = new("Editor", 6200);
    private IBrowser _browser = null!;

    public async ValueTask InitializeAsync() => _browser = await BrowserTests.LaunchAsync();

    public async ValueTask DisposeAsync()
    {
        using IDisposable sample = _sample;
        await _browser.DisposeAsync();
        output.WriteLine(_sample.Log);
        Assert.Empty(_errors);
    }

    [ToolFact("chromium", "npm")]
    public async Task Two_tabs_share_text_and_cursors_and_lose_nothing_when_a_replica_is_killed()
    {
        IPage ada = await OpenAsync(1, "Ada");
        IPage grace = await OpenAsync(2, "Grace");
        string first = "Release notes\n\nAda types this line on replica 1.";
        string second = "Grace answers from replica 2, and sees Ada's cursor.";
        await ada.Keyboard.TypeAsync(first + "\n\n");
        await HoldsAsync(grace, first + "\n\n");
        await ada.Keyboard.PressAsync("ArrowLeft");
        await ada.Keyboard.PressAsync("ArrowLeft");
        await PressWithControlAsync(grace, "End");
        await grace.Keyboard.TypeAsync(second);
        await HoldsAsync(ada, $"{first}\n\n{second}");
        await ShowsAsync(ada, ".cm-line:nth-child(5) .cm-ySelectionInfo", "Grace");
        await ShowsAsync(grace, ".cm-line:nth-child(3) .cm-ySelectionInfo", "Ada");
        await ShowsAsync(grace, "#people", "Grace (you)Ada");
        await grace.BringToFrontAsync();
        await grace.ScreenshotAsync(Path.Combine(AppContext.BaseDirectory, "editor.png"));

        string numbers = string.Concat(Enumerable.Range(0, 80).Select(static i => $" {i}"));
        Task typing = Task.WhenAll(
            new[] { ada, grace }.Select(page => page.Keyboard.TypeAsync(numbers, new TypeOptions { Delay = 10 })));
        await UntilAsync(async () => (await TextAsync(grace)).Contains("1. 0 1 2", StringComparison.Ordinal));
        _sample.Signal(1, "KILL");
        await typing;
        await ada.Keyboard.TypeAsync("!");

        string all = $"{first}{numbers}!\n\n{second}{numbers}";
        await ShowsAsync(ada, "#status", "Connected to replica 2");
        await ShowsAsync(ada, "#saved", "Saved");
        await HoldsAsync(ada, all);
        await HoldsAsync(grace, all);
        await ShowsAsync(ada, ".cm-line:nth-child(5) .cm-ySelectionInfo", "Grace");
        await ShowsAsync(grace, ".cm-line:nth-child(3) .cm-ySelectionInfo", "Ada");

        await HoldsAsync(await OpenAsync(3, Markup), all);
        await UntilAsync(async () => (await ContentAsync(ada, "#people"))!.Contains(Markup, StringComparison.Ordinal));
        Assert.Null(await ada.QuerySelectorAsync("img[src=x]"));
    }

    private async Task<IPage> OpenAsync(int replica, string name)
    {
        string url = await _sample.UrlWhenReadyAsync(replica);
        IPage page = await _browser.NewPageAsync();
        page.PageError += (_, error) => _errors.Enqueue(error.Message);
        await page.SetViewportAsync(new ViewPortOptions { Width = 760, Height = 300 });

        // Both users have the keyboard focus, as on two machines.
        await page.Client.SendAsync("Emulation.setFocusEmulationEnabled", new { enabled = true });
        await page.GoToAsync(url, timeout: 90_000);
        await ShowsAsync(page, "#status", $"Connected to replica {replica}");
        await page.FocusAsync("#name");
        await PressWithControlAsync(page, "a");
        await page.Keyboard.TypeAsync(name);
        await page.FocusAsync(".cm-content");
        return page;
    }

    private static async Task PressWithControlAsync(IPage page, string key)
    {
        await page.Keyboard.DownAsync("Control");
        await page.Keyboard.PressAsync(key);
        await page.Keyboard.UpAsync("Control");
    }

    private static Task HoldsAsync(IPage page, string text) =>
        UntilAsync(async () => await TextAsync(page) == text, $"the text \"{text}\"");

    private static Task ShowsAsync(IPage page, string selector, string text) =>
        UntilAsync(async () => await ContentAsync(page, selector) == text, $"{selector} to show \"{text}\"");

    private static Task<string?> ContentAsync(IPage page, string selector) =>
        page.EvaluateFunctionAsync<string?>("selector => document.querySelector(selector)?.textContent", selector);

    private static Task<string> TextAsync(IPage page) => page.EvaluateExpressionAsync<string>("""
        [...document.querySelector('.cm-content').cloneNode(true).children].map(line => {
            line.querySelectorAll('.cm-ySelectionCaret').forEach(caret => caret.remove());
            return line.textContent;
        }).join('\n')
        """);
}
