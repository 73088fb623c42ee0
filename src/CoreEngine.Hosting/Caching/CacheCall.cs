using System;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;

namespace CoreEngine.Hosting.Caching;

/// <summary>How a call waits. A blocking one awaits only completed tasks, so it stays on its own thread.</summary>
internal readonly record struct CacheCall(bool IsBlocking, CancellationToken Token)
{
    private static readonly TimeSpan TermCheckInterval = TimeSpan.FromMilliseconds(100);

    internal static CacheCall Blocking => new(IsBlocking: true, CancellationToken.None);

    internal long Start { get; init; }

    internal TimeSpan Timeout { get; init; }

    internal bool IsRead { get; init; }

    /// <summary>The caller only renews an entry, so its value need not travel.</summary>
    internal bool SkipsValue { get; init; }

    internal TimeSpan Left => Timeout - Ambient.Time.GetElapsedTime(Start);

    internal bool IsLate => Left <= TimeSpan.Zero;

    internal static CacheCall Async(CancellationToken token) => new(IsBlocking: false, token);

    /// <summary>Ends with the task, the limit or the call. Await it with SuppressThrowing.</summary>
    internal Task WaitAsync(Task task, TimeSpan limit)
    {
        int milliseconds = (int)Math.Ceiling(Math.Clamp(Left.TotalMilliseconds, 0, limit.TotalMilliseconds));
        return IsBlocking
            ? Task.FromResult(Ambient.Wait(task, TimeSpan.FromMilliseconds(milliseconds)))
            : task.WaitAsync(TimeSpan.FromMilliseconds(milliseconds), Ambient.Time, Token);
    }

    /// <summary>A proposal that was sent to a failed leader can stay undecided for longer than the timeout.</summary>
    internal async Task WaitInTermAsync(Task proposal, Group group, ulong term)
    {
        do
        {
            await WaitAsync(proposal, TermCheckInterval).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            Token.ThrowIfCancellationRequested();
        }
        while (!proposal.IsCompleted && !IsLate && group.Status.Term == term);
    }

    internal Task Delay(TimeSpan time) =>
        IsBlocking ? WaitAsync(new TaskCompletionSource().Task, time) : Ambient.Delay(time, Token);
}
