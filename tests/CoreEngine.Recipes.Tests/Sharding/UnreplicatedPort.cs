using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Model.Guarantees;
using CoreEngine.Recipes.Sharding;
using CoreEngine.Recipes.Storage;

namespace CoreEngine.Recipes.Tests.Sharding;

/// <summary>Serves <see cref="UnreplicatedGroup"/>s in place of an <see cref="EngineReplica"/>.</summary>
internal sealed class UnreplicatedPort(TestCluster cluster, uint id) : IReplicaPort
{
    private const int ElectionMs = 300;

    public uint Replica => id;

    public IReadOnlyList<uint> Replicas => cluster.Replicas;

    public IReadOnlyDictionary<uint, string> Zones { get; } = new Dictionary<uint, string>();

    public TimeProvider Time => cluster.Time;

    /// <summary><see cref="ElectAsync"/> makes a process claim the map instead.</summary>
    public bool LeadsMap => false;

    public IReadOnlyList<GroupState> Hosted =>
        [.. cluster.DataGroups.Where(group => group.IsOn(id)).Select(static group => group.Data.State)];

    public Action? Woken { get; set; }

    public UInt128 NewId() => throw new NotSupportedException();

    public TimeSpan? RoundTripTo(uint replica) => throw new NotSupportedException();

    /// <summary>A group's first replica stands for its leader.</summary>
    public ulong CollectAt(uint group) => cluster.Groups[group].Placement.Replicas[0] == id
        ? cluster.Groups[group].Data.Store.State.CollectAt
        : ulong.MaxValue;

    public ValueTask<GroupReply> CallAsync(uint replica, GroupCall call, CancellationToken cancellationToken)
    {
        switch (call.Kind)
        {
            case CallKind.Survey:
                return new(new GroupReply(GroupOutcome.Applied, GroupState.EncodeAll(Hosted)));
            case CallKind.Zone:
                return new(ZoneLayout.Reply(null));
            case CallKind.Wake:
                Woken?.Invoke();
                return new(new GroupReply(GroupOutcome.Applied));
            default:
                return new(cluster.Groups.TryGetValue(call.Group, out TestGroup? group) && group.IsOn(id)
                    ? Serve(group, call)
                    : new GroupReply(GroupOutcome.Refused));
        }
    }

    public ValueTask<QueryResult<KeyState?>> ReadHostedAsync(
        uint hint, StoreKey key, Read level, CancellationToken cancellationToken)
    {
        if (level.Level != ReadLevel.Linearizable || cluster.OwnerOf(key) is not { } owner || !owner.IsOn(id))
        {
            return default;
        }

        var fresh = new ReadResult { Age = TimeSpan.Zero, Guarantee = Guarantee.LinearizableRead };
        return new(HasQuorum(owner)
            ? new QueryResult<KeyState?>(fresh, owner.Data.Find(key))
            : new QueryResult<KeyState?>(new() { Refusal = new(RefusalCode.NoLeader) }, null));
    }

    public Task OpenAsync(Placement group) => Task.CompletedTask;

    public void Delete(uint group)
    {
        // The process records the deletion.
    }

    public void DeleteRestored(MapState map)
    {
        // A group exists only on the replicas that open it.
    }

    /// <summary>If no running replica leads the map after an election timeout, a random one takes over.</summary>
    internal static async Task ElectAsync(TestCluster cluster)
    {
        await cluster.DelayAsync(ElectionMs);
        TestProcess[] alive =
            [.. cluster.Settings.MapReplicas.Select(it => cluster[it]).Where(static it => it.IsAlive)];
        if (alive.Length > 0 && !alive.Any(static it => it.LeadsMap))
        {
            alive[cluster.Random.Next(alive.Length)].ClaimsMap = true;
        }
    }

    private GroupReply Serve(TestGroup group, GroupCall call) => HasQuorum(group)
        ? group.Unreplicated.Serve(call, Time.GetUtcNow() + group.ClockOffset)
        : new GroupReply(GroupOutcome.Refused) { Refusal = new Refusal(RefusalCode.NoLeader) };

    private bool HasQuorum(TestGroup group)
    {
        uint[] members = group.Placement.Replicas;
        return group.Opened.Count >= members.Length
            && members.Count(it => group.IsOn(it) && cluster[it].IsAlive) > members.Length / 2;
    }
}
