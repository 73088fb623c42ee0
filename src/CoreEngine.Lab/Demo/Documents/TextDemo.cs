using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;

namespace CoreEngine.Cli.Demo.Documents;

/// <summary>Three processes type into one text while one is partitioned, and converge afterwards.</summary>
internal sealed class TextDemo(DemoDirectory directory, TextWriter output) : IDisposable
{
    private const string Key = "note";
    private const string Draft = "Pack (draft): tent.";
    private const string Removed = " (draft)";

    private static readonly string[] Phrases = [", stove", ", map", ", coffee ☕"];
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(60);

    private readonly List<DocumentCaller> _callers = [];
    private ServerCluster? _cluster;

    /// <returns>The checks that failed.</returns>
    internal async Task<IReadOnlyList<string>> RunAsync(CancellationToken stop)
    {
        ServerCluster cluster = _cluster = DemoCluster.Format(directory.Path, partitioned: 1);
        await cluster.StartAsync();
        foreach (ServerProcess replica in cluster.Replicas)
        {
            _callers.Add(await DocumentCaller.ConnectAsync(replica, stop));
        }

        await UntilAsync(
            "the document did not open", () => AllAsync(static view => view is { Actor: > 0, Links: 2 }), stop);
        await SpliceAsync(0, 0, 0, Draft);
        await UntilAsync("the draft did not replicate", AreEqualAsync, stop);
        _ = await ShowAsync("Three processes share one text");

        cluster.Partition();
        await UntilAsync("no partition was detected", async () => (await _callers[^1].LookAsync())?.Links == 0, stop);
        await TypeAsync(stop);
        string[] apart = await ShowAsync("Replica 3 is partitioned. Each typed at the same place; 3 also deleted");

        cluster.Heal();
        await UntilAsync("the replicas did not converge", AreEqualAsync, stop);
        return Report(apart, await ShowAsync("The partition has healed"));
    }

    public void Dispose()
    {
        _callers.ForEach(static caller => caller.Dispose());
        _cluster?.Dispose();
    }

    /// <summary>Types one character per command. Offsets would shift under two connected typists, so they take turns.
    /// </summary>
    private async Task TypeAsync(CancellationToken stop)
    {
        for (int replica = 0; replica < Phrases.Length; replica++)
        {
            for (int i = 0; i < Phrases[replica].Length; i++)
            {
                await SpliceAsync(replica, Draft.Length - 1 + i, 0, Phrases[replica][i..(i + 1)]);
            }

            await UntilAsync(
                "replicas 1 and 2 differed", async () => await ReadAsync() is var all && all[0] == all[1], stop);
        }

        await SpliceAsync(Phrases.Length - 1, Draft.IndexOf(Removed, StringComparison.Ordinal), Removed.Length, "");
    }

    private List<string> Report(string[] apart, string[] merged)
    {
        int typed = Phrases.Sum(static phrase => phrase.Length);
        (string Name, bool Holds)[] checks =
        [
            ("the two sides differed during the partition", apart[0] != apart[^1]),
            ("replica 3 reported each of its edits as LOCALONLY", _callers[^1].LocalOnly == Phrases[^1].Length + 1),
            ("all replicas have the same text", merged.Distinct().Count() == 1),
            ("no phrase is lost or interleaved", Phrases.All(one => merged[0].Contains(one, StringComparison.Ordinal))),
            ("the deletion took effect", merged[0].Length == Draft.Length - Removed.Length + typed),
        ];
        Array.ForEach(checks, check => output.WriteLine($"{(check.Holds ? "PASS" : "FAIL")}  {check.Name}"));
        return [.. checks.Where(static check => !check.Holds).Select(static check => check.Name)];
    }

    private Task SpliceAsync(int replica, int offset, int count, string text) =>
        _callers[replica].StoreAsync("C.SPLICE", Key, $"{offset}", $"{count}", text);

    private Task<string[]> ReadAsync() =>
        Task.WhenAll(_callers.Select(static caller => caller.TextAsync("C.TEXT", Key)));

    private Task<DocumentView?[]> LookAsync() => Task.WhenAll(_callers.Select(static caller => caller.LookAsync()));

    private async Task<bool> AllAsync(Func<DocumentView?, bool> holds) => (await LookAsync()).All(holds);

    private async Task<bool> AreEqualAsync() =>
        (await LookAsync()).Select(static view => view?.Digest).Distinct().Count() == 1;

    private async Task<string[]> ShowAsync(string title)
    {
        string[] texts = await ReadAsync();
        await output.WriteLineAsync(
            $"{title}:\n{string.Concat(texts.Select(static (text, index) => $"  replica {index + 1}  {text}\n"))}");
        return texts;
    }

    private static async Task UntilAsync(string otherwise, Func<Task<bool>> condition, CancellationToken stop)
    {
        long deadline = Environment.TickCount64 + (long)Timeout.TotalMilliseconds;
        using var pace = new PeriodicTimer(TimeSpan.FromMilliseconds(50));
        while (!await condition())
        {
            _ = Environment.TickCount64 < deadline
                ? await pace.WaitForNextTickAsync(stop)
                : throw new ClusterException($"{otherwise} within {Timeout.TotalSeconds:0} s");
        }
    }
}
