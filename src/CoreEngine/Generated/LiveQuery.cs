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

/// <summary>Yields the results of a live query to a reader in this process, and waits out short outages.</summary>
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
        method.RequireQuery();
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, group.HostStopping);
        byte[]? json = JsonOf(method, arguments);
        using LiveReader reader = LiveCalls.Of(group).Join(
            json is null ? new object() : method, json, machine => Run(method, machine, arguments), stop.Token);
        for (byte[] last = []; ;)
        {
            LiveRead read = await reader.NextAsync(last).ConfigureAwait(false);
            LiveResult? next = read.Result
                ?? await RetryAsync(group, method.Name, reader, read, stop.Token).ConfigureAwait(false);
            if (next is null)
            {
                cancellationToken.ThrowIfCancellationRequested();
                yield break;
            }

            bool isNew = read.Result is not null || !next.Print.SequenceEqual(last);
            last = next.Print;
            if (isNew)
            {
                yield return method.CopyResult(((Result<TResult>)next).Value);
            }
        }
    }

    private static Result<TResult> Run<TArguments, TResult>(
        ReplicatedMethod<TArguments, TResult> method, IStateMachine machine, TArguments arguments)
        where TArguments : struct
    {
        TResult value = method.Query(machine, method.Copy(arguments));
        return new(value, method.BytesOf(value));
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

    /// <returns>Any result, or null if the wait was stopped or the group has closed.</returns>
    private static async Task<LiveResult?> RetryAsync(
        Group group, string name, LiveReader reader, LiveRead read, CancellationToken stop)
    {
        long limitNs = read.StartNs + QuorumWatch.TimeoutNsOf(group.Runtime) ?? long.MinValue;
        while (read is { Result: null, Point.Refusal: { Code: not RefusalCode.Closing } refusal }
            && !stop.IsCancellationRequested)
        {
            if (!refusal.IsTransient || refusal.Code == RefusalCode.ReplicaPaused || MonotonicClock.Now() >= limitNs)
            {
                throw new InvalidOperationException(
                    $"The live query '{name}' has ended, because this replica cannot keep its result current. Start it "
                    + $"again, on another replica if possible. {refusal}");
            }

            await Ambient.Delay(RetryPause, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            read = await reader.NextAsync([]).ConfigureAwait(false);
        }

        return read.Result;
    }

    private sealed class Result<T>(T value, byte[] json) : LiveResult(json)
    {
        internal T Value => value;
    }
}
