using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Recipes.Sharding;
using CoreEngine.Recipes.Storage;
using Xunit;

namespace CoreEngine.Recipes.Tests.Sharding;

internal enum CallFault
{
    None,

    /// <summary>The caller gets Unknown, and the request is never delivered.</summary>
    DropRequest,

    /// <summary>The request is delivered, and the caller gets Unknown.</summary>
    DropReply,

    /// <summary>The request is delivered, and again up to two seconds later.</summary>
    Duplicate,

    /// <summary>The caller gets Unknown, and the request is delivered up to two seconds later.</summary>
    Delay,

    /// <summary>The caller gets Unknown, and the request waits for <see cref="FakeCluster.DeliverHeld"/>.</summary>
    Hold,
}

internal sealed record FakeCall(FakeProcess From, uint To, GroupCall Call)
{
    /// <summary>The request's operation, if it goes to a data group.</summary>
    internal DataOperation Operation => Call.Request.Length > 1 ? (DataOperation)Call.Request.Span[1] : 0;

    /// <summary>The storage command or query, if it goes to a data group and is one.</summary>
    internal StoreRequest? Storage =>
        Operation == DataOperation.Storage ? StoreRequest.Decode(Call.Request.Span[2..]) : null;
}

/// <summary>A seeded cluster on one thread. It runs the real routers, movers and state machines of a store, and checks
/// after every change of ownership that no key has two owners.</summary>
internal sealed class FakeCluster
{
    private static readonly TimeSpan ElectionTime = TimeSpan.FromMilliseconds(300);

    private readonly Dictionary<uint, FakeProcess> _replicas = [];
    private readonly List<Task> _background = [];
    private readonly List<FakeCall> _held = [];
    private readonly StoreLimits? _limits;
    private readonly Dictionary<uint, byte[]> _backup;
    private uint _clients = 100;

    /// <summary>Starts the replicas, and runs until the store exists.</summary>
    /// <param name="backup">The snapshots that groups start from, by ID.</param>
    /// <param name="start">The virtual time at the start.</param>
    internal FakeCluster(
        int seed,
        ShardedStoreOptions? options = null,
        StoreLimits? limits = null,
        int replicas = 5,
        Dictionary<uint, byte[]>? backup = null,
        TimeSpan start = default,
        string[]? zones = null)
    {
        Zones = zones ?? [];
        _backup = backup ?? [];
        Scheduler.Run(() => Scheduler.DelayAsync(start));
        _limits = limits;
        Random = new Random(seed);
        Replicas = [.. Enumerable.Range(1, replicas).Select(static id => (uint)id)];
        options ??= new() { SliceBytes = 1024 };
        Settings = new StoreSettings("fake", options with { MapGroup = 10 }, Replicas) { ChunkBytes = 512 };
        MapGroup = new FakeGroup(new Placement(10, [.. Settings.MapReplicas]), static () => new MapMachine(10));
        MapGroup.Opened.UnionWith(Settings.MapReplicas);
        Groups[10] = Restored(MapGroup);
        Run(async () =>
        {
            Array.ForEach([.. Replicas], id => Restart(id));
            this[Settings.MapReplicas[0]].LeadsMap = true;
            await UntilAsync(() => Map.IsCreated);
        });
    }

    internal FakeScheduler Scheduler { get; } = new();

    /// <summary>In order of replica ID, or empty.</summary>
    internal string[] Zones { get; }

    internal Random Random { get; }

    internal StoreSettings Settings { get; }

    internal IReadOnlyList<uint> Replicas { get; }

    internal SortedDictionary<uint, FakeGroup> Groups { get; } = [];

    internal FakeGroup MapGroup { get; }

    internal MapState Map => ((MapMachine)MapGroup.Machine).State;

    internal IEnumerable<FakeGroup> DataGroups => Groups.Values.Where(group => group != MapGroup);

    /// <summary>The share of calls that get a random fault, and a tenth of the share that meet a new leader.</summary>
    internal double FaultRate { get; set; }

    /// <summary>When a call without a reply ends as Unknown.</summary>
    internal TimeSpan CallTimeout { get; set; } = TimeSpan.FromMilliseconds(200);

    /// <summary>Sees each call as it is sent. It may kill the sender, whose request is then still in flight.</summary>
    internal Func<FakeCall, CallFault>? Intercept { get; set; }

    /// <summary>Sees each request that a group has served, before the reply travels.</summary>
    internal Action<FakeCall, GroupReply>? Served { get; set; }

    /// <summary>Changes each storage request before a group serves it, as a release that ignores a field does.
    /// </summary>
    internal Func<StoreRequest, StoreRequest>? Rewrite { get; set; }

    internal FakeProcess this[uint replica] => _replicas[replica];

    internal void Run(Func<Task> test)
    {
        try
        {
            Scheduler.Run(test);
        }
        finally
        {
            _background.Find(static task => task.IsFaulted)?.GetAwaiter().GetResult();
        }
    }

    internal Task DelayAsync(double milliseconds) => Scheduler.DelayAsync(TimeSpan.FromMilliseconds(milliseconds));

    internal async Task UntilAsync(Func<bool> condition)
    {
        for (int tries = 0; !condition(); tries++)
        {
            Assert.True(tries < 12_000, "The condition did not hold within two minutes of virtual time.");
            await DelayAsync(10);
        }
    }

    /// <summary>Starts a process that hosts nothing, and refreshes its routes only when it must.</summary>
    internal FakeProcess NewClient() => new(this, ++_clients);

    /// <summary>The group that owns a key now, or null while the key is in transit.</summary>
    internal FakeGroup? OwnerOf(StoreKey key) => DataGroups.SingleOrDefault(group => group.Data.Owns(key));

    /// <summary>If the process led the map, another replica takes over after an election.</summary>
    internal void Kill(FakeProcess process)
    {
        process.Clock.IsAlive = false;
        Scheduler.Schedule(ElectionTime, Elect);
    }

    /// <summary>Starts a replica on its stored groups, with nothing cached.</summary>
    internal FakeProcess Restart(uint replica)
    {
        if (_replicas.TryGetValue(replica, out FakeProcess? old))
        {
            Kill(old);
        }

        FakeProcess process = _replicas[replica] = new FakeProcess(this, replica);
        _background.Add(new StoreNode(process, process.Router, Settings).RunAsync(CancellationToken.None));
        return process;
    }

    internal void DeliverHeld()
    {
        FakeCall[] calls = [.. _held];
        _held.Clear();
        Array.ForEach(calls, call => Deliver(call));
    }

    internal FakeGroup Create(Placement placement)
    {
        if (!Groups.TryGetValue(placement.Group, out FakeGroup? group))
        {
            group = Restored(new FakeGroup(placement, () => new DataMachine(placement, _limits)));
            Groups[placement.Group] = group;
        }

        Assert.Equal(group.Placement.Replicas, placement.Replicas);
        return group;
    }

    internal Task<GroupReply> SendAsync(FakeCall call)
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

        if (fault is CallFault.None or CallFault.Duplicate)
        {
            TimeSpan extra = call.From.ReplyDelay(call.To);
            Scheduler.Schedule(Latency(), () => Reply(Latency() + extra, Deliver(call)));
        }
        else
        {
            Reply(CallTimeout, default);
        }

        if (fault is CallFault.DropReply or CallFault.Duplicate or CallFault.Delay)
        {
            TimeSpan delay = fault == CallFault.DropReply ? Latency() : TimeSpan.FromMilliseconds(Random.Next(2000));
            Scheduler.Schedule(delay, () => Deliver(call));
        }

        _held.AddRange(fault == CallFault.Hold ? [call] : []);
        return done.Task;

        void Reply(TimeSpan delay, GroupReply reply) =>
            Scheduler.Schedule(delay, () => _ = call.From.IsAlive && done.TrySetResult(reply));
    }

    internal bool HasQuorum(FakeGroup group)
    {
        uint[] members = group.Placement.Replicas;
        return !group.IsDown && group.Opened.Count >= members.Length
            && members.Count(id => group.IsOn(id) && this[id].IsAlive) > members.Length / 2;
    }

    private FakeGroup Restored(FakeGroup group)
    {
        if (_backup.TryGetValue(group.Placement.Group, out byte[]? snapshot))
        {
            group.Restore(snapshot);
        }

        return group;
    }

    private TimeSpan Latency() => TimeSpan.FromMicroseconds(Random.Next(100, 1000));

    private void Elect()
    {
        FakeProcess[] alive = [.. Settings.MapReplicas.Select(id => this[id]).Where(static it => it.IsAlive)];
        if (alive.Length > 0 && !alive.Any(static it => it.LeadsMap))
        {
            alive[Random.Next(alive.Length)].LeadsMap = true;
        }
    }

    private GroupReply Deliver(FakeCall call)
    {
        if (!_replicas.TryGetValue(call.To, out FakeProcess? host) || !host.IsAlive)
        {
            return new GroupReply(GroupOutcome.Refused);
        }

        switch (call.Call.Kind)
        {
            case CallKind.Survey:
                return new GroupReply(GroupOutcome.Applied, GroupState.EncodeAll(host.Hosted));
            case CallKind.Clock:
                return new GroupReply(GroupOutcome.Applied) { Stamp = HybridTime.Of(host.Time.GetUtcNow()) };
            case CallKind.Zone:
                return ZoneLayout.Reply(Zones[call.To - 1]);
            case CallKind.ReadCopy:
                return CopyRead.ServeAsync(host, call.Call, default).AsTask().Result;
            case CallKind.Wake:
                host.Woken?.Invoke();
                return new GroupReply(GroupOutcome.Applied);
            default:
                return Groups.TryGetValue(call.Call.Group, out FakeGroup? group) && group.IsOn(call.To)
                    ? Serve(group, call)
                    : new GroupReply(GroupOutcome.Refused);
        }
    }

    private GroupReply Serve(FakeGroup group, FakeCall call)
    {
        if (!HasQuorum(group))
        {
            return new GroupReply(GroupOutcome.Refused) { Refusal = new Refusal(RefusalCode.NoLeader) };
        }

        if (Random.NextDouble() < FaultRate / 10)
        {
            group.ChangeLeader();
        }

        RangeTable<uint>? owned = (group.Machine as DataMachine)?.State.Owned;
        GroupCall served = Rewrite is not null && group != MapGroup && call.Storage is { } request
            ? call.Call with { Request = DataCommands.Storage(Rewrite(request).Encode(request.Clock).Span) }
            : call.Call;
        GroupReply reply = group.Serve(served, Scheduler.Now);
        if (owned is not null && owned != group.Data.State.Owned)
        {
            _ = DataGroups.Aggregate(RangeTable<uint>.Empty, static (all, next) => all.Combine(
                next.Data.State.Owned,
                static (first, second) => first == 0 || second == 0
                    ? first | second
                    : throw new InvalidOperationException($"A key has two owners: groups {first} and {second}.")));
        }

        Served?.Invoke(call, reply);
        return reply;
    }
}
