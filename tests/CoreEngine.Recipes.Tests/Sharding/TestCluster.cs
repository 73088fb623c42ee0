using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Recipes.Sharding;
using CoreEngine.Recipes.Storage;
using CoreEngine.Simulation.Engines;
using Xunit;

namespace CoreEngine.Recipes.Tests.Sharding;

/// <summary>A store on real engines in a simulation of its own. It injects faults into the store's calls, and checks
/// after every change of ownership that no key has two owners.</summary>
internal sealed class TestCluster
{
    private static readonly TimeSpan Limit = TimeSpan.FromHours(2);

    private readonly VirtualEnvironment _environment;
    private readonly Dictionary<uint, TestProcess> _replicas = [];

    /// <summary>Each replica's last start or stop, for which the next one waits.</summary>
    private readonly Dictionary<uint, Task> _changes = [];
    private readonly Dictionary<uint, RangeTable<uint>> _checked = [];
    private readonly TaskCompletionSource _failure = new();
    private readonly List<TestCall> _held = [];
    private InMemoryCluster _engines = null!;
    private uint _clients = 100;

    internal TestCluster(int seed, ShardedStoreOptions? options = null, StoreLimits? limits = null, int replicas = 5)
    {
        _environment = new VirtualEnvironment((ulong)seed);
        Random = new Random(seed);
        Replicas = [.. Enumerable.Range(1, replicas).Select(static id => (uint)id)];
        options ??= new() { SliceBytes = 1024 };
        Settings = new StoreSettings("test", options with { MapGroup = 10 }, Replicas)
        {
            ChunkBytes = 512,
            Limits = limits,
        };
        MapGroup = new TestGroup(this, new Placement(10, [.. Settings.MapReplicas]), static () => new MapMachine(10));
        Groups[10] = MapGroup;
        Array.ForEach([.. Replicas], id => _replicas[id] = new TestProcess(this, id));
    }

    /// <summary>The <see cref="IsReplicated"/> of scenarios that take too long on engines for every run.</summary>
    internal static bool ReplicatesAll => Environment.GetEnvironmentVariable("COREENGINE_TEST_REPLICATED") == "1";

    /// <summary>False replaces the engines with <see cref="UnreplicatedPort"/>s.</summary>
    internal bool IsReplicated { get; init; } = true;

    /// <summary>In order of replica ID, or empty.</summary>
    internal string[] Zones { get; init; } = [];

    /// <summary>The snapshots that groups start from, by ID.</summary>
    internal Dictionary<uint, byte[]> Backup { get; init; } = [];

    /// <summary>The virtual time at which the engines start.</summary>
    internal TimeSpan Start { get; init; }

    internal TimeProvider Time => _environment.Time;

    internal TimeSpan Now => _environment.Elapsed;

    internal Random Random { get; }

    internal StoreSettings Settings { get; }

    internal IReadOnlyList<uint> Replicas { get; }

    internal SortedDictionary<uint, TestGroup> Groups { get; } = [];

    internal TestGroup MapGroup { get; }

    internal MapState Map => ((MapMachine)MapGroup.Machine).State;

    internal IEnumerable<TestGroup> DataGroups => Groups.Values.Where(group => group != MapGroup);

    /// <summary>The share of calls that get a random fault, and ten times the share that meet a leader change.
    /// </summary>
    internal double FaultRate { get; set; }

    /// <summary>When a call whose request or reply was lost ends as Unknown.</summary>
    internal TimeSpan CallTimeout { get; set; } = TimeSpan.FromMilliseconds(200);

    /// <summary>Sees each call as it is sent. It may kill the sender, whose request is then still in flight.</summary>
    internal Func<TestCall, CallFault>? Intercept { get; set; }

    /// <summary>Sees each request that a group has served, before the reply travels.</summary>
    internal Action<TestCall, GroupReply>? Served { get; set; }

    /// <summary>Changes each storage request before a group serves it, as a release that ignores a field does.
    /// </summary>
    internal Func<StoreRequest, StoreRequest>? Rewrite { get; set; }

    internal TestProcess this[uint replica] => _replicas[replica];

    /// <summary>A cluster for a scenario that takes too long on engines. See <see cref="ReplicatesAll"/>.</summary>
    internal static TestCluster Costly(int seed, ShardedStoreOptions? options = null) =>
        new(seed, options) { IsReplicated = ReplicatesAll };

    /// <summary>Creates the store, runs the test and stops the engines. Call it once.</summary>
    /// <remarks>When the test begins, each group's first replica leads it.</remarks>
    internal void Run(Func<Task> test) => _environment.RunAsync(() => RunAsync(test), Limit).GetAwaiter().GetResult();

    /// <summary>Unlike <see cref="Task.Delay(int)"/>, it takes fractions of a millisecond and always yields.</summary>
    internal async Task DelayAsync(double milliseconds)
    {
        var done = new TaskCompletionSource();
        await using ITimer timer = Time.CreateTimer(
            _ => done.SetResult(), null, TimeSpan.FromMilliseconds(milliseconds), Timeout.InfiniteTimeSpan);
        await done.Task;
    }

    internal async Task UntilAsync(Func<bool> condition)
    {
        for (int tries = 0; !condition(); tries++)
        {
            Assert.True(tries < 12_000, "The condition did not hold within two minutes of virtual time.");
            await DelayAsync(10);
        }
    }

    /// <summary>Fails the test as soon as a background task fails.</summary>
    internal void Watch(Task task) => _ = task.ContinueWith(
        failed => _failure.TrySetException(failed.Exception!.InnerExceptions),
        CancellationToken.None,
        TaskContinuationOptions.OnlyOnFaulted | TaskContinuationOptions.ExecuteSynchronously,
        TaskScheduler.Default);

    /// <summary>Starts a process that hosts nothing, and refreshes its routes only when it must.</summary>
    internal TestProcess NewClient() => new(this, ++_clients);

    /// <summary>The group that owns a key now, or null while the key is in transit.</summary>
    internal TestGroup? OwnerOf(StoreKey key) => DataGroups.SingleOrDefault(group => group.Data.Owns(key));

    /// <summary>A replica's engine stops too, without a leadership transfer.</summary>
    internal void Kill(TestProcess process)
    {
        bool isReplica = process.IsAlive && _replicas.ContainsKey(process.Replica);
        process.Clock.IsAlive = false;
        if (isReplica && IsReplicated)
        {
            Change(process.Replica, () => _engines[process.Replica].DisposeAsync().AsTask());
        }
        else if (isReplica)
        {
            Watch(UnreplicatedPort.ElectAsync(this));
        }
    }

    /// <summary>Starts a replica on its stored groups, with nothing cached.</summary>
    internal void Restart(uint replica)
    {
        Kill(this[replica]);
        TestProcess process = _replicas[replica] = new TestProcess(this, replica);
        if (!IsReplicated)
        {
            process.StartUnreplicated();
            return;
        }

        Change(replica, async () =>
        {
            UseClockOf(replica);
            await process.StartAsync(await _engines.RestartAsync(replica));
        });
    }

    /// <summary>Restarts all replicas at once, and waits until the data groups serve calls again.</summary>
    internal async Task RestartAllAsync()
    {
        Array.ForEach([.. Replicas], Restart);
        await Task.WhenAll(_changes.Values);
        await Task.WhenAll(DataGroups.Select(static group => group.CatchUpAsync()));
    }

    /// <summary>Completes when the groups have served the held requests, in the order in which they were sent.
    /// </summary>
    internal async Task DeliverHeldAsync()
    {
        TestCall[] calls = [.. _held];
        _held.Clear();
        foreach (TestCall call in calls)
        {
            _ = await DeliverAsync(call);
        }
    }

    /// <summary>The view of a group, which no replica need have opened yet.</summary>
    internal TestGroup Create(Placement placement)
    {
        if (!Groups.TryGetValue(placement.Group, out TestGroup? group))
        {
            group = new TestGroup(this, placement, () => new DataMachine(placement, Settings.Limits));
            Groups[placement.Group] = group;
        }

        Assert.Equal(group.Placement.Replicas, placement.Replicas);
        return group;
    }

    internal Task<GroupReply> SendAsync(TestCall call)
    {
        var done = new TaskCompletionSource<GroupReply>();
        if (!call.From.IsAlive)
        {
            return done.Task;
        }

        CallFault fault = Intercept?.Invoke(call) ?? CallFault.None;
        if (fault == CallFault.None && Random.NextDouble() < FaultRate)
        {
            fault = (CallFault)Random.Next((int)CallFault.DropRequest, (int)CallFault.Hold);
        }

        Watch(fault is CallFault.None or CallFault.Duplicate
            ? ExchangeAsync(call.From.ReplyDelay(call.To))
            : ReplyAsync(CallTimeout.TotalMilliseconds, default));
        if (fault is CallFault.DropReply or CallFault.Duplicate or CallFault.Delay)
        {
            Watch(DeliverAfterAsync(fault == CallFault.DropReply ? Latency() : Random.Next(2000), call));
        }

        _held.AddRange(fault == CallFault.Hold ? [call] : []);
        return done.Task;

        async Task ExchangeAsync(TimeSpan extra)
        {
            GroupReply reply = await DeliverAfterAsync(Latency(), call);
            await ReplyAsync(Latency() + extra.TotalMilliseconds, reply);
        }

        async Task ReplyAsync(double delayMs, GroupReply reply)
        {
            await DelayAsync(delayMs);
            _ = call.From.IsAlive && done.TrySetResult(reply);
        }
    }

    private async Task RunAsync(Func<Task> test)
    {
        // Without a synchronization context, an await takes no virtual time.
        await YieldAsync();
        await DelayAsync(Start.TotalMilliseconds);
        await using InMemoryCluster? engines =
            IsReplicated ? await InMemoryCluster.StartAsync(Replicas.Count, Configure) : null;
        _engines = engines!;
        try
        {
            await await Task.WhenAny(StartAndTestAsync(), _failure.Task);
        }
        finally
        {
            _replicas.Values.ToList().ForEach(Kill);
            await Task.WhenAll(_changes.Values);
        }

        async Task StartAndTestAsync()
        {
            await (IsReplicated ? StartAsync() : StartUnreplicatedAsync());
            await test();
        }
    }

    private async Task StartAsync()
    {
        Array.ForEach([.. Replicas], id => Change(id, () => this[id].StartAsync(_engines[id])));
        await UntilAsync(() => Map.IsCreated);
        await Task.WhenAll(Groups.Values.Select(static group => group.ElectAsync(group.Placement.Replicas[0])));
        await Task.WhenAll(Groups.Values.Select(static group => group.CatchUpAsync()));
    }

    private Task StartUnreplicatedAsync()
    {
        Array.ForEach([.. Replicas], id => this[id].StartUnreplicated());
        this[Settings.MapReplicas[0]].ClaimsMap = true;
        return UntilAsync(() => Map.IsCreated);
    }

    private EngineOptions Configure(EngineOptions options)
    {
        UseClockOf(options.Replica);
        return options with { Zone = Zones.ElementAtOrDefault((int)options.Replica - 1) };
    }

    /// <summary>Gives the engine that the caller opens next the clock error of a group that it leads.</summary>
    private void UseClockOf(uint replica) => VirtualThread.ClockError.Value = () =>
        Groups.Values.FirstOrDefault(it => it.ClockOffset != default && it.Leader == replica)?.ClockOffset ?? default;

    private void Change(uint replica, Func<Task> change)
    {
        _changes[replica] = FollowAsync(_changes.GetValueOrDefault(replica, Task.CompletedTask));
        Watch(_changes[replica]);

        async Task FollowAsync(Task previous)
        {
            await previous;
            await change();
        }
    }

    /// <summary>In milliseconds.</summary>
    private double Latency() => Random.Next(100, 1000) / 1000.0;

    private async Task<GroupReply> DeliverAfterAsync(double delayMs, TestCall call)
    {
        await DelayAsync(delayMs);
        return await DeliverAsync(call);
    }

    private async Task<GroupReply> DeliverAsync(TestCall call)
    {
        if (_replicas.GetValueOrDefault(call.To) is not { IsAlive: true, Port: { } port } host)
        {
            return new GroupReply(GroupOutcome.Refused);
        }

        return call.Call.Kind switch
        {
            CallKind.Clock => new GroupReply(GroupOutcome.Applied) { Stamp = HybridTime.Of(host.Time.GetUtcNow()) },
            CallKind.ReadCopy => await CopyRead.ServeAsync(host, call.Call, default),
            CallKind.Propose or CallKind.Query
                when Groups.TryGetValue(call.Call.Group, out TestGroup? group) && group.IsOn(call.To) =>
                await ServeAsync(port, group, call),
            _ => await port.CallAsync(call.To, call.Call, default),
        };
    }

    private async Task<GroupReply> ServeAsync(IReplicaPort port, TestGroup group, TestCall call)
    {
        RefusalCode refusal = group.IsDown ? RefusalCode.NoLeader
            : call.Call.Kind == CallKind.Propose ? group.Refuses
            : RefusalCode.None;
        if (refusal != RefusalCode.None)
        {
            return CallCodec.DecodeReply(
                CallCodec.Encode(new GroupReply(GroupOutcome.Refused) { Refusal = new Refusal(refusal) }));
        }

        if (Random.NextDouble() < FaultRate / 10)
        {
            group.ChangeLeader();
        }

        GroupCall served = Rewrite is not null && group != MapGroup && call.Storage is { } request
            ? call.Call with { Request = DataCommands.Storage(Rewrite(request).Encode(request.Clock).Span) }
            : call.Call;
        GroupReply reply = await port.CallAsync(call.To, served, default);
        CheckOwners(group);
        if (reply.Coordinate.Group == 0)
        {
            return reply;
        }

        Assert.InRange(reply.Payload.Length, 0, served.Kind == CallKind.Propose ? served.MaxReplyBytes : int.MaxValue);
        Served?.Invoke(call, reply);
        ulong term = group.Term ?? reply.Coordinate.LeaderEpoch;
        return reply with { Coordinate = reply.Coordinate with { LeaderEpoch = term } };
    }

    private void CheckOwners(TestGroup group)
    {
        if (group.Machine is not DataMachine { State.Owned: var owned }
            || owned == _checked.GetValueOrDefault(group.Placement.Group))
        {
            return;
        }

        _checked[group.Placement.Group] = owned;
        _ = DataGroups.Aggregate(RangeTable<uint>.Empty, static (all, next) => all.Combine(
            next.Data.State.Owned,
            static (first, second) => first == 0 || second == 0
                ? first | second
                : throw new InvalidOperationException($"A key has two owners: groups {first} and {second}.")));
    }
}
