using System;
using System.Linq;
using System.Runtime.CompilerServices;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Recipes.Locks;
using Medallion.Threading;
using Xunit;

namespace CoreEngine.Recipes.Tests.Locks;

/// <summary>What DistributedLock expects of every provider, through its interfaces.</summary>
/// <remarks>Its own providers release a collected handle. That would admit a second holder, so ours does not.</remarks>
public sealed class LockContractTests
{
    private readonly FakeLockTransport _transport = new();
    private readonly ManualClock _clock = new();

    [Fact]
    public async Task Every_name_is_a_lock_of_its_own()
    {
        await using LockProvider provider = Create();
        IDistributedLockProvider locks = provider;
        string stem = new('x', 999);
        string[] names = ["", "door", "Door", @"\\", "\ud800", "\ud801", stem + "x", stem + "X"];

        IDistributedSynchronizationHandle?[] held = [.. names.Select(name => locks.TryAcquireLock(name))];

        Assert.All(held, Assert.NotNull);
        Assert.All(names, name => Assert.Null(locks.TryAcquireLock(name)));
        Assert.All(names, name => Assert.Null(provider.CreateLock(locks.CreateLock(name).Name).TryAcquire()));
        Assert.Equal("door", locks.CreateLock("door").Name);
        Assert.Equal(
            "sha256:e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855", locks.CreateLock("").Name);
        Assert.Throws<ArgumentNullException>(() => locks.CreateLock(null!));
        IDistributedSemaphore wide = ((IDistributedSemaphoreProvider)provider).CreateSemaphore(stem, int.MaxValue);
        using IDistributedSynchronizationHandle slot = await wide.AcquireAsync();
        Assert.Equal(int.MaxValue, wide.MaxCount);
        GC.KeepAlive(held);
    }

    [SimulatedTheory]
    [InlineData(-2)]
    [InlineData(int.MaxValue)]
    public async Task A_bad_timeout_throws_before_a_task_is_returned(int seconds)
    {
        await using LockProvider provider = Create();
        IDistributedLock door = provider.CreateLock("a");
        IDistributedSemaphore slots = provider.CreateSemaphore("s", 2);
        TimeSpan bad = TimeSpan.FromSeconds(seconds);
        Action[] calls =
        [
            () => door.Acquire(bad), () => door.TryAcquire(bad), () => slots.Acquire(bad), () => slots.TryAcquire(bad),
            () => door.AcquireAsync(bad).AsTask(), () => door.TryAcquireAsync(bad).AsTask(),
            () => slots.AcquireAsync(bad).AsTask(), () => slots.TryAcquireAsync(bad).AsTask(),
        ];

        Assert.All(calls, static call => Assert.Throws<ArgumentOutOfRangeException>("timeout", call));
    }

    [Fact]
    public async Task Cancellation_throws_from_blocking_calls_and_cancels_tasks()
    {
        await using LockProvider provider = Create();
        IDistributedLock door = provider.CreateLock("a");
        using IDistributedSynchronizationHandle held = await door.AcquireAsync(TimeSpan.FromMilliseconds(int.MaxValue));
        using var cancel = new CancellationTokenSource();
        Task blocked = Task.Run(() => door.Acquire(null, cancel.Token));
        await UntilAsync(() => _transport.Requests == 2);

        await cancel.CancelAsync();

        OperationCanceledException error = await Assert.ThrowsAnyAsync<OperationCanceledException>(() => blocked);
        Assert.Equal(cancel.Token, error.CancellationToken);
        Assert.ThrowsAny<OperationCanceledException>(() => door.TryAcquire(default, cancel.Token));
        Assert.True(door.AcquireAsync(null, cancel.Token).AsTask().IsCanceled);
        Assert.True(door.TryAcquireAsync(default, cancel.Token).AsTask().IsCanceled);
        await UntilAsync(() => _transport.Requests == 1);
    }

    [Fact]
    public async Task Only_the_interface_refuses_the_token_of_a_disposed_handle()
    {
        await using LockProvider provider = Create();
        LockHandle handle = await provider.CreateLock("a").AcquireAsync();
        IDistributedSynchronizationHandle face = handle;
        Assert.True(face.HandleLostToken.CanBeCanceled);

        await Task.Run(face.Dispose);
        await using LockHandle next = await provider.CreateLock("a").AcquireAsync();
        await Task.Run(face.Dispose);

        Assert.Throws<ObjectDisposedException>(() => face.HandleLostToken);
        Assert.False(handle.HandleLostToken.IsCancellationRequested);
        Assert.Equal(1, _transport.Requests);
    }

    [Fact]
    public async Task A_handle_without_references_keeps_its_lock_until_the_provider_stops()
    {
        await using LockProvider provider = Create();
        var told = new TaskCompletionSource();
        WeakReference handle = Abandon(provider, told);

        GC.Collect();
        GC.WaitForPendingFinalizers();

        Assert.True(handle.IsAlive);
        Assert.Null(await provider.CreateLock("dropped").TryAcquireAsync());
        Assert.False(told.Task.IsCompleted);
        await provider.DisposeAsync();
        await told.Task.Within(LockCluster.Limit);
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private static WeakReference Abandon(LockProvider provider, TaskCompletionSource told)
    {
        LockHandle handle = provider.CreateLock("dropped").Acquire();
        _ = handle.HandleLostToken.Register(told.SetResult);
        return new(handle);
    }

    private LockProvider Create() => new(_transport, _clock.Options);
}
