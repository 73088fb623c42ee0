using System;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using Xunit;

namespace CoreEngine.TestSupport;

/// <summary>Runs blocking code outside the thread pool.</summary>
public static class Threads
{
    private static readonly TimeSpan Limit = TimeSpan.FromMinutes(2);

    public static Task<T> OnThread<T>(Func<T> work) =>
        Task.Factory.StartNew(work, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);

    /// <summary>The pool runs nothing meanwhile, so no other test may run.</summary>
    public static Task<bool> WithoutPoolAsync(Action test) => OnThread(() =>
    {
        ThreadPool.GetMaxThreads(out int max, out int ports);
        ThreadPool.GetMinThreads(out int min, out _);
        var isOver = new TaskCompletionSource();
        WaitHandle over = ((IAsyncResult)isOver.Task).AsyncWaitHandle;
        Assert.True(ThreadPool.SetMaxThreads(int.Max(min, Environment.ProcessorCount), ports));
        try
        {
            Task[] blockers = [.. Enumerable.Range(0, 1000).Select(_ => Task.Run(over.WaitOne))];
            Task probe = Task.Run(static () => { });
            Task<bool> run = OnThread(() =>
            {
                test();
                return true;
            });
            Assert.True(SpinWait.SpinUntil(() => run.IsCompleted, Limit), "a call waits for the pool");
            Assert.False(probe.IsCompleted || blockers.Any(static blocker => blocker.IsCompleted));
            return run.GetAwaiter().GetResult();
        }
        finally
        {
            isOver.SetResult();
            _ = ThreadPool.SetMaxThreads(max, ports);
        }
    });
}
