using System;
using System.Collections.Generic;
using System.Diagnostics;
using System.Linq;
using System.Threading.Tasks;

namespace CoreEngine.Load.Width;

/// <summary>A class with tables against a deterministic one, and a large table against a small one.</summary>
internal static class TableRows
{
    private const int Small = Note.UsualCount;
    private const int Large = 1_000_000;
    private const int Callers = 1024;

    internal static IEnumerable<WidthRow> All =>
    [
        new("transfer/embedded/40B", Figure.Rate, stage => TransfersAsync(stage, 100_000, 10, Callers)),
        new("transfer/embedded/40B-1-caller", Figure.Rate, stage => TransfersAsync(stage, Small, 10, 1)),
        new("transfer/embedded/1kB", Figure.Rate, stage => TransfersAsync(stage, Small, 1000, Callers)),
        new("growth/embedded/1M-writes", Figure.Rate, stage => BySizeAsync(stage, WritesAsync), 0.8),
        new("growth/embedded/1M-snapshot-pause", Figure.Time, stage => BySizeAsync(stage, PauseAsync)),
        new("alarm/embedded/1M", Figure.Cpu, stage => BySizeAsync(stage, AlarmsAsync)),
    ];

    private static async Task<Side[]> BySizeAsync(Stage stage, Func<Stage, string, int, Task<Side>> open) =>
        [await open(stage, Side.Ours, Large), await open(stage, "10,000 rows", Small)];

    private static async Task<Side[]> TransfersAsync(Stage stage, int rows, int note, int callers)
    {
        IGroup<TableBank> table = (await stage.LeaderAsync(static _ => new TableBank())).As<TableBank>();
        IGroup<DictionaryBank> plain = (await stage.LeaderAsync(static _ => new DictionaryBank())).As<DictionaryBank>();
        await Note.FillAsync(rows, (first, count) => table.OpenAsync(first, count, note));
        await Note.FillAsync(rows, (first, count) => plain.OpenAsync(first, count, note));
        string[] keys = [.. Enumerable.Range(0, rows).Select(BankAccount.KeyOf)];
        return
        [
            stage.Commands(Side.Ours, callers, _ => table.TransferAsync(Next(), Next())),
            stage.Commands("deterministic", callers, _ => plain.TransferAsync(Next(), Next())),
        ];

        string Next() => keys[Random.Shared.Next(rows)];
    }

    /// <summary>A round is long enough for a snapshot, after which each page is copied once.</summary>
    private static async Task<Side> WritesAsync(Stage stage, string name, int rows)
    {
        (IGroup<Notes> notes, string text) = (await stage.NotesAsync(rows), Note.Of(0).Text);
        return new(name, () => Throughput.OfAsync(() => Stage.LoopAsync(
            Callers,
            30 * stage.Seconds,
            _ => notes.PutAsync(Random.Shared.Next(rows), text),
            static result => result.Status == CommandStatus.Applied)));
    }

    /// <summary>Counts only the longest of one caller's writes while the leader takes snapshots.</summary>
    private static async Task<Side> PauseAsync(Stage stage, string name, int rows)
    {
        IGroup<Notes> notes = await stage.NotesAsync(rows);
        return new(name, async () =>
        {
            (long start, double longest) = (Stopwatch.GetTimestamp(), 0);
            while (Stopwatch.GetElapsedTime(start).TotalSeconds < stage.Seconds)
            {
                Task<SnapshotResult> snapshot = notes.Group.SnapshotAsync(stage.Stop).AsTask();
                do
                {
                    long sent = Stopwatch.GetTimestamp();
                    _ = (await notes.PutAsync(Random.Shared.Next(rows), "x")).EnsureSuccess();
                    longest = double.Max(longest, Stopwatch.GetElapsedTime(sent).TotalSeconds);
                }
                while (!snapshot.IsCompleted);

                Stage.Require((await snapshot).IsTaken, await snapshot);
            }

            return Throughput.OfTime(longest);
        });
    }

    /// <summary>Sets and fires alarms, among rows whose alarms are far off.</summary>
    private static async Task<Side> AlarmsAsync(Stage stage, string name, int rows)
    {
        Group[] groups = await stage.GroupsAsync(static _ => new Reminders());
        IGroup<Reminders> reminders = groups[0].As<Reminders>();
        await Note.FillAsync(rows, (first, count) => reminders.SetAsync(first, count, 1, TimeSpan.FromDays(1)));

        // The set-up leaves work behind: the leader's index of all rows, and a snapshot that is almost due.
        await FireAsync();
        _ = await Task.WhenAll(groups.Select(group => group.SnapshotAsync(stage.Stop).AsTask()));
        return Stage.Work(name, Small, FireAsync);

        async Task FireAsync()
        {
            long before = (await reminders.SetAsync(0, Small, rows / Small, TimeSpan.Zero)).Reply;
            while ((await reminders.FiredAsync()).Value < before + Small)
            {
                await Task.Delay(10, stage.Stop);
            }
        }
    }
}
