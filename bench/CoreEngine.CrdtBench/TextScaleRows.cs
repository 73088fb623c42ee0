using System;
using System.Diagnostics;
using System.IO;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Bench;
using CoreEngine.Load;

namespace CoreEngine.CrdtBench;

/// <summary>The cost of an edit at ten times the length or history, and the rate of durable edits.</summary>
internal static class TextScaleRows
{
    private const int Rounds = 9;
    private const int EditsPerRound = 10_000;
    private const int LinesMax = 50_000;

    internal static async Task RunAsync(Report report, string directory)
    {
        report.Heading("Cost of a text edit by length", "1,000,000", "100,000");
        foreach ((string name, int burst) in new[] { ("20 keys at each random position", 20), ("1 key at each", 1) })
        {
            (double large, double small) = await NsPerEditAsync(burst);
            report.Ratio(name, large, small, "ns", large / small, atMost: 2);
        }

        report.Heading("Cost of a line by the number of lines", "50,000", "5,000");
        await CompareAsync(report, "undo a replacement in each", UndoReplacements);
        await CompareAsync(report, "merge two editors' prepends", lines => MergeLines(lines, prepends: true));
        await CompareAsync(report, "merge two editors' appends", lines => MergeLines(lines, prepends: false));

        await DurableRowsAsync(report, Subdirectory("durable"));
        await using Replicas replicas = await Replicas.OpenAsync(Subdirectory("history"), 3);
        await replicas.StopLastAsync();
        report.Heading("A keystroke to another editor, by history", "20,000", "2,000");
        await HistoryRowsAsync(report, "Between clients", BetweenClients());
        await HistoryRowsAsync(report, "Via a replica, one down", BetweenClients(replicas.Document));
        await HistoryRowsAsync(report, "At a replica, one down", await AtAReplicaAsync(replicas.Document));

        string Subdirectory(string name) => Directory.CreateDirectory(Path.Combine(directory, name)).FullName;
    }

    private static async Task DurableRowsAsync(Report report, string directory)
    {
        await using Replicas replicas = await Replicas.OpenAsync(directory, 3);
        report.Heading("Durable text edits, one editor, three replicas", "copies: 1", "default");
        foreach (int keys in new[] { 1, 100 })
        {
            double local = await RateAsync(replicas, keys, 1);
            report.Figures($"{keys} per awaited flush", local, await RateAsync(replicas, keys, null), "edits/s");
        }
    }

    /// <param name="type">Types some keys, flushing each, and passes them to the other editor.</param>
    private static async Task HistoryRowsAsync(Report report, string name, Func<int, Task> type)
    {
        (double smallBytes, double smallTime) = await MeasureAsync(2_000);
        (double largeBytes, double largeTime) = await MeasureAsync(18_000);
        report.Ratio($"{name}: memory", largeBytes, smallBytes, "bytes", largeBytes / smallBytes, atMost: 2);
        report.Ratio($"{name}: time", largeTime, smallTime, "us", largeTime / smallTime, atMost: 2);

        async Task<(double Bytes, double Microseconds)> MeasureAsync(int history)
        {
            const int Keys = 20;
            await type(history - (Rounds * Keys));
            (double[] bytes, double[] times) = (new double[Rounds], new double[Rounds]);
            for (int round = 0; round < Rounds; round++)
            {
                (long before, long start) = (GC.GetTotalAllocatedBytes(precise: true), Stopwatch.GetTimestamp());
                for (int key = 0; key < Keys; key++)
                {
                    await type(1);
                }

                times[round] = Stopwatch.GetElapsedTime(start).TotalMicroseconds / Keys;
                bytes[round] = (double)(GC.GetTotalAllocatedBytes(precise: true) - before) / Keys;
            }

            return (new Series(bytes).Median, new Series(times).Median);
        }
    }

    /// <param name="replica">Relays the changes; null if the clients exchange them directly.</param>
    private static Func<int, Task> BetweenClients(Document? replica = null)
    {
        (LocalDocument from, LocalDocument to) = (new("bench"), new("bench"));
        (LocalTextEditor writer, LocalTextEditor reader) = (from.Edit(from.Text("note")), to.Edit(to.Text("note")));
        return async keys =>
        {
            for (int i = 0; i < keys; i++)
            {
                writer.Text.Insert(writer.Text.Length, "x");
                _ = writer.Flush();
            }

            if (replica is not null)
            {
                _ = await replica.ImportAsync(from.ExportPending());
                _ = from.Import((await replica.ExportAsync(from.Version())).Value);
            }

            byte[] version = to.Version();
            _ = to.Import(replica is null ? from.Export(version) : (await replica.ExportAsync(version)).Value);
            _ = reader.Pull();
            Check(writer.Text, reader.Text);
        };
    }

    private static async Task<Func<int, Task>> AtAReplicaAsync(Document replica)
    {
        TextEditor writer = (await replica.Text("history").OpenAsync()).Value!;
        TextEditor reader = (await replica.Text("history").OpenAsync()).Value!;
        return async keys =>
        {
            var flushes = new Task[keys];
            for (int i = 0; i < keys; i++)
            {
                writer.Text.Insert(writer.Text.Length, "x");
                flushes[i] = writer.FlushAsync().AsTask();
            }

            await Task.WhenAll(flushes);
            _ = await reader.PullAsync();
            Check(writer.Text, reader.Text);
        };
    }

    private static void Check(SharedText written, SharedText read)
    {
        if (written.Length != read.Length)
        {
            throw new InvalidOperationException($"Only {read.Length} of {written.Length} keystrokes arrived.");
        }
    }

    /// <summary>The median cost at each length. Rounds alternate between the texts, so that noise affects both.
    /// </summary>
    private static async Task<(double Large, double Small)> NsPerEditAsync(int burst)
    {
        var random = new Random(1);
        (SharedText large, SharedText small) = (Type(1_000_000), Type(100_000));
        var runner = new Runner<double>(Rounds) { IsOrderFixed = true };
        runner.Add("large", () => Task.FromResult(Time(large)));
        runner.Add("small", () => Task.FromResult(Time(small)));
        await runner.RunAsync(CancellationToken.None);
        return (new Series(runner["large"]).Median, new Series(runner["small"]).Median);

        SharedText Type(int length)
        {
            var text = new SharedText(1);
            while (text.Length < length)
            {
                Press(text, random, burst, types: true);
            }

            return text;
        }

        // Typing and backspacing alternate, which keeps the length.
        double Time(SharedText text)
        {
            long start = Stopwatch.GetTimestamp();
            for (int i = 0; i < EditsPerRound / burst; i++)
            {
                Press(text, random, burst, types: i % 2 == 0);
            }

            return Stopwatch.GetElapsedTime(start).TotalNanoseconds / EditsPerRound;
        }
    }

    /// <param name="prepare">Returns the work to time, for a number of lines.</param>
    private static async Task CompareAsync(Report report, string name, Func<int, Action> prepare)
    {
        var runner = new Runner<double>(Rounds) { IsOrderFixed = true };
        runner.Add("large", () => Task.FromResult(Time(LinesMax)));
        runner.Add("small", () => Task.FromResult(Time(LinesMax / 10)));
        await runner.RunAsync(CancellationToken.None);
        (double large, double small) = (new Series(runner["large"]).Median, new Series(runner["small"]).Median);
        report.Ratio(name, large, small, "ns", large / small, atMost: 2);

        // Ten small texts against one large one, so that collections and preemption affect both alike.
        double Time(int lines)
        {
            Action[] work = [.. Enumerable.Repeat(lines, LinesMax / lines).Select(prepare)];
            GC.Collect();
            long start = Stopwatch.GetTimestamp();
            Array.ForEach(work, static action => action());
            return Stopwatch.GetElapsedTime(start).TotalNanoseconds / LinesMax;
        }
    }

    private static Action UndoReplacements(int lines)
    {
        var text = new SharedText(1);
        text.Insert(0, string.Concat(Enumerable.Repeat("value,\n", lines)));
        var undo = new TextUndo(text);
        for (int i = 0; i < lines; i++)
        {
            text.Replace((i * 7) + 5, 1, ";");
        }

        return () => undo.Undo();
    }

    private static Action MergeLines(int lines, bool prepends)
    {
        (SharedText a, SharedText b) = (new(1), new(2));
        for (int i = 0; i < 2 * lines; i++)
        {
            // The corrected slip ends the run, which appending would otherwise extend.
            SharedText text = i % 2 == 0 ? a : b;
            int offset = prepends ? 0 : text.Length;
            text.Insert(offset, "linx\n");
            text.Replace(offset + 3, 1, "e");
        }

        (byte[] fromA, byte[] fromB) = (a.TakeUpdate(), b.TakeUpdate());
        return () => _ = (a.Apply(fromB), b.Apply(fromA));
    }

    private static void Press(SharedText text, Random random, int keys, bool types)
    {
        int offset = types ? random.Next(text.Length + 1) : random.Next(keys, text.Length);
        for (int i = 0; i < keys; i++)
        {
            text.Replace(types ? offset++ : --offset, types ? 0 : 1, types ? "x" : "");
        }
    }

    private static async Task<double> RateAsync(Replicas replicas, int keys, int? copies)
    {
        TextEditor editor = (await replicas.Document.Text($"{keys} {copies}").OpenAsync()).Value!;
        var random = new Random(1);
        Cost cost = await Cost.OfAsync(
            1,
            _ =>
            {
                Press(editor.Text, random, keys, types: true);
                return editor.FlushAsync(copies);
            },
            Replicas.IsDone);
        await replicas.SettleAsync();
        return cost.PerSecond * keys;
    }
}
