using System;
using System.Collections.Concurrent;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Tests.Support;
using Xunit;
using static CoreEngine.Tests.Lifecycle.Steps;

namespace CoreEngine.Tests.Lifecycle;

public class GroupEventTests
{
    [Fact]
    public async Task An_isolated_leader_loses_its_token_and_survives_callbacks_that_block_or_throw()
    {
        ConcurrentQueue<string> log = new();
        await using var cluster = await InMemoryCluster.StartAsync(3, options => options with { Log = log.Enqueue });
        var groups = await OpenAsync(cluster);
        (uint old, Leadership first) = await LeaderAsync(groups);
        using var release = new ManualResetEventSlim();
        _ = first.Lost.UnsafeRegister(
            _ => throw new NotSupportedException($"released: {release.Wait(Cluster.Patience)}"), null);

        cluster.Partition(old);
        (uint next, Leadership second) = await LeaderAsync(groups.Where(pair => pair.Key != old));
        await UntilAsync(() => first.Lost.IsCancellationRequested);
        Assert.True(second.FencingToken > first.FencingToken);
        await CommitAsync(groups[next], 1);
        IReadOnlyList<PeerStatus> peers = await groups[next].GetPeersAsync().Soon();
        Assert.Equal(groups.Keys.Where(id => id != next), peers.Select(static peer => peer.Replica));
        Assert.All(peers, peer => Assert.Equal(peer.Replica != old, peer.IsConnected));
        Assert.Null(peers.Single(peer => peer.Replica == old).Lag);
        Assert.All(await groups[old].GetPeersAsync().Soon(), static peer => Assert.Null(peer.MatchIndex));

        cluster.Heal();
        await CommitAsync(groups[old], 2);
        release.Set();
        await UntilAsync(() => log.Any(static line => line.Contains("released: True", StringComparison.Ordinal)));
        await AssertAppliedAsync(groups[old], 2);
    }

    [Fact]
    public async Task Leadership_begins_after_replay_and_ends_with_a_fault()
    {
        await using var cluster = await InMemoryCluster.StartAsync(1);
        Group before = await OpenAsync(cluster[1]);
        await CommitAsync(before, 1);
        Leadership first = await before.WaitForLeadershipAsync().Soon();
        using var release = new ManualResetEventSlim();
        var machine = new RecordingMachine { InlineSafe = false, Before = _ => release.Wait(Cluster.Patience) };
        Group group = await OpenAsync(await cluster.RestartAsync(1), 1, machine);
        Assert.True(first.Lost.IsCancellationRequested);
        Assert.Null(await before.Stopped.Soon());

        Assert.Equal(1u, await group.WaitForLeaderAsync().Soon());
        Task<Leadership> leading = group.WaitForLeadershipAsync();
        Assert.False(leading.IsCompleted);
        release.Set();
        Leadership second = await leading.Soon();
        Assert.Single(machine.Heads);
        Assert.True(second.FencingToken > first.FencingToken);

        _ = await group.ProposeAsync("boom"u8);
        Assert.IsType<InvalidOperationException>((await group.Stopped.Soon())!.Cause);
        Assert.True(second.Lost.IsCancellationRequested);
        await Assert.ThrowsAsync<InvalidOperationException>(() => group.WaitForLeadershipAsync().Soon());
        Assert.False((await group.ProposeAsync("late"u8)).Refusal.IsTransient);
    }

    [SimulatedFact]
    public async Task Waits_end_on_cancellation_and_disposal()
    {
        await using var cluster = await InMemoryCluster.StartAsync();
        Group group = await OpenAsync(cluster[1]);
        Group unwatched = await OpenAsync(cluster[1], 2);
        using var cancel = new CancellationTokenSource();
        Task cancelled = group.WaitForLeaderAsync(cancel.Token);
        Task pending = group.WaitForLeaderAsync();
        await cancel.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(cancelled.Soon);

        await cluster[1].DisposeAsync();
        await Assert.ThrowsAsync<InvalidOperationException>(pending.Soon);
        Assert.Null(await unwatched.Stopped.Soon());
        Assert.Empty(await group.GetPeersAsync().Soon());
        await Assert.ThrowsAsync<ObjectDisposedException>(() => cluster[1].DeleteGroupAsync(1).Soon());
        await Assert.ThrowsAsync<ObjectDisposedException>(() => cluster[1].ListGroupsAsync().Soon());
    }

    [SimulatedFact]
    public async Task A_watcher_sees_its_own_removal_and_ends_with_the_group()
    {
        await using var cluster = await InMemoryCluster.StartAsync();
        var groups = await OpenAsync(cluster);
        using var timeout = CancelledAfter(Cluster.Patience);
        List<Membership> seen = [];
        await foreach (Membership members in groups[3].WatchMembersAsync(timeout.Token))
        {
            seen.Add(members);
            while (seen.Count == 1 && groups[1].Members.Members.Count == 3)
            {
                _ = await groups[1].RemoveAsync(3, timeout.Token);
            }

            if (members.IsRemoved)
            {
                await cluster[3].DeleteGroupAsync(1, timeout.Token);
            }
        }

        Assert.Equal(3, seen[0].Members.Count);
        Assert.True(seen[^1].IsRemoved);
        await CommitAsync(groups[1], 1);
    }

    [SimulatedTheory]
    [InlineData(4, 8)]
    [InlineData(1024, 20_000)]
    public async Task A_producer_that_waits_is_never_refused(int slots, int bytes)
    {
        await using var cluster = await InMemoryCluster.StartAsync(1);
        var options = new GroupOptions { ProposalsMax = slots, QueueBytes = 64 * 1024 };
        Group group = (await cluster.OpenGroupAsync("test", static () => new RecordingMachine(), options).Soon())[1];
        byte[] command = RecordingMachine.Command(1, bytes);
        List<Task<Receipt>> receipts = [];
        for (int i = 0; i < 300; i++)
        {
            Assert.Equal(default, await group.WaitToProposeAsync(bytes).AsTask().Soon());
            receipts.Add(group.ProposeAsync(command).AsTask());
        }

        Assert.All(await Task.WhenAll(receipts).Soon(), static done => Assert.Equal(Outcome.Committed, done.Outcome));
        Assert.Equal(RefusalCode.EntryTooLarge, (await group.WaitToProposeAsync(int.MaxValue)).Code);
    }

    [SimulatedFact]
    public async Task Waiting_producers_are_bounded_cancellable_and_released_by_closing()
    {
        await using var cluster = await InMemoryCluster.StartAsync(1);
        Group group = await cluster[1].OpenGroupAsync("test", new RecordingMachine(), new() { ProposalsMax = 1 });
        Assert.True(group.TryPropose("never taken"u8, out _, out _));
        using var cancel = new CancellationTokenSource();
        Task oldest = group.WaitToProposeAsync(1, cancel.Token).AsTask();
        List<Task<Refusal>> waiting = [.. Enumerable.Range(1, 4095).Select(_ => group.WaitToProposeAsync(1).AsTask())];
        Assert.Equal(RefusalCode.QueueFull, (await group.WaitToProposeAsync(1).AsTask().Soon()).Code);

        await cancel.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(oldest.Soon);
        waiting.Add(group.WaitToProposeAsync(1).AsTask());
        await cluster[1].CloseGroupAsync(1).Soon();
        Assert.All(await Task.WhenAll(waiting).Soon(), static end => Assert.Equal(RefusalCode.Closing, end.Code));
    }
}
