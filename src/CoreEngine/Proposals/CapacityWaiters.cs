using System;
using System.Diagnostics.CodeAnalysis;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;
using CoreEngine.Model;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Proposals;

/// <summary>The callers that wait for space in a group's proposal queue, in order of arrival. Thread-safe.</summary>
[SuppressMessage("Design", "CA1001", Justification = "the semaphore's wait handle is never created")]
internal sealed class CapacityWaiters
{
    internal const int WaitersMax = 4096;

    /// <summary>Slots that other groups free, or that dropped calls leave behind, send no pulse.</summary>
    private static readonly TimeSpan RecheckPeriod = TimeSpan.FromMilliseconds(100);

    /// <summary>Held by the oldest waiter, so that one free slot does not wake all of them.</summary>
    private readonly SemaphoreSlim _oldest = new(1);
    private TaskCompletionSource? _pulse;
    private int _count;

    internal static ValueTask<Refusal> WaitAsync(
        GroupProposals group, int bytes, CancellationToken cancellationToken) =>
        group.Slots.Waiters is not { _count: > 0 } && IsReady(group, bytes, out Refusal refusal)
            ? new ValueTask<Refusal>(refusal)
            : LazyInitializer.EnsureInitialized(ref group.Slots.Waiters, static () => new())
                .QueueAsync(group, bytes, cancellationToken);

    /// <summary>Space may have become free, or the group may have stopped.</summary>
    internal void Pulse()
    {
        if (Volatile.Read(ref _pulse) is not null)
        {
            Interlocked.Exchange(ref _pulse, null)?.SetResult();
        }
    }

    /// <summary>A proposal that wraps around the ring needs padding of up to its own size.</summary>
    private static bool IsReady(GroupProposals group, int bytes, out Refusal refusal) =>
        group.Context.IsStopped(out refusal)
        || (group.Queue.Bytes + (2L * ProposalReader.SizeOf(bytes + EntryIdentity.BytesMax))
            <= group.Context.Options.QueueBytes && group.Slots.HasFree());

    private async ValueTask<Refusal> QueueAsync(GroupProposals group, int bytes, CancellationToken cancellationToken)
    {
        try
        {
            if (Interlocked.Increment(ref _count) > WaitersMax)
            {
                return new Refusal(RefusalCode.QueueFull, (ulong)group.Slots.InUse);
            }

            await _oldest.WaitAsync(cancellationToken).ConfigureAwait(false);
            return await WaitAsOldestAsync(group, bytes, cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            _ = Interlocked.Decrement(ref _count);
        }
    }

    private async Task<Refusal> WaitAsOldestAsync(GroupProposals group, int bytes, CancellationToken cancellationToken)
    {
        try
        {
            while (true)
            {
                cancellationToken.ThrowIfCancellationRequested();
                var pulse = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
                _ = Interlocked.Exchange(ref _pulse, pulse);
                if (IsReady(group, bytes, out Refusal refusal))
                {
                    return refusal;
                }

                await pulse.Task.WaitAsync(RecheckPeriod, Ambient.Time, cancellationToken)
                    .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
        finally
        {
            _ = _oldest.Release();
        }
    }
}
