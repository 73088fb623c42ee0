using System;
using System.Collections.Generic;
using System.Diagnostics;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using Spectre.Console;

namespace CoreEngine.Cli.Demo.Documents;

/// <summary>Shows the document at every replica: a live table on a terminal, plain lines elsewhere.</summary>
internal sealed class MergeScreen
{
    private readonly long _start = Stopwatch.GetTimestamp();
    private readonly bool _isLive = !Console.IsOutputRedirected && AnsiConsole.Profile.Capabilities.Interactive;

    /// <summary>Prints an event above the table, if there is one.</summary>
    internal void Note(string text)
    {
        string line = $"{Stopwatch.GetElapsedTime(_start).TotalSeconds,6:0.0} s  {text}";
        if (_isLive)
        {
            AnsiConsole.WriteLine(line);
        }
        else
        {
            Console.WriteLine(line);
        }
    }

    /// <summary>Polls and displays the replicas until a condition holds.</summary>
    /// <param name="look">Returns the replicas' states and whether to stop.</param>
    /// <param name="every">The polling interval.</param>
    /// <param name="stop">Cancels the polling.</param>
    internal async Task ShowAsync(
        Func<Task<(IReadOnlyList<DocumentView> Views, bool IsLast)>> look, TimeSpan every, CancellationToken stop)
    {
        if (!_isLive)
        {
            while (!(await look()).IsLast)
            {
                await Task.Delay(every, stop);
            }

            return;
        }

        await AnsiConsole.Live(new Text(string.Empty)).AutoClear(true).StartAsync(async context =>
        {
            (IReadOnlyList<DocumentView> Views, bool IsLast) seen = await look();
            while (!seen.IsLast)
            {
                context.UpdateTarget(Render(seen.Views));
                await Task.Delay(every, stop);
                seen = await look();
            }
        });
    }

    private static Table Render(IReadOnlyList<DocumentView> views)
    {
        Table table = new Table().RoundedBorder()
            .AddColumns("replica", "reaches", "cart", "visits", "stock left", "may take", "digest");
        bool areEqual = views.Select(static view => view.Digest).Distinct().Count() == 1;
        foreach (DocumentView view in views)
        {
            string color = areEqual ? "green" : "yellow";
            table.AddRow(
                $"{view.Replica}",
                view.Links == 0 ? "[red]nobody[/]" : $"{view.Links}",
                $"{view.Cart.Count}",
                $"{view.Visits}",
                $"{view.Left}",
                $"{view.Rights}",
                $"[{color}]{view.Digest[..12]}[/]");
        }

        return table;
    }

    /// <summary>Replicas in one line.</summary>
    internal static string Summary(IEnumerable<DocumentView> views) => string.Join("; ", views.Select(static view =>
        $"replica {view.Replica} visits {view.Visits} left {view.Left} {view.Digest[..8]}"));
}
