using System;
using System.Collections.Generic;
using System.Collections.Immutable;
using System.CommandLine;
using System.Diagnostics;
using System.Globalization;
using System.IO;
using System.Linq;
using System.Net;
using System.Text.Json.Serialization;
using System.Threading;
using System.Threading.Tasks;

namespace CoreEngine.Load.Features;

/// <summary>One process of <see cref="PauseRows"/>. It replies to each line of its input with one line.</summary>
internal static partial class PauseReplica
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
        var entries = Enumerable.Range(0, int.Parse(words[3], CultureInfo.InvariantCulture))
            .Select(static number => KeyValuePair.Create($"item-{number}", (long)number));
        IStateMachine machine = words[2] == "immutable" ? new Immutable(entries) : new Mutable(entries);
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
        await ServeAsync(group);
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
        IGroup<TypedStateMachine<string, long>> typed = View(group);
        double longest = 0;
        while (!stop.IsCancellationRequested)
        {
            long start = Stopwatch.GetTimestamp();
            string key = $"item-{Random.Shared.Next(1000)}";
            CommandResult<long> result = await typed.ProposeAsync(key, CancellationToken.None);
            if (result.Status == CommandStatus.Unknown)
            {
                // A long pause at the leader causes an election. The retry counts as part of the write.
                result = await typed.ProposeAsync(key, CancellationToken.None);
            }

            if (result.Status != CommandStatus.Applied)
            {
                throw new IOException($"{result.Status}: {result.Error}");
            }

            longest = double.Max(longest, Stopwatch.GetElapsedTime(start).TotalMilliseconds);
        }

        return longest;
    }

    private static IGroup<TypedStateMachine<string, long>> View(Group group) =>
        group.Runtime.Machine is Mutable ? group.As<Mutable>() : group.As<Immutable>();

    private sealed class Mutable : StateMachine<Dictionary<string, long>, string, long>
    {
        internal Mutable(IEnumerable<KeyValuePair<string, long>> entries)
            : base([], PauseJson.Default) => State = new(entries);

        protected override long Apply(string command, CommandContext context) => ++State[command];
    }

    private sealed class Immutable : StateMachine<ImmutableDictionary<string, long>, string, long>
    {
        internal Immutable(IEnumerable<KeyValuePair<string, long>> entries)
            : base([], PauseJson.Default) => State = ImmutableDictionary.CreateRange(entries);

        protected override long Apply(string command, CommandContext context) =>
            (State = State.SetItem(command, State[command] + 1))[command];
    }

    [JsonSerializable(typeof(Dictionary<string, long>))]
    [JsonSerializable(typeof(ImmutableDictionary<string, long>))]
    private sealed partial class PauseJson : JsonSerializerContext;
}
