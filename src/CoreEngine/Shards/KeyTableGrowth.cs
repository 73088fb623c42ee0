using System;
using System.Buffers.Binary;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Context;
using CoreEngine.Loop;
using CoreEngine.Model;
using CoreEngine.Protocol.Sessions;

namespace CoreEngine.Shards;

/// <summary>Doubles a Raft group's default key capacity when it is half used and every member has the memory.</summary>
/// <remarks>It only chooses the scale that this replica writes into its proposals. The log decides the capacity, so
/// all replicas accept the same keys. A member that is down prevents growth.</remarks>
internal sealed class KeyTableGrowth(EngineHost host, PeerCalls calls)
{
    private const string Service = "coreengine.key-memory";
    private const long SlotBytes = MemoryWatch.KeyBytes + (Limits.KeyReplyBytesMax / Limits.IdempotencyKeysMax);

    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(3);

    private Task _round = Task.CompletedTask;

    /// <summary>The sum of the applied indexes at the last round. Idle groups cause no calls.</summary>
    private ulong _applied;

    /// <summary>Replies to a group ID with the bytes of the budget that other data leaves for its keys.</summary>
    /// <remarks>Only the live heap includes state machines that report no size, such as typed ones.</remarks>
    internal IDisposable Serve(HeapBudget budget) => host.Shards[0].Rpc!.Handlers.Register(Service, (_, request, _) =>
    {
        uint id = BinaryPrimitives.ReadUInt32LittleEndian(request.Span);
        long held = MemoryWatch.GroupsOf(host).Where(group => group.Id == id).Sum(MemoryWatch.KeyBytesOf);
        long used = long.Max(budget.DataBytes!(), HeapBudget.SurvivedBytes());
        long promised = MemoryWatch.GroupsOf(host).Where(group => group.Id != id).Sum(PromisedBytes);
        byte[] reply = new byte[sizeof(long)];
        BinaryPrimitives.WriteInt64LittleEndian(reply, budget.Bytes - promised - long.Max(0, used - held));
        return new(reply);
    });

    /// <summary>Allocates nothing unless a table is filling.</summary>
    internal void Poll()
    {
        ulong applied = 0;
        foreach (EngineShard shard in host.Shards)
        {
            foreach (GroupRuntime group in shard.Meter.Groups)
            {
                applied = unchecked(applied + (NextScale(group) > 0 ? group.View.Read().Frontiers.Applied : 0));
            }
        }

        if (_round.IsCompleted && applied != _applied)
        {
            _applied = applied;
            _round = OfferInTurnAsync();
        }
    }

    /// <summary>Makes this replica propose a scale if a full table of it, with replies, fits on every member.</summary>
    internal async Task OfferAsync(GroupRuntime group, int scale)
    {
        byte[] request = new byte[sizeof(uint)];
        BinaryPrimitives.WriteUInt32LittleEndian(request, group.Id);
        CallResult[] results = await Task.WhenAll(group.Configuration.Members.ToArray()
            .Where(static member => member.Kind != MemberKind.Witness)
            .Select(member => calls.CallAsync(member.Replica, Service, request, Timeout))).ConfigureAwait(false);
        bool fits = results.Length > 0 && Array.TrueForAll(results, result =>
            result.Status == CallStatus.Replied
            && BinaryPrimitives.TryReadInt64LittleEndian(result.Reply.Span, out long free)
            && free >= KeyCapacity.Of(scale) * SlotBytes);
        group.Sessions.GrownKeyScale = fits ? scale : 0;
    }

    /// <summary>Each offer counts the earlier ones, and all replicas use the same order.</summary>
    private async Task OfferInTurnAsync()
    {
        foreach (GroupRuntime group in MemoryWatch.GroupsOf(host).OrderBy(static group => group.Id))
        {
            if (NextScale(group) is > 0 and var scale)
            {
                await OfferAsync(group, scale).ConfigureAwait(false);
            }
        }
    }

    /// <summary>The memory that a table which has grown, or is filling, does not use yet.</summary>
    private static long PromisedBytes(GroupRuntime group)
    {
        int scale = int.Max(group.Sessions.Keys?.Scale ?? 0, group.Sessions.GrownKeyScale);
        return scale > KeyCapacity.DefaultScale || NextScale(group) > 0
            ? (KeyCapacity.Of(scale) * SlotBytes) - MemoryWatch.KeyBytesOf(group)
            : 0;
    }

    /// <summary>Zero if the table need not or may not grow. The budget does not limit group 0's keys.</summary>
    private static int NextScale(GroupRuntime group) =>
        group is { Id: not 0, Options: { KeyScale: null, Protocol.HasFeatureLevels: true }, Sessions.Keys: { } keys }
        && keys.Scale is >= KeyCapacity.DefaultScale and < KeyCapacity.ScaleMax and var scale
        && keys.Count > KeyCapacity.Of(scale) / 2 ? scale + 1 : 0;
}
