using System;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Recipes.Locks;
using Medallion.Threading;
using Xunit;

namespace CoreEngine.Recipes.Tests.Locks;

/// <summary>The client over a transport that fails on demand.</summary>
public sealed class LockProviderTests
{
    private readonly FakeLockTransport _transport = new();
    private readonly ManualClock _clock = new();

    [Fact]
    public async Task The_DistributedLock_interfaces_count_holders_and_time_out()
    {
        await using LockProvider provider = Create();
        IDistributedSemaphore semaphore = ((IDistributedSemaphoreProvider)provider).CreateSemaphore("s", 2);
        IDistributedSynchronizationHandle first = await semaphore.AcquireAsync();
        using IDistributedSynchronizationHandle? second = await Task.Run(() => semaphore.TryAcquire());
        Assert.NotNull(second);
        Assert.Null(await semaphore.TryAcquireAsync());
        await Assert.ThrowsAsync<TimeoutException>(() => semaphore.AcquireAsync(TimeSpan.FromMilliseconds(5)).AsTask());
        await UntilAsync(() => _transport.Requests == 2);

        CancellationToken lost = first.HandleLostToken;
        await first.DisposeAsync();
        await first.DisposeAsync();

        Assert.False(lost.IsCancellationRequested);
        Assert.NotNull(await semaphore.TryAcquireAsync());
        await using IDistributedSynchronizationHandle held = await provider.AcquireLockAsync("l");
        Assert.Null(await provider.TryAcquireLockAsync("l"));
    }

    [SimulatedFact]
    public async Task Misuse_gets_a_typed_refusal_and_holds_nothing()
    {
        await using LockProvider provider = Create();
        await using LockHandle held = await provider.CreateSemaphore("s", 2).AcquireAsync();

        LockRefusedException refused =
            await Assert.ThrowsAsync<LockRefusedException>(() => provider.CreateLock("s").AcquireAsync().AsTask());

        Assert.Equal((LockRefusal.CountMismatch, 1), (refused.Refusal, _transport.Requests));
        Assert.Contains("count 2", refused.Message, StringComparison.Ordinal);
        Assert.Equal(LockRefusal.None, await provider.VerifyAsync("s", held.FencingToken));
        Assert.Equal(LockRefusal.ForeignToken, await provider.VerifyAsync("other", held.FencingToken));
        Assert.Equal(LockRefusal.ForeignToken, await provider.VerifyAsync("s", held.FencingToken + 1));
        Assert.Equal(LockRefusal.ForeignToken, await provider.VerifyAsync("s", -1));
        Assert.All(
            ["", "\ud800", new string('é', 129)],
            name => Assert.Throws<ArgumentException>(() => provider.CreateLock(name)));
        Assert.Throws<ArgumentOutOfRangeException>(() => provider.CreateSemaphore("s", 0));
        Assert.Throws<ArgumentOutOfRangeException>(() => provider.CreateLock("a").Acquire(TimeSpan.FromSeconds(-2)));
        Assert.Throws<ArgumentOutOfRangeException>(() => new LockOptions { LeaseDuration = TimeSpan.Zero });
    }

    [SimulatedFact]
    public async Task A_cancelled_wait_leaves_the_queue()
    {
        await using LockProvider provider = Create();
        LockHandle held = await provider.CreateLock("a").AcquireAsync();
        using var cancel = new CancellationTokenSource();
        Task cancelled = provider.CreateLock("a").AcquireAsync(null, cancel.Token).AsTask();
        Task<LockHandle> next = provider.CreateLock("a").AcquireAsync(LockCluster.Limit).AsTask();
        await UntilAsync(() => _transport.Requests == 3);

        await cancel.CancelAsync();
        await held.DisposeAsync();

        OperationCanceledException error = await Assert.ThrowsAnyAsync<OperationCanceledException>(() => cancelled);
        Assert.Equal(cancel.Token, error.CancellationToken);
        await using LockHandle granted = await next;
        Assert.True(granted.IsHeld);
        Assert.Equal(1, _transport.Requests);
    }

    [SimulatedTheory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task An_unknown_outcome_at_any_step_is_retried_and_late_copies_do_nothing(bool isDelivered)
    {
        // The steps are: open, acquire, queue, release, release.
        for (int step = 1; step <= 5; step++)
        {
            var transport = new FakeLockTransport();
            int left = step;
            transport.Intercept = (_, deliver) =>
            {
                bool fails = Interlocked.Decrement(ref left) == 0;
                LockReply reply = isDelivered || !fails ? deliver() : default;
                return Task.FromResult(fails ? default : reply);
            };
            await using var provider = new LockProvider(transport, _clock.Options);
            LockHandle first = await provider.CreateLock("a").AcquireAsync();
            Task<LockHandle> second = provider.CreateLock("a").AcquireAsync(LockCluster.Limit).AsTask();
            await first.DisposeAsync();
            await (await second).DisposeAsync();

            Array.ForEach(transport.Sent, command => transport.Apply(command));

            Assert.True(left < 0);
            Assert.Equal(0, transport.Requests);
        }
    }

    [SimulatedFact]
    public async Task A_request_that_was_granted_unseen_is_released_when_the_call_fails()
    {
        await using var provider =
            new LockProvider(_transport, _clock.Options with { AnswerTimeout = TimeSpan.Zero });
        _transport.Intercept = static (command, deliver) =>
            Task.FromResult(deliver() is var reply && command.Operation == LockOperation.TryAcquire ? default : reply);

        LockRefusedException refused =
            await Assert.ThrowsAsync<LockRefusedException>(() => provider.CreateLock("a").TryAcquireAsync().AsTask());

        Assert.Equal(LockRefusal.Unavailable, refused.Refusal);
        await UntilAsync(() => _transport.Requests == 0);
    }

    [SimulatedFact]
    public async Task Compose_LK05_A_late_reply_extends_the_lease_from_the_send_and_revives_nothing()
    {
        await using LockProvider provider = Create();
        LockHandle handle = await provider.CreateLock("a").AcquireAsync();
        var replies = new TaskCompletionSource<LockReply>[] { new(), new() };
        int renewals = 0;
        _transport.Intercept = (_, _) => replies[int.Min(1, Interlocked.Increment(ref renewals) - 1)].Task;
        _clock.Advance(0.2);
        await UntilAsync(() => Volatile.Read(ref renewals) == 1);
        _clock.Advance(0.5);
        await UntilAsync(() => Volatile.Read(ref renewals) == 2);
        TimeSpan before = handle.TimeToStop;
        replies[0].SetResult(new LockReply(LockStatus.Ok));
        await UntilAsync(() => handle.TimeToStop > before);

        _clock.Advance(0.24);
        Assert.True(handle.IsHeld);
        _clock.Advance(0.02);
        replies[1].SetResult(new LockReply(LockStatus.Ok));

        Assert.False(handle.IsHeld);
        Assert.True(handle.HandleLostToken.IsCancellationRequested);
    }

    [SimulatedFact]
    public async Task A_waiter_whose_session_expires_queues_again()
    {
        await using LockProvider holder = Create();
        await using LockProvider waiter = Create();
        LockHandle held = await holder.CreateLock("a").AcquireAsync();
        LockHandle other = await waiter.CreateLock("b").AcquireAsync();
        Task<LockHandle> next = waiter.CreateLock("a").AcquireAsync(LockCluster.Limit).AsTask();
        await UntilAsync(() => _transport.Requests == 3);

        _transport.Apply(new LockCommand(LockOperation.Expire, _transport.Sent[^1].Session));
        await held.DisposeAsync();

        Assert.True((await next).IsHeld);
        Assert.True(other.HandleLostToken.IsCancellationRequested);
        Assert.Equal(TimeSpan.Zero, other.TimeToStop);
    }

    [SimulatedFact]
    public async Task An_idle_session_is_closed()
    {
        await using LockProvider provider = Create();
        LockHandle first = await provider.CreateLock("a").AcquireAsync();
        await first.DisposeAsync();
        for (int renewal = 0; renewal < 4; renewal++)
        {
            _clock.Advance(0.2);
            await UntilAsync(() => first.TimeToStop == ManualClock.Lease * 0.85);
        }

        _clock.Advance(0.2);

        await UntilAsync(() => _transport.Read(static table => table.Sessions.Count) == 0);
        Assert.True((await provider.CreateLock("a").AcquireAsync()).FencingToken > first.FencingToken);
    }

    [SimulatedFact]
    public async Task Disposal_ends_waits_and_leaves_held_locks_to_expire()
    {
        await using LockProvider provider = Create();
        CancellationToken lost = (await provider.CreateLock("a").AcquireAsync()).HandleLostToken;
        Task waiting = provider.CreateLock("a").AcquireAsync().AsTask();

        await provider.DisposeAsync();

        Assert.True(lost.IsCancellationRequested);
        await Assert.ThrowsAsync<ObjectDisposedException>(() => waiting);
        Assert.DoesNotContain(LockOperation.Close, _transport.Sent.Select(static command => command.Operation));
    }

    [SimulatedFact]
    public async Task A_stopped_engine_refuses_calls_and_loses_held_locks_on_the_real_clock()
    {
        await using InMemoryCluster cluster = await InMemoryCluster.StartAsync(1);
        Group group = (await cluster.OpenGroupAsync("locks", static () => new LockStateMachine()))[1];
        await using var provider = new LockProvider(group, new LockOptions { LeaseDuration = TimeSpan.FromSeconds(2) });
        CancellationToken lost = (await provider.CreateLock("a").AcquireAsync()).HandleLostToken;

        await cluster[1].DisposeAsync();

        await UntilAsync(() => lost.IsCancellationRequested);
        LockRefusedException refused =
            await Assert.ThrowsAsync<LockRefusedException>(() => provider.CreateLock("b").AcquireAsync().AsTask());
        Assert.Equal(LockRefusal.Unavailable, refused.Refusal);
    }

    private LockProvider Create() => new(_transport, _clock.Options);
}
