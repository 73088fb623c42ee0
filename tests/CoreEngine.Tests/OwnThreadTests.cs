using System;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Threading;
using Xunit;

namespace CoreEngine.Tests;

/// <summary>The threads that keep applying and periodic checks off the application's pool.</summary>
public sealed class OwnThreadTests
{
    [Fact]
    public async Task NoJobWaitsBehindABlockedOne_AndNoneSeesAnothersContext()
    {
        var threads = new ApplyThreads(2);
        var local = new AsyncLocal<int> { Value = -1 };
        using var release = new ManualResetEventSlim();
        var blocked = new Job(() => release.Wait(Timeout.Infinite));
        Assert.True(threads.TryRun(blocked));
        for (int i = 0; i < 200; i++)
        {
            var job = new Job(() => local.Value++ == 0 && !Thread.CurrentThread.IsThreadPoolThread);
            await Polling.UntilAsync(() => threads.TryRun(job));
            Assert.True(await job.Task);
        }

        var second = new Job(() => release.Wait(Timeout.Infinite));
        await Polling.UntilAsync(() => threads.TryRun(second));
        Assert.False(threads.TryRun(new Job(static () => true)));
        release.Set();
        await Task.WhenAll(blocked.Task, second.Task);
    }

    [Fact]
    public async Task ACheckThatThrows_IsReported_AndTheOthersRunUntilTheStop()
    {
        Exception? reported = null;
        var housekeeping = new Housekeeping(error => reported = error);
        housekeeping.Add(static () => throw new InvalidOperationException("broken"));
        Task<bool> never = housekeeping.UntilAsync(static () => false, default);
        housekeeping.Start();
        Assert.True(await housekeeping.UntilAsync(static () => !Thread.CurrentThread.IsThreadPoolThread, default));
        Assert.Equal("broken", reported?.Message);
        housekeeping.Stop();
        Assert.False(await never);
    }

    private sealed class Job(Func<bool> work)
        : TaskCompletionSource<bool>(TaskCreationOptions.RunContinuationsAsynchronously), IThreadPoolWorkItem
    {
        public void Execute() => SetResult(work());
    }
}
