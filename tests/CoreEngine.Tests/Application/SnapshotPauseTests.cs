using System;
using System.Buffers;
using System.Collections.Generic;
using System.Collections.Immutable;
using System.Linq;
using System.Text.Json;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Tests.Support;
using CoreEngine.Typed;
using Xunit;

namespace CoreEngine.Tests.Application;

/// <summary>Goal: serializing a state holds up only its own replica, and none if it is immutable. Method: block the
/// leader's serializer, and call each replica.</summary>
public sealed class SnapshotPauseTests
{
    private static readonly GroupOptions Uncompared = new() { DigestEvery = 0 };

    [Fact]
    public async Task Followers_serve_while_the_leader_captures_a_mutable_state()
    {
        await using InMemoryCluster cluster = await InMemoryCluster.StartAsync();
        using var gate = new Gate();
        IGroup<Mutable>[] groups = await OpenAsync(cluster, () => new Mutable(gate));
        Assert.True(groups[0].Group.Runtime.Snapshots.IsCaptureSlow);
        Task<SnapshotResult> snapshot = await gate.BlockSnapshotAsync(groups[0].Group);

        Assert.Equal(2, (await groups[1].ProposeAsync(2)).Reply);
        var (read, count) = await groups[2].QueryAsync(static machine => machine.State.Count);
        Assert.Equal((true, 2), (read.IsGranted, count));
        Assert.True(groups[0].Group.Frontiers.Applied < groups[1].Group.Frontiers.Applied);

        gate.Open();
        Assert.True((await snapshot).IsTaken);
    }

    [Fact]
    public async Task An_immutable_state_is_written_beside_later_commands_and_has_none_of_them()
    {
        await using InMemoryCluster cluster = await InMemoryCluster.StartAsync(replicas: 1);
        using var gate = new Gate();
        IGroup<Immutable> group = (await OpenAsync(cluster, () => new Immutable(gate)))[0];
        Task<SnapshotResult> snapshot = await gate.BlockSnapshotAsync(group.Group);

        Assert.Equal(2, (await group.ProposeAsync(2)).Reply);
        gate.Open();
        Assert.True((await snapshot).IsTaken);

        _ = await cluster.RestartAsync(1);
        group = (await cluster.OpenGroupAsync("g", () => new Immutable(gate), Uncompared))[1].As<Immutable>();
        var (_, state) = await group.QueryAsync(static machine => string.Join(' ', machine.State));
        Assert.Equal(("1 2", 1), (state, group.Group.Runtime.Snapshots.Restored));
    }

    [Fact]
    public async Task A_capture_that_was_slow_makes_replicas_take_turns()
    {
        await using var replica = new ScriptedReplica();
        await replica.StartAsync(new() { Hook = static name => Thread.Sleep(name == "Capture" ? 60 : 0) });
        await replica.CommitAsync(1);
        Assert.False(replica.Group.Runtime.Snapshots.IsCaptureSlow);
        Assert.True((await replica.SnapshotAsync()).IsTaken);
        Assert.True(replica.Group.Runtime.Snapshots.IsCaptureSlow);
    }

    [Fact]
    public void Types_that_cannot_change_are_immutable()
    {
        Assert.True(Immutability.IsProven(ImmutableDictionary<string, long>.Empty));
        Assert.True(Immutability.IsProven<IReadOnlyList<Guid?>>(ImmutableList<Guid?>.Empty));
        Assert.True(Immutability.IsProven(new Open(1)));
        Assert.True(Immutability.IsProven(new Holder<ImmutableArray<(DayOfWeek, Node)>>([])));
        Assert.True(Immutability.IsProven((1, "a", DateTime.UnixEpoch)));
    }

    [Fact]
    public void One_part_that_could_change_makes_a_type_mutable()
    {
        object?[] values =
        [
            null, new int[1], new List<int>(), (1, 2), ImmutableList.CreateBuilder<int>(), new Settable(), new Heir(),
            new Captured(1), new Holder<int[]>([]), new Holder<Open>(new(1)), new Holder<object>(1),
            new Holder<IReadOnlyList<int>>([]), new Holder<ReadOnlyMemory<byte>>(default), new Holder<Action?>(null),
            new Holder<(int, Settable)>(default), new Holder<JsonElement>(default), new Endless<int>(null),
            ImmutableDictionary<string, List<int>>.Empty, ImmutableHashSet<Open>.Empty, new Holder<nint>(0),
        ];
        Assert.All(values, static value => Assert.False(Immutability.IsProven(value)));
        Assert.False(Immutability.IsProven<Open>(new OpenWithSetter()));
    }

    /// <summary>Applies one command. The leader is first.</summary>
    private static async Task<IGroup<T>[]> OpenAsync<T>(InMemoryCluster cluster, Func<T> create)
        where T : TypedStateMachine<int, int>, IStateMachine
    {
        IReadOnlyDictionary<uint, Group> groups = await cluster.OpenGroupAsync("g", create, Uncompared);
        Assert.Equal(1, (await groups[1].As<T>().ProposeAsync(1)).Reply);
        foreach (Group group in groups.Values)
        {
            var (read, _) = await group.As<T>().QueryAsync(static _ => 0);
            Assert.True(read.IsGranted);
        }

        return [.. groups.Values.OrderBy(static group => group.Status.Role != "Leader").Select(TypedGroup.As<T>)];
    }

    private record Open(int Value);

    private sealed record OpenWithSetter() : Open(0)
    {
        public int More { get; set; }
    }

    private sealed record Holder<T>(T Value);

    private sealed record Node(string Name, ImmutableList<Node> Children);

    private sealed record Endless<T>(Endless<Holder<T>>? Next);

    private sealed class Settable
    {
        public int Value { get; private set; }
    }

    private abstract class Parent
    {
        public int Value { get; set; }
    }

    private sealed class Heir : Parent;

    private sealed class Captured(int value)
    {
        public int Next() => value++;
    }

    private sealed class Gate : IDisposable
    {
        private readonly TaskCompletionSource _reached = new(TaskCreationOptions.RunContinuationsAsynchronously);
        private readonly TaskCompletionSource _opened = new();
        private int _isArmed;

        public void Dispose() => Open();

        internal void Open() => _opened.TrySetResult();

        internal async Task<Task<SnapshotResult>> BlockSnapshotAsync(Group group)
        {
            Volatile.Write(ref _isArmed, 1);
            Task<SnapshotResult> snapshot = group.SnapshotAsync().AsTask();
            await _reached.Task.Within(Cluster.Patience);
            return snapshot;
        }

        internal void Pass()
        {
            if (Interlocked.Exchange(ref _isArmed, 0) == 1)
            {
                _reached.SetResult();
                _opened.Task.Wait();
            }
        }
    }

    private sealed class Format<T>(Gate? gate = null) : ISerializer<T>
    {
        public void Serialize(T value, IBufferWriter<byte> writer)
        {
            gate?.Pass();
            writer.Write(JsonSerializer.SerializeToUtf8Bytes(value));
        }

        public T Deserialize(ReadOnlySpan<byte> bytes) => JsonSerializer.Deserialize<T>(bytes)!;
    }

    private sealed class Mutable(Gate gate)
        : StateMachine<List<int>, int, int>([], new Format<List<int>>(gate), new Format<int>(), new Format<int>())
    {
        protected override int Apply(int command, CommandContext context)
        {
            State.Add(command);
            return State.Count;
        }
    }

    private sealed class Immutable(Gate gate) : StateMachine<ImmutableList<int>, int, int>(
        [], new Format<ImmutableList<int>>(gate), new Format<int>(), new Format<int>())
    {
        protected override int Apply(int command, CommandContext context) => (State = State.Add(command)).Count;
    }
}
