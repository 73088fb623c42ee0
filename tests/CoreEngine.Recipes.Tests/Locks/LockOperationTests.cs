using System;
using System.Collections.Generic;
using System.Diagnostics.Metrics;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Recipes.Locks;
using Xunit;

namespace CoreEngine.Recipes.Tests.Locks;

/// <summary>Listing, forcing and stopping, on real engines.</summary>
public sealed class LockOperationTests
{
    [SimulatedFact]
    public async Task A_listed_holder_is_forced_out_learns_of_it_and_keeps_its_other_locks()
    {
        await using LockCluster cluster = await LockCluster.StartAsync();
        LockHandle other = await cluster.AcquireAsync(1, "b");
        LockHandle stuck = await cluster.AcquireAsync(1);
        Task<LockHandle> waiting = cluster.AcquireAsync(2);
        await cluster.UntilRequestsAsync(3, 3);
        Assert.Equal(
            [("a", 1u, stuck.FencingToken, true), ("a", 2u, 0, false), ("b", 1u, other.FencingToken, true)],
            (await cluster[3].ListAsync()).Select(static it => (it.Name, it.Replica, it.FencingToken, it.IsHeld)));
        Assert.Equal(LockRefusal.ForeignToken, await cluster[3].ForceReleaseAsync("a", other.FencingToken));
        Assert.Equal(LockRefusal.ForeignToken, await cluster[3].ForceReleaseAsync("a", 0));
        CancellationToken lost = stuck.HandleLostToken;

        // The session has checked its new handles, and now looks only after a change.
        await Ambient.Delay(200);

        Assert.Equal(LockRefusal.None, await cluster[3].ForceReleaseAsync("a", stuck.FencingToken));

        LockHandle next = await waiting;
        await UntilAsync(() => lost.IsCancellationRequested);
        Assert.True(next.FencingToken > stuck.FencingToken && other.IsHeld && !stuck.IsHeld);
        Assert.Equal(LockRefusal.StaleToken, await cluster[3].ForceReleaseAsync("a", stuck.FencingToken));
        await stuck.DisposeAsync();
        Assert.Equal(LockRefusal.None, await cluster[3].VerifyAsync("a", next.FencingToken));
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task Listing_waits_through_an_outage_until_its_timeout()
    {
        await using LockCluster cluster = await LockCluster.StartAsync();
        cluster.Engines.Partition(3);
        Task expired = cluster[3].ListAsync().AsTask();
        cluster.Clocks[3].Advance(LockCluster.Limit / ManualClock.Lease);
        Task<IReadOnlyList<LockRequest>> listing = cluster[3].ListAsync().AsTask();

        await Assert.ThrowsAsync<LockRefusedException>(() => expired.Within(LockCluster.Limit));
        Assert.False((await cluster.Groups[3].ReadAsync(Read.Linearizable)).IsGranted);
        cluster.Engines.Heal();

        Assert.Empty(await listing.Within(LockCluster.Limit));
    }

    [Fact]
    public async Task Metrics_count_holders_and_waiters_whatever_the_default_durability()
    {
        string name = $"locks-{Guid.NewGuid():N}";
        await using InMemoryCluster cluster = await InMemoryCluster.StartAsync(1);
        GroupOptions weak = GroupOptions.Raft() with { Durability = Durability.Memory };
        Group group = (await cluster.OpenGroupAsync(name, static () => new LockStateMachine(), weak))[1];
        await using var provider = new LockProvider(group, new ManualClock().Options);
        ReplicatedLock slots = provider.CreateSemaphore("s", 2);
        await using LockHandle first = await Task.Run(() => slots.Acquire(LockCluster.Limit));
        await using LockHandle second = await slots.AcquireAsync();
        _ = slots.AcquireAsync().AsTask();
        Dictionary<string, long> values = [];
        using var listener = new MeterListener();
        listener.InstrumentPublished = (instrument, self) =>
        {
            if (instrument.Meter.Tags?.Contains(new("locks", name)) == true)
            {
                self.EnableMeasurementEvents(instrument);
            }
        };
        listener.SetMeasurementEventCallback<long>((instrument, value, _, _) => values[instrument.Name] = value);
        listener.Start();

        await UntilAsync(() =>
        {
            listener.RecordObservableInstruments();
            return values["coreengine.locks.waiters"] == 1;
        });

        Assert.Equal(2, values["coreengine.locks.holders"]);
    }

    [Theory]
    [InlineData("removed")]
    [InlineData("group")]
    [InlineData("engine")]
    public async Task Waits_end_with_the_cause_when_the_replica_can_serve_no_more(string end)
    {
        await using LockCluster cluster = await LockCluster.StartAsync();
        _ = await cluster.AcquireAsync(1);
        CancellationToken lost = (await cluster.AcquireAsync(3, "b")).HandleLostToken;
        ReplicatedLock taken = cluster[3].CreateLock("a");
        Task[] waits = [taken.AcquireAsync().AsTask(), Task.Run(() => taken.Acquire())];
        await cluster.UntilRequestsAsync(3, 4);

        await (end switch
        {
            "removed" => UntilAsync(async () =>
            {
                _ = await cluster.Groups[1].RemoveAsync(3);
                return cluster.Groups[3].HasLeft;
            }),
            "group" => cluster.Engines[3].CloseGroupAsync(cluster.Groups[3].Number),
            _ => cluster.Engines[3].DisposeAsync().AsTask(),
        });

        Task[] later = [cluster[3].ListAsync().AsTask(), cluster[3].ForceReleaseAsync("a", 1).AsTask()];
        foreach (Task wait in (Task[])[.. waits, .. later])
        {
            var refused = await Assert.ThrowsAsync<LockRefusedException>(() => wait.Within(LockCluster.Limit));
            Assert.Equal(LockRefusal.Unavailable, refused.Refusal);
            Assert.Contains(end == "removed" ? "was removed" : "was closed", refused.Message, StringComparison.Ordinal);
        }

        Assert.True(lost.IsCancellationRequested);
        Assert.Equal(LockRefusal.Unavailable, await cluster[3].VerifyAsync("a", 1));
    }

    [Theory]
    [InlineData("disposed", 0)]
    [InlineData("kept", 0)]
    [InlineData("cancelled", 1)]
    public async Task Stopping_frees_a_lock_only_after_its_holder_had_time_to_stop(string holder, int left)
    {
        (FakeLockTransport transport, ManualClock clock) = (new(), new());
        await using var provider = new LockProvider(transport, clock.Options);
        LockHandle handle = await provider.CreateLock("a").AcquireAsync();
        using var cancel = new CancellationTokenSource();

        Task stopping = provider.StopAsync(cancel.Token);
        await UntilAsync(() => handle.HandleLostToken.IsCancellationRequested);
        Assert.Equal(1, transport.Requests);
        await (holder == "disposed" ? handle.DisposeAsync().AsTask()
            : holder == "cancelled" ? cancel.CancelAsync()
            : Task.CompletedTask);
        await UntilAsync(() =>
        {
            clock.Advance(holder == "kept" ? 0.1 : 0);
            return stopping.IsCompleted;
        });

        await stopping;
        Assert.Equal(left, transport.Requests);
        GC.KeepAlive(handle);
    }
}
