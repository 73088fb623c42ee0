using System;
using System.Collections.Generic;
using System.Runtime.CompilerServices;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;
using CoreEngine.IO.Ring;
using CoreEngine.Loop;
using CoreEngine.Model;

namespace CoreEngine.Generated;

/// <summary>Repeats a query when commands were applied. It runs only while its reader waits, so nothing queues up.
/// </summary>
internal static class LiveQuery
{
    private static readonly TimeSpan RetryPause = TimeSpan.FromMilliseconds(250);

    internal static async IAsyncEnumerable<TResult> WatchAsync<TArguments, TResult>(
        Group group,
        ReplicatedMethod<TArguments, TResult> method,
        TArguments arguments,
        [EnumeratorCancellation] CancellationToken cancellationToken)
        where TArguments : struct
    {
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, group.HostStopping);
        (LiveLevel levels, SessionToken seen) = (new(), default);
        for (byte[] last = []; ;)
        {
            (ulong applied, long start) = (group.Frontiers.Applied, MonotonicClock.Now());
            Read level = levels.After(seen);
            if (await NextAsync(group, method, arguments, level, stop.Token).ConfigureAwait(false) is not { } result)
            {
                cancellationToken.ThrowIfCancellationRequested();
                yield break;
            }

            Task pause = last is [] ? Task.CompletedTask : Ambient.Delay(AppliedSignal.PauseAfter(start), stop.Token);
            seen = result.Point.Token;
            if (method.BytesOf(result.Value!) is var bytes && !bytes.SequenceEqual(last))
            {
                last = bytes;
                yield return result.Value!;
            }

            await pause.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            Task<Refusal> wait = ReplicatedModel.Of(group)!.Applied.WaitWhileCurrentAsync(group, applied, stop.Token);
            await ((Task)wait).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

            // If the group has stopped, the next query says how to end.
            if (!stop.IsCancellationRequested && await wait.ConfigureAwait(false) is
                { Code: not (RefusalCode.None or RefusalCode.Closing or RefusalCode.GroupFaulted) } refusal)
            {
                throw Ended(method.Name, refusal);
            }
        }
    }

    /// <returns>A granted result, or null if the wait was stopped or the group has closed.</returns>
    private static async Task<QueryResult<TResult>?> NextAsync<TArguments, TResult>(
        Group group, ReplicatedMethod<TArguments, TResult> method, TArguments arguments, Read level,
        CancellationToken stop)
        where TArguments : struct
    {
        try
        {
            for (long limitNs = MonotonicClock.Now() + QuorumWatch.TimeoutNsOf(group.Runtime); ;)
            {
                var result = await TypedGroup.Query(group, method, arguments, level, stop).ConfigureAwait(false);
                Refusal refusal = result.Point.Refusal;
                if (result.IsGranted || refusal.Code == RefusalCode.Closing)
                {
                    return result.IsGranted ? result : null;
                }

                if (!refusal.IsTransient || refusal.Code == RefusalCode.ReplicaPaused
                    || MonotonicClock.Now() >= limitNs)
                {
                    throw Ended(method.Name, refusal);
                }

                await Ambient.Delay(RetryPause, stop).ConfigureAwait(false);
            }
        }
        catch (OperationCanceledException) when (stop.IsCancellationRequested)
        {
            return null;
        }
    }

    private static InvalidOperationException Ended(string name, Refusal refusal) => new(
        $"The live query '{name}' has ended, because this replica cannot keep its result current. Start it again, on "
        + $"another replica if possible. {refusal}");
}
