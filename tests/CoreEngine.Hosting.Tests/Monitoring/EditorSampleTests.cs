using System;
using System.Collections.Concurrent;
using System.IO;
using System.Linq;
using System.Text.RegularExpressions;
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

    /// <summary>Half of the 30 seconds after which y-websocket itself gives up a silent connection.</summary>
    private static readonly TimeSpan Soon = TimeSpan.FromSeconds(15);

    private readonly ConcurrentQueue<string> _errors = [];
    private readonly RunningSample _sample = new("Editor", 6200);
    private IBrowser _browser = null!;

    private bool HasOneColour { get; set; }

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

    [ToolFact("chromium", "npm")]
    public async Task A_tab_leaves_a_frozen_replica_and_its_text_outlives_it_while_all_are_frozen()
    {
        IPage ada = await OpenAsync(1, "Ada");
        IPage grace = await OpenAsync(3, "Grace");
        _sample.Signal(1, "STOP");
        await ada.Keyboard.TypeAsync("One");
        await ShowsAsync(ada, "#status", "Connected to replica 2", Soon);
        await HoldsAsync(grace, "One");
        await ShowsAsync(ada, "#saved", "Saved");

        _sample.Signal(3, "STOP");
        await ada.Keyboard.TypeAsync(", two");
        await NoticesAsync(ada, "^Not saved yet.*too few replicas.*this browser", Soon);
        _sample.Signal(2, "STOP");
        await ada.Keyboard.TypeAsync(", three");
        await NoticesAsync(ada, "^Not saved yet.*No replica answers.*this browser", Soon);
        await ScreenshotsAsync(ada, "outage");
        await ada.CloseAsync();

        Array.ForEach([1, 2, 3], replica => _sample.Signal(replica, "CONT"));
        ada = await OpenAsync(1, "Ada");
        await HoldsAsync(grace, "One, two, three");
        await ShowsAsync(ada, "#saved", "Saved");
        await NoticesAsync(ada, "^$");
        await ScreenshotsAsync(ada, "healthy");
    }

    [ToolFact("chromium", "npm")]
    public async Task A_refused_name_or_paste_is_not_saved_and_the_page_says_why()
    {
        IPage page = await LoadAsync(1, Markup + new string('x', 131 - Markup.Length));
        await NoticesAsync(page, "^Not saved.*124 bytes");
        await ShowsAsync(page, "#saved", "Not saved");
        Assert.Null(await page.QuerySelectorAsync("img[src=x]"));
        await ScreenshotsAsync(page, "refused");
        await NoticesAsync(await LoadAsync(1, ".."), "^Not saved.*room name");

        page = await OpenAsync(1, "Ada");
        await page.Keyboard.TypeAsync("Kept");
        await ShowsAsync(page, "#saved", "Saved");
        await page.EvaluateExpressionAsync("""
            const clipboardData = new DataTransfer();
            clipboardData.setData('text/plain', `${'x'.repeat(1023)}\n`.repeat(65 * 1024));
            document.querySelector('.cm-content').dispatchEvent(new ClipboardEvent('paste', { clipboardData }));
            """);
        await NoticesAsync(page, "^Not saved.*67108864 bytes");
        await ShowsAsync(page, "#saved", "Not saved");

        // The browser's copy has the paste, so only discarding that makes the room usable again.
        await Task.WhenAll(page.WaitForNavigationAsync(), page.ClickAsync("#discard"));
        await ShowsAsync(page, "#saved", "Saved");
        await HoldsAsync(page, "Kept");
    }

    [ToolFact("chromium", "npm")]
    public async Task Each_cursor_has_its_owners_name_after_a_renaming_and_with_equal_colours()
    {
        HasOneColour = true;
        IPage ada = await OpenAsync(1, "Ada");
        await ada.Keyboard.TypeAsync("a\nb");
        IPage grace = await OpenAsync(2, "Grace");
        IPage edsger = await OpenAsync(3, "Edsger");
        await HoldsAsync(grace, "a\nb");
        await grace.BringToFrontAsync();
        await PressWithControlAsync(grace, "Home");
        await ShowsAsync(edsger, ".cm-line:nth-child(1) .cm-ySelectionInfo", "Grace");
        await ShowsAsync(edsger, ".cm-line:nth-child(2) .cm-ySelectionInfo", "Ada");
        await RenameAsync(ada, Markup);
        await ShowsAsync(edsger, ".cm-line:nth-child(2) .cm-ySelectionInfo", Markup);

        await PressWithControlAsync(grace, "End");
        await PressWithControlAsync(ada, "Home");
        await ShowsAsync(edsger, ".cm-line:nth-child(1) .cm-ySelectionInfo", Markup);
        await ShowsAsync(edsger, ".cm-line:nth-child(2) .cm-ySelectionInfo", "Grace");
        Assert.Single(await edsger.EvaluateExpressionAsync<string[]>(
            "[...new Set([...document.querySelectorAll('.cm-ySelectionCaret')].map(it => it.style.backgroundColor))]"));
    }

    [ToolFact("chromium", "npm")]
    public async Task The_others_are_back_with_the_connection_and_the_script_restarts_one_replica()
    {
        IPage grace = await OpenAsync(3, "Grace");
        IPage ada = await OpenAsync(1, "Ada");

        // A client renews its presence 15 seconds after its last change, which would hide the fault.
        await RenameAsync(grace, "Grace H");
        await ShowsAsync(ada, "#people", "Ada (you)Grace H");
        _sample.Signal(1, "TERM");
        await ShowsAsync(ada, "#status", "Connected to replica 2");
        await ShowsAsync(ada, "#people", "Ada (you)Grace H", TimeSpan.FromSeconds(5));
        await ShowsAsync(grace, "#people", "Grace H (you)Ada", TimeSpan.FromSeconds(5));

        await _sample.RestartAsync(1);
        _ = await OpenAsync(1, "Edsger");
        await ada.GoToAsync(Regex.Match(_sample.Log, @"Replica 1: .*dashboard (\S+)").Groups[1].Value);
        await ShowsAsync(ada, "#tolerance", "1");
    }

    [ToolFact("chromium", "npm")]
    public async Task A_slash_and_its_escape_do_not_name_the_same_room()
    {
        IPage slash = await LoadAsync(1, "a/b");
        await ShowsAsync(slash, "#status", "Connected to replica 1");
        await slash.Keyboard.TypeAsync("Secret");
        await HoldsAsync(await LoadAsync(2, "a/b"), "Secret");
        IPage escape = await LoadAsync(1, "a%2Fb");
        await NoticesAsync(escape, "^Not saved.*%2F");
        Assert.DoesNotContain("Secret", await TextAsync(escape), StringComparison.Ordinal);
    }

    private async Task<IPage> OpenAsync(int replica, string name)
    {
        IPage page = await LoadAsync(replica, "");
        await ShowsAsync(page, "#status", $"Connected to replica {replica}");
        await RenameAsync(page, name);
        return page;
    }

    private async Task<IPage> LoadAsync(int replica, string room)
    {
        string url = await _sample.UrlWhenReadyAsync(replica);
        IPage page = await _browser.NewPageAsync();
        page.PageError += (_, error) => _errors.Enqueue(error.Message);
        if (HasOneColour)
        {
            // A colour follows from the random client ID.
            await page.EvaluateExpressionOnNewDocumentAsync(
                "crypto.getRandomValues = array => array.fill(6 * Math.floor(Math.random() * 1e8))");
        }

        await page.SetViewportAsync(new ViewPortOptions { Width = 760, Height = 300 });

        // Both users have the keyboard focus, as on two machines.
        await page.Client.SendAsync("Emulation.setFocusEmulationEnabled", new { enabled = true });
        await page.GoToAsync($"{url}/?room={Uri.EscapeDataString(room)}", timeout: 90_000);
        await page.WaitForSelectorAsync(".cm-content");
        return page;
    }

    private static async Task RenameAsync(IPage page, string name)
    {
        await page.FocusAsync("#name");
        await PressWithControlAsync(page, "a");
        await page.Keyboard.TypeAsync(name);
        await page.FocusAsync(".cm-content");
    }

    private static async Task ScreenshotsAsync(IPage page, string name)
    {
        await page.BringToFrontAsync();
        foreach (int width in new[] { 1100, 360 })
        {
            await page.SetViewportAsync(new ViewPortOptions { Width = width, Height = 600 });
            await page.ScreenshotAsync(Path.Combine(AppContext.BaseDirectory, $"editor-{name}-{width}.png"));
            Assert.Equal(width, await page.EvaluateExpressionAsync<int>("document.documentElement.scrollWidth"));
        }
    }

    private static async Task PressWithControlAsync(IPage page, string key)
    {
        await page.Keyboard.DownAsync("Control");
        await page.Keyboard.PressAsync(key);
        await page.Keyboard.UpAsync("Control");
    }

    private static Task HoldsAsync(IPage page, string text) =>
        UntilAsync(async () => await TextAsync(page) == text, $"the text \"{text}\"");

    private static Task ShowsAsync(IPage page, string selector, string text, TimeSpan? timeout = null) =>
        MatchesAsync(page, selector, $"^{Regex.Escape(text)}$", timeout);

    private static Task NoticesAsync(IPage page, string pattern, TimeSpan? timeout = null) =>
        MatchesAsync(page, "#reason", pattern, timeout);

    private static async Task MatchesAsync(IPage page, string selector, string pattern, TimeSpan? timeout)
    {
        string? text = null;
        Exception? error = await Record.ExceptionAsync(() => UntilAsync(
            async () => (text = await ContentAsync(page, selector)) is not null && Regex.IsMatch(text, pattern),
            $"{selector} to match {pattern}",
            timeout));
        Assert.True(
            error is null, $"{error?.Message}. It shows \"{text}\", under \"{await ContentAsync(page, "#status")}\".");
    }

    private static Task<string?> ContentAsync(IPage page, string selector) =>
        page.EvaluateFunctionAsync<string?>("selector => document.querySelector(selector)?.textContent", selector);

    private static Task<string> TextAsync(IPage page) => page.EvaluateExpressionAsync<string>("""
        [...document.querySelector('.cm-content').cloneNode(true).children].map(line => {
            line.querySelectorAll('.cm-ySelectionCaret').forEach(caret => caret.remove());
            return line.textContent;
        }).join('\n')
        """);
}
