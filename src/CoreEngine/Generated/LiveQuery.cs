using System;
using System.Buffers;
using System.Collections.Generic;
using System.Runtime.CompilerServices;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;
using CoreEngine.IO.Ring;
using CoreEngine.Loop;
using CoreEngine.Model;

namespace CoreEngine.Generated;

/// <summary>Repeats a query when its result may have changed. It runs only while its reader waits, so nothing queues
/// up.</summary>
internal static class LiveQuery
{
    private static readonly TimeSpan RetryPause = TimeSpan.FromMilliseconds(250);

    internal static IAsyncEnumerable<TResult> WatchAsync<TArguments, TResult>(
        Group group, ReplicatedMethod<TArguments, TResult> method, TArguments arguments, CancellationToken token)
        where TArguments : struct => method.IsQuery && LiveCalls.Of(group) is not null
        ? WatchRowsAsync(group, method, arguments, token)
        : RepeatAsync(group, method, arguments, token);

    /// <summary>Runs the query again when the rows that it has read have changed.</summary>
    private static async IAsyncEnumerable<TResult> WatchRowsAsync<TArguments, TResult>(
        Group group,
        ReplicatedMethod<TArguments, TResult> method,
        TArguments arguments,
        [EnumeratorCancellation] CancellationToken cancellationToken)
        where TArguments : struct
    {
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, group.HostStopping);
        byte[]? json = JsonOf(method, arguments);
        using LiveCalls.Reader<(TResult Value, byte[] Bytes)> reader = LiveCalls.Of(group)!.Join(
            json is null ? new object() : method,
            json,
            machine => method.Query(machine, method.Copy(arguments)) is var it ? (it, method.BytesOf(it)) : default);
        for (byte[] last = []; ;)
        {
            var next = await NextAsync(group, method.Name, reader.ReadAsync, stop.Token).ConfigureAwait(false);
            if (next is not { } result)
            {
                cancellationToken.ThrowIfCancellationRequested();
                yield break;
            }

            bool isNew = !result.Value.Bytes.SequenceEqual(last);
            last = result.Value.Bytes;
            if (isNew)
            {
                yield return method.CopyResult(result.Value.Value);
            }

            await WaitAsync(method.Name, reader.WaitAsync(stop.Token), stop.Token).ConfigureAwait(false);
        }
    }

    /// <summary>Runs the query again after any command.</summary>
    private static async IAsyncEnumerable<TResult> RepeatAsync<TArguments, TResult>(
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
            QueryResult<TResult>? next = await NextAsync(
                group, method.Name, token => TypedGroup.Query(group, method, arguments, level, token), stop.Token)
                .ConfigureAwait(false);
            if (next is not { } result)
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
            await WaitAsync(method.Name, wait, stop.Token).ConfigureAwait(false);
        }
    }

    /// <returns>Null for arguments that have no JSON, and so equal no others.</returns>
    private static byte[]? JsonOf<TArguments, TResult>(
        ReplicatedMethod<TArguments, TResult> method, TArguments arguments)
        where TArguments : struct
    {
        try
        {
            var json = new ArrayBufferWriter<byte>();
            method.BareArguments.Serialize(arguments, json);
            return json.WrittenSpan.ToArray();
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            // A query's arguments are only copied, so they need not be storable.
            return null;
        }
    }

    private static async Task WaitAsync(string name, Task<Refusal> wait, CancellationToken stop)
    {
        await ((Task)wait).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

        // If the group has stopped, the next query says how to end.
        if (!stop.IsCancellationRequested && await wait.ConfigureAwait(false) is
            { Code: not (RefusalCode.None or RefusalCode.Closing or RefusalCode.GroupFaulted) } refusal)
        {
            throw Ended(name, refusal);
        }
    }

    /// <returns>A granted result, or null if the wait was stopped or the group has closed.</returns>
    private static async Task<QueryResult<TResult>?> NextAsync<TResult>(
        Group group, string name, Func<CancellationToken, ValueTask<QueryResult<TResult>>> read, CancellationToken stop)
    {
        try
        {
            for (long limitNs = MonotonicClock.Now() + QuorumWatch.TimeoutNsOf(group.Runtime); ;)
            {
                QueryResult<TResult> result = await read(stop).ConfigureAwait(false);
                Refusal refusal = result.Point.Refusal;
                if (result.IsGranted || refusal.Code == RefusalCode.Closing)
                {
                    return result.IsGranted ? result : null;
                }

                if (!refusal.IsTransient || refusal.Code == RefusalCode.ReplicaPaused
                    || MonotonicClock.Now() >= limitNs)
                {
                    throw Ended(name, refusal);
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
