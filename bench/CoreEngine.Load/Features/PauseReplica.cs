using System;
using System.Collections.Generic;
using System.Collections.Immutable;
using System.CommandLine;
using System.Diagnostics;
using System.Globalization;
using System.IO;
using System.Linq;
using System.Net;
using System.Threading;
using System.Threading.Tasks;

namespace CoreEngine.Load.Features;

/// <summary>One process of <see cref="PauseRows"/>. It replies to each line of its input with one line.</summary>
internal static class PauseReplica
{
    internal const string Name = "pause-replica";
    internal const int Callers = 4;

    internal static Command Create()
    {
        var words = new Argument<string[]>("words") { Description = "ID, directory, state, entries and all addresses" };
        var command = new Command(Name) { words };
        command.Hidden = true;
        command.SetAction((parsed, _) => RunAsync(parsed.GetRequiredValue(words)));
        return command;
    }

    private static async Task RunAsync(string[] words)
    {
        uint replica = uint.Parse(words[0], CultureInfo.InvariantCulture);
        IStateMachine machine = words[2] == "immutable" ? new ImmutableCounts() : new MutableCounts();
        Peer[] all = [.. words[4..].Select(static (at, index) => new Peer((uint)index + 1, IPEndPoint.Parse(at)))];
        await using Engine engine = await Engine.OpenAsync(new EngineOptions
        {
            Replica = replica,
            Directory = words[1],
            Listen = IPEndPoint.Parse(words[3 + replica]),
            Peers = [.. all.Where(peer => peer.Replica != replica)],
        });

        // A comparison of states would serialize them in rounds that are meant to have no snapshot.
        Group group = await engine.OpenGroupAsync("pause", machine, new GroupOptions { DigestEvery = 0 });
        _ = await group.WaitForLeaderAsync();
        await FillAsync(group, int.Parse(words[3], CultureInfo.InvariantCulture));
        await ServeAsync(group);
    }

    /// <summary>Every replica proposes it, so that each has the entries when it returns.</summary>
    private static async Task FillAsync(Group group, int entries)
    {
        for (int attempt = 0; ; attempt++)
        {
            CommandResult<int> result = await (group.Runtime.Machine is MutableCounts
                ? group.As<MutableCounts>().FillAsync(entries)
                : group.As<ImmutableCounts>().FillAsync(entries));
            if (result.Status == CommandStatus.Applied)
            {
                return;
            }

            await (attempt < 20 ? Task.Delay(500) : throw new IOException($"{result.Status}: {result.Error}"));
        }
    }

    private static async Task ServeAsync(Group group)
    {
        // The console reads synchronously, and must not take a thread from the state machine's pool.
        static Task<string?> ReadAsync() => Task.Factory.StartNew(
            Console.ReadLine, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);

        while (await ReadAsync() == "begin")
        {
            using var stop = new CancellationTokenSource();
            Task<double>[] callers = [.. Enumerable.Range(0, Callers).Select(_ => CallAsync(group, stop.Token))];
            Console.WriteLine(group.Status.Role);
            while (await ReadAsync() == "snapshot")
            {
                SnapshotResult snapshot = await group.SnapshotAsync();
                Console.WriteLine(snapshot.IsTaken ? snapshot.Bytes : throw new IOException($"{snapshot.Refusal}"));
            }

            await stop.CancelAsync();
            Console.WriteLine((await Task.WhenAll(callers)).Max());
        }
    }

    /// <returns>The longest write, in milliseconds.</returns>
    private static async Task<double> CallAsync(Group group, CancellationToken stop)
    {
        double longest = 0;
        while (!stop.IsCancellationRequested)
        {
            long start = Stopwatch.GetTimestamp();
            string key = $"item-{Random.Shared.Next(1000)}";
            CommandResult<long> result = await IncrementAsync(group, key);
            if (result.Status == CommandStatus.Unknown)
            {
                // A long pause at the leader causes an election. The retry counts as part of the write.
                result = await IncrementAsync(group, key);
            }

            if (result.Status != CommandStatus.Applied)
            {
                throw new IOException($"{result.Status}: {result.Error}");
            }

            longest = double.Max(longest, Stopwatch.GetElapsedTime(start).TotalMilliseconds);
        }

        return longest;
    }

    private static ValueTask<CommandResult<long>> IncrementAsync(Group group, string key) =>
        group.Runtime.Machine is MutableCounts
            ? group.As<MutableCounts>().IncrementAsync(key)
            : group.As<ImmutableCounts>().IncrementAsync(key);

    internal static IEnumerable<KeyValuePair<string, long>> Entries(int count) =>
        Enumerable.Range(0, count).Select(static number => KeyValuePair.Create($"item-{number}", (long)number));
}

[Replicated(Deterministic = true)]
internal sealed partial class MutableCounts
{
    private Dictionary<string, long> _counts = [];

    [Command]
    public int Fill(int entries) => (_counts = _counts.Count > 0 ? _counts : new(PauseReplica.Entries(entries))).Count;

    [Command]
    public long Increment(string key) => ++_counts[key];
}

[Replicated(Deterministic = true)]
internal sealed partial class ImmutableCounts
{
    private ImmutableDictionary<string, long> _counts = [];

    [Command]
    public int Fill(int entries) =>
        (_counts = _counts.IsEmpty ? _counts.AddRange(PauseReplica.Entries(entries)) : _counts).Count;

    [Command]
    public long Increment(string key) => (_counts = _counts.SetItem(key, _counts[key] + 1))[key];
}
