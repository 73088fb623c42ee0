using System;
using System.Buffers;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;

namespace CoreEngine.Recipes.Locks;

/// <summary>Reaches the lock table of a group on this replica, and expires its sessions.</summary>
/// <param name="group">A group whose state machine is an <see cref="ILockHost"/>.</param>
/// <param name="prefix">Precedes each command, if the state machine also has other commands.</param>
internal sealed class GroupLockTransport(Group group, ReadOnlyMemory<byte> prefix = default) : ILockTransport
{
    private static readonly TimeSpan ScanPeriod = TimeSpan.FromMilliseconds(100);

    /// <summary>Followers wait this much longer, so that usually only the leader proposes an expiry.</summary>
    private static readonly TimeSpan FollowerDelay = TimeSpan.FromMilliseconds(500);

    public async ValueTask<LockReply> SendAsync(LockCommand command, CancellationToken cancellationToken)
    {
        var bytes = new ArrayBufferWriter<byte>();
        bytes.Write(prefix.Span);
        command.Write(bytes);
        byte[] reply = new byte[LockReply.Bytes];

        // Whatever the group's default: a grant or a renewal must survive the loss of the leader.
        Receipt receipt = await group
            .ProposeAsync(bytes.WrittenSpan, Durability.QuorumDurable, reply, cancellationToken).ConfigureAwait(false);
        return receipt.Outcome == Outcome.Committed && receipt.ReplyLength == LockReply.Bytes
            ? LockReply.Read(reply)
            : Failed(receipt.Refusal);
    }

    public async ValueTask<LockReply> WatchAsync(SessionKey session, ulong request, CancellationToken cancellationToken)
    {
        QueryResult<Task<LockReply>> watch = await group.QueryAsync(
            static (ILockHost host, (SessionKey Session, ulong Id) key) => host.Locks.WatchAsync(key.Session, key.Id),
            (session, request),
            Read.Local,
            cancellationToken).ConfigureAwait(false);
        return watch.Value is { } task
            ? await task.WaitAsync(cancellationToken).ConfigureAwait(false)
            : Failed(watch.Point.Refusal);
    }

    /// <summary>Proposes the expiry of sessions until the group stops or the token fires. It is idle while there are no
    /// sessions.</summary>
    internal async Task ExpireSessionsAsync(Func<TimeSpan> clock, CancellationToken stop)
    {
        var tracker = new ExpiryTracker();
        try
        {
            while (!group.Stopped.IsCompleted)
            {
                TimeSpan extra = group.Status.Role == "Leader" ? TimeSpan.Zero : FollowerDelay;
                QueryResult<(List<LockCommand> Due, Task Session)> scan = await group.QueryAsync(
                    (ILockHost host, TimeSpan delay) =>
                        (tracker.Scan(host.Locks, clock(), delay), host.Locks.WaitForSessionAsync()),
                    extra,
                    Read.Local,
                    stop).ConfigureAwait(false);
                if (scan.Point.IsGranted)
                {
                    await ExpireAsync(scan.Value.Due, stop).ConfigureAwait(false);
                    await scan.Value.Session.WaitAsync(stop).ConfigureAwait(false);
                }

                await Task.Delay(ScanPeriod, stop).ConfigureAwait(false);
            }
        }
        catch (OperationCanceledException) when (stop.IsCancellationRequested)
        {
            // The other replicas continue.
        }
    }

    /// <summary>The next scan repeats what has not taken effect.</summary>
    private async Task ExpireAsync(List<LockCommand> commands, CancellationToken stop)
    {
        using var attempt = CancellationTokenSource.CreateLinkedTokenSource(stop);
        attempt.CancelAfter(TimeSpan.FromSeconds(1));
        Task all = Task.WhenAll(commands.Select(command => SendAsync(command, attempt.Token).AsTask()));
        await all.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private LockReply Failed(Refusal refusal) => refusal.Code == RefusalCode.None || refusal.IsTransient
        ? new(LockStatus.Unknown)
        : new(LockStatus.Unavailable, Detail: $"Group '{group.Name}' cannot serve locks on this replica: {refusal}");
}
