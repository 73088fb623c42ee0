using System;
using System.Collections.Concurrent;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Recipes.Sharding;
using Xunit;

namespace CoreEngine.Recipes.Tests.Sharding;

/// <summary>Replica 1 calls a group on replicas 2 and 3, which hold their replies back.</summary>
public sealed class SlowWriteTests
{
    [SimulatedFact]
    public Task A_slow_write_is_not_sent_again_through_a_third_replica() => OutlastAsync(queries: 1);

    [Fact]
    [Trait("Category", "Long")]
    public Task A_slow_write_is_given_the_engines_proposal_timeout() => OutlastAsync(queries: 4);

    /// <summary>Holds a write until this many queries have timed out, after three seconds each.</summary>
    private static async Task OutlastAsync(int queries)
    {
        await using InMemoryCluster engines = await InMemoryCluster.StartAsync(
            3, static options => options with { ProposalTimeout = StoreCluster.Timeout });
        _ = await engines.OpenGroupAsync("idle", static () => new StatelessMachine());
        var released = new TaskCompletionSource();
        var writtenAt = new ConcurrentQueue<uint>();
        using IDisposable second = Serve(2), third = Serve(3);
        var settings = new StoreSettings("test", new() { Timeout = StoreCluster.Timeout }, [1, 2, 3]);
        var port = new EngineReplica(engines[1], settings);
        var router = new StoreRouter(port, settings.MapGroup, [2, 3]);
        await UntilAsync(() => engines[1].Peers.Count(static peer => peer.IsReachable) == 2);

        Task write = UntilAsync(async () =>
            (await router.ProposeToMapAsync(new byte[1], default)).Outcome == GroupOutcome.Applied);
        await UntilAsync(() => !writtenAt.IsEmpty);
        for (int i = 0; i < queries; i++)
        {
            Assert.Equal(GroupOutcome.Unknown, (await port.CallAsync(2, new(CallKind.Query), default)).Outcome);
        }

        released.SetResult();
        await write;
        Assert.Single(writtenAt);

        IDisposable Serve(uint id) => engines[id].Calls.Register("coreengine.store.test", async (_, request, _) =>
        {
            if (CallCodec.DecodeCall(request).Kind == CallKind.Propose)
            {
                writtenAt.Enqueue(id);
            }

            await released.Task;
            return CallCodec.Encode(new GroupReply(GroupOutcome.Applied));
        });
    }
}
