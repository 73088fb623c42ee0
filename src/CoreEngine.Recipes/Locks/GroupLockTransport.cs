using System;
using System.Buffers;
using System.Collections.Generic;
using System.Diagnostics.Metrics;
using System.Globalization;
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

    private static readonly LockReply Paused = new(
        LockStatus.Unknown,
        Detail: "After a restore or a forced recovery, locks are not served until earlier holders' leases have ended. "
            + "Retry.");

    private readonly RecoveryPause _pause = new(group);

    /// <summary>Set by the first query. It is then read directly, because queries complete on the pool.</summary>
    private volatile LockTable? _table;

    public bool HasEnded => group.Stopped.IsCompleted || group.HasLeft;

    public uint? Replica => group.Replica;

    internal Group Group => group;

    internal int Requests => Peek(static table => table.Requests);

    public bool WasReleased(SessionKey session, ulong request) => _table?.WasReleased(session, request) == true;

    public long? ReleaseVersion(SessionKey session) => _table?.ReleaseVersion(session);

    public async ValueTask<LockReply> SendAsync(LockCommand command, CancellationToken cancellationToken)
    {
        if (HasEnded)
        {
            return Failed(default);
        }

        // A history can also begin while the command waits for a leader.
        TimeSpan lease = TimeSpan.FromMilliseconds(command.Operation == LockOperation.Open ? command.Argument : 0);
        LockReply reply = _pause.IsOn(_table, lease)
            ? Paused
            : await ProposeAsync(command, cancellationToken).ConfigureAwait(LockThread.IsCurrent);
        return _pause.IsOn(_table, lease) ? Paused : reply;
    }

    public async ValueTask<LockReply> WatchAsync(SessionKey session, ulong request, CancellationToken cancellationToken)
    {
        Refusal refusal =
            _table is null ? await FindTableAsync(cancellationToken).ConfigureAwait(LockThread.IsCurrent) : default;
        LockReply reply = Peek(table => table.WatchAsync(session, request)) is { } watch
            ? await LockThread.WaitAsync(watch, cancellationToken).ConfigureAwait(LockThread.IsCurrent)
            : Failed(refusal);
        return !HasEnded && _pause.IsOn(_table, default) ? Paused : reply;
    }

    /// <summary>Proposes the expiry of sessions, and publishes metrics, until the group stops or the token fires. It is
    /// idle while there are no sessions.</summary>
    /// <exception cref="ArgumentException">Thrown at once if the group has another state machine.</exception>
    internal Task ExpireSessionsAsync(Func<TimeSpan> clock, CancellationToken stop)
    {
        Task<Refusal> finding = FindTableAsync(CancellationToken.None);
        return RunAsync();

        async Task RunAsync()
        {
            using Meter meter = Publish();
            try
            {
                await LockThread.Run(() => ScanAsync(finding, clock, stop)).Unwrap().ConfigureAwait(false);
            }
            catch (OperationCanceledException) when (stop.IsCancellationRequested)
            {
                // The other replicas continue.
            }
        }
    }

    public async ValueTask<(LockRequest[]? All, LockReply Failure)> ListAsync(CancellationToken cancellationToken)
    {
        QueryResult<LockRequest[]> list = HasEnded ? default : await group
            .QueryAsync(static (ILockHost host, int _) => host.Locks.List(), 0, default, cancellationToken)
            .ConfigureAwait(false);
        LockReply failure = Failed(list.Point.Refusal);
        return (
            list.IsGranted ? list.Value : null,
            failure with { Detail = failure.Detail ?? $"Cannot list the locks: {list.Point.Refusal}" });
    }

    public LockReply TimedOut() => HasEnded ? Failed(default)
        : _pause.IsOn(_table, default) ? Paused with { Status = LockStatus.Unavailable } : new(
        LockStatus.Unavailable,
        Detail: $"Group '{group.Name}' did not answer in time: " + (group.ExplainProgress().Statement is [_, ..] cause
            ? cause
            : $"it reports no problem now, and {ThreadPool.PendingWorkItemCount} work items wait for this process's "
                + "thread pool. Look for overload or a brief outage, and retry."));

    /// <summary>Unavailable with the cause if a retry cannot help, and otherwise Unknown.</summary>
    internal LockReply Failed(Refusal refusal)
    {
        string? cause = group.Stopped is { IsCompleted: true, Result: { } fault } ? fault.Reason
            : group.Stopped.IsCompleted || refusal.Code == RefusalCode.Closing ? "the group or its engine was closed"
            : group.HasLeft || refusal.Code == RefusalCode.Removed ? "the replica was removed from it; use a member"
            : refusal.Code == RefusalCode.None || refusal.IsTransient ? null
            : $"{refusal}";
        return cause is null
            ? new(LockStatus.Unknown)
            : new(LockStatus.Unavailable, Detail: $"Group '{group.Name}' cannot serve locks on this replica: {cause}");
    }

    private async ValueTask<LockReply> ProposeAsync(LockCommand command, CancellationToken cancellationToken)
    {
        var bytes = new ArrayBufferWriter<byte>();
        bytes.Write(prefix.Span);
        command.Write(bytes);
        byte[] reply = new byte[LockReply.Bytes];

        // Whatever the group's default: a grant or a renewal must survive the loss of the leader.
        const Durability Level = Durability.QuorumDurable;
        Receipt receipt;
        if (!LockThread.IsCurrent)
        {
            receipt =
                await group.ProposeAsync(bytes.WrittenSpan, Level, reply, cancellationToken).ConfigureAwait(false);
        }
        else if (group.TryPropose(bytes.WrittenSpan, Level, out ProposalTicket ticket, out Refusal refusal))
        {
            receipt = await PollAsync(ticket, reply, cancellationToken).ConfigureAwait(true);
        }
        else
        {
            return Failed(refusal);
        }

        return receipt.Outcome == Outcome.Committed && !receipt.IsReplyEvicted && receipt.ReplyLength == LockReply.Bytes
            ? LockReply.Read(reply)
            : Failed(receipt.Refusal);
    }

    /// <summary>An awaited receipt would arrive through the pool.</summary>
    private async Task<Receipt> PollAsync(ProposalTicket ticket, byte[] reply, CancellationToken cancellationToken)
    {
        Receipt receipt;
        for (int polls = 0; !group.TryTake(ticket, reply, out receipt); polls++)
        {
            if (cancellationToken.IsCancellationRequested)
            {
                // Frees the slot once the proposal is decided.
                _ = group.TakeAsync(ticket).AsTask();
                cancellationToken.ThrowIfCancellationRequested();
            }

            TimeSpan delay = TimeSpan.FromMilliseconds(int.Min(1 + (polls / 8), 20));
            await Task.Delay(delay, LockThread.Time, CancellationToken.None).ConfigureAwait(true);
        }

        return receipt;
    }

    private Task<Refusal> FindTableAsync(CancellationToken cancellationToken)
    {
        return RefusalAsync(
            group.QueryAsync((ILockHost host, int _) => _table = host.Locks, 0, Read.Local, cancellationToken));

        static async Task<Refusal> RefusalAsync(ValueTask<QueryResult<LockTable>> query) =>
            (await query.ConfigureAwait(false)).Point.Refusal;
    }

    /// <returns>The default until the table has been found.</returns>
    private T? Peek<T>(Func<LockTable, T> read)
    {
        if (_table is not { } table)
        {
            return default;
        }

        using Lock.Scope scope = table.Gate.EnterScope();
        return read(table);
    }

    private async Task ScanAsync(Task<Refusal> finding, Func<TimeSpan> clock, CancellationToken stop)
    {
        var tracker = new ExpiryTracker();
        while (!group.Stopped.IsCompleted)
        {
            TimeSpan extra = group.Status.Role == "Leader" ? TimeSpan.Zero : FollowerDelay;
            if (Peek(table => tracker.Scan(table, clock(), extra)) is { } due)
            {
                await ExpireAsync(due, stop).ConfigureAwait(true);
                await LockThread.WaitAsync(Peek(static it => it.WaitForSessionAsync())!, stop).ConfigureAwait(true);
            }
            else if (finding.IsCompleted)
            {
                finding = FindTableAsync(CancellationToken.None);
            }

            await Task.Delay(ScanPeriod, LockThread.Time, stop).ConfigureAwait(true);
        }
    }

    /// <summary>The next scan repeats what has not taken effect.</summary>
    private async Task ExpireAsync(List<LockCommand> commands, CancellationToken stop)
    {
        using var timeout = new CancellationTokenSource(TimeSpan.FromSeconds(1), LockThread.Time);
        using var attempt = CancellationTokenSource.CreateLinkedTokenSource(stop, timeout.Token);
        Task all = Task.WhenAll(commands.Select(command => SendAsync(command, attempt.Token).AsTask()));
        await all.ConfigureAwait(
            ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
    }

    private Meter Publish()
    {
        string id = group.Replica.ToString(CultureInfo.InvariantCulture);
        var meter = new Meter(Engine.MeterName, null, [new("replica", id), new("locks", group.Name)]);
        Gauge("holders", static table => table.Holders, "Held locks and semaphore slots.");
        Gauge("waiters", static table => table.Requests - table.Holders, "Requests that wait for a lock or slot.");
        return meter;

        void Gauge(string name, Func<LockTable, long> value, string description) => meter.CreateObservableGauge<long>(
            $"coreengine.locks.{name}",
            () => HasEnded ? [] : [new(Peek(value), new("replica.id", id), new("group.name", group.Name))],
            null,
            description);
    }
}
