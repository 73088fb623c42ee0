using System;
using System.Diagnostics;
using System.Globalization;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Model;
using CoreEngine.Recipes;
using CoreEngine.Tests.Support;
using Xunit;

namespace CoreEngine.Tests;

/// <summary>Goal: no label relies on a clock that is provably wrong. Method: three processes, the third under
/// libfaketime. For each line of input, one prints its labels and problems.</summary>
[Trait("Category", "Long")]
public sealed class WrongClockTests
{
    [InstalledFact("faketime")]
    public Task A_clock_at_half_speed_ends_lease_reads() => RunAsync("+0 x0.5", static (id, line) =>
        Has(line, "lease=Fresh(quorum)") && Has(line, "the clock of replica 3 runs")
        && Has(line, "stale=Fresh(quorum)") == (id == 3));

    [InstalledFact("faketime")]
    public Task A_clock_that_is_behind_ends_external_consistency() => RunAsync("-0.2", static (_, line) =>
        Has(line, "commit=Fresh(quorum)") && !Has(line, "TT") && Has(line, "the clock of replica 3 is at least"));

    [InstalledFact("faketime")]
    public Task A_clock_within_the_bounds_changes_nothing() => RunAsync("-0.015", static (_, line) =>
        Has(line, "commit=Fresh(TT) snapshot=Fresh(TT) problems=[]") && !Has(line, "lease=Fresh(quorum)")
        && Has(line, "skewed=True"));

    /// <param name="words">The replica's ID, its directory, and the three addresses.</param>
    internal static async Task<string> ServeAsync(string[] words)
    {
        uint id = uint.Parse(words[0], CultureInfo.InvariantCulture);
        Peer[] all = [.. words[2..].Select(static (address, at) => Peer.Parse((uint)at + 1, address))];
        Engine.Format(words[1], new ClusterId(7, 7), id, 1 << 20);
        await using Engine engine = await Engine.OpenAsync(new()
        {
            Replica = id,
            Directory = words[1],
            SegmentBytes = 1 << 20,
            Listen = System.Net.IPEndPoint.Parse(words[1 + id]),
            Peers = [.. all.Where(peer => peer.Replica != id)],
        });
        Group group = await engine.OpenGroupAsync("leased", new StatelessMachine(), new() { Lease = new() });
        await using ShardedStore store = await ShardedStore.OpenAsync(
            engine, "store", new() { ExternalConsistency = true, MaxClockError = TimeSpan.FromMilliseconds(20) });
        while (await Console.In.ReadLineAsync() is { } command)
        {
            ReadResult lease = await group.ReadAsync(Read.Lease);
            ReadResult stale = await group.ReadAsync(Read.Stale(TimeSpan.FromSeconds(5)));

            // The runtime's timers, which a commit waits for, do not fire under a false monotonic clock.
            var commit = command == "commit" ? await store.PutAsync("key", new byte[1]) : null;
            Console.WriteLine(
                $"lease={lease.Guarantee.Recency} stale={stale.Guarantee.Recency} commit={commit?.Guarantee.Recency} "
                + $"snapshot={store.OpenSnapshot().Guarantee.Recency} "
                + $"problems=[{string.Join("; ", group.Problems.Concat(store.Problems))}] "
                + $"skewed={engine.Peers.Any(static peer => peer.ClockSkew != TimeSpan.Zero)}");
        }

        return "";
    }

    private static bool Has(string line, string text) => line.Contains(text, StringComparison.Ordinal);

    private static async Task RunAsync(string clock, Func<int, string, bool> isRight)
    {
        using var scratch = new ScratchDirectory();
        string[] addresses = [.. FreePorts.Find(3).Select(static port => $"127.0.0.1:{port}")];
        string[] scope = Has(clock, "x") ? [] : ["--exclude-monotonic"];
        using ChildProcess first = Start(1);
        using ChildProcess second = Start(2);
        using ChildProcess third = Start(3, FakeTime.Command([.. scope, "-f", clock]));
        try
        {
            await ExpectAsync(1, first);
            await ExpectAsync(2, second);
            await ExpectAsync(3, third);
        }
        finally
        {
            third.Kill(entireProcessTree: true);
        }

        async Task ExpectAsync(int id, ChildProcess replica)
        {
            string line = "";
            for (var watch = Stopwatch.StartNew(); !isRight(id, line); await Task.Delay(100))
            {
                Assert.True(watch.Elapsed < Cluster.Patience, $"replica {id}: {line}");
                replica.WriteLine(scope is [] ? "read" : "commit");
                line = await replica.ReadLineAsync().WaitAsync(Cluster.Patience) ?? "ended";
            }
        }

        ChildProcess Start(int id, params string[] prefix) => ChildProcess.Spawn(
            [.. prefix, .. Program.Command, nameof(WrongClockTests), $"{id}", scratch.Sub($"{id}"), .. addresses],
            new() { Environment = { ["FAKETIME_FORCE_MONOTONIC_FIX"] = "0" } });
    }
}
