using System;
using System.Diagnostics;
using System.Runtime.CompilerServices;
using System.Threading.Tasks;
using Xunit;

namespace CoreEngine.TestSupport;

/// <summary>Waits for a condition that has no event, and names it if it never holds.</summary>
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
        for (var watch = Stopwatch.StartNew(); !await condition(); await Task.Delay(10))
        {
            Assert.True(watch.Elapsed < (timeout ?? Timeout), $"timed out waiting for {text}");
        }
    }
}
