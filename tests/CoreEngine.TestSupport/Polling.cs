using System;
using System.Runtime.CompilerServices;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;
using Xunit;

namespace CoreEngine.TestSupport;

/// <summary>Bounds the waits of a test. One for a condition that has no event names it if it never holds.</summary>
public static class Polling
{
    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(1);

    public static Task UntilAsync(
        Func<bool> condition,
        [CallerArgumentExpression(nameof(condition))] string text = "",
        TimeSpan? timeout = null) => UntilAsync(() => Task.FromResult(condition()), text, timeout);

    public static async Task UntilAsync(
        Func<Task<bool>> condition,
        [CallerArgumentExpression(nameof(condition))] string text = "",
        TimeSpan? timeout = null)
    {
        for (long start = Ambient.Time.GetTimestamp(); !await condition(); await Ambient.Delay(10))
        {
            Assert.True(Ambient.Time.GetElapsedTime(start) < (timeout ?? Timeout), $"timed out waiting for {text}");
        }
    }

    /// <summary>For a condition that is polled through refusals.</summary>
    public static T? ValueOrDefault<T>(this QueryResult<T> read) => read.IsGranted ? read.Value : default;

    /// <summary>Throws a <see cref="TimeoutException"/> if the task takes longer, in real or virtual time.</summary>
    public static Task Within(this Task task, TimeSpan timeout) => task.WaitAsync(timeout, Ambient.Time);

    /// <inheritdoc cref="Within(Task, TimeSpan)"/>
    public static Task<T> Within<T>(this Task<T> task, TimeSpan timeout) => task.WaitAsync(timeout, Ambient.Time);

    /// <summary>Continues on a worker. <see cref="Task.Yield"/> would leave a simulation there.</summary>
    public static ConfiguredTaskAwaitable YieldAsync() =>
        Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);

    /// <summary>A source that is cancelled after a delay in real or virtual time.</summary>
    public static CancellationTokenSource CancelledAfter(TimeSpan delay) => new(delay, Ambient.Time);
}
