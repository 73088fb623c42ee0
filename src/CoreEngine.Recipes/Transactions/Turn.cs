using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Recipes.Storage;

namespace CoreEngine.Recipes.Transactions;

/// <summary>One caller's places in the <see cref="WaitQueue"/> of each group, over all its attempts.</summary>
/// <remarks>A caller waits only for older tickets, and never while it holds locks, so there is no deadlock. A group
/// that does not answer holds nobody back.</remarks>
internal sealed class Turn(StoreClient client, ulong began)
{
    /// <summary>How many attempts a caller loses, or locks it meets, before it starts a queue. Under light contention,
    /// retrying is faster than taking turns.</summary>
    internal const int LossesMax = 4;

    private const int PollMaxMs = 50;

    private static readonly TimeSpan RenewInterval = WaitQueue.Lease / 4;

    /// <summary>The groups in which it may have a place, or null if there are none.</summary>
    private HashSet<uint>? _groups;

    private IReadOnlyList<RangeCheck> _checks = [];
    private IReadOnlyList<KeyWrite> _writes = [];
    private LockOwner _ticket;
    private long _takenAt;
    private bool _hasNewKeys;
    private bool _wasBehind;

    /// <summary>Whether another attempt follows if this one loses a conflict.</summary>
    internal bool CanRetry { get; set; }

    /// <summary>The number with which a commit gives up the place in its group, or 0.</summary>
    internal int Number => _groups is null ? 0 : (int)_ticket.Id.Nonce;

    internal void Want(IReadOnlyList<RangeCheck> checks, IReadOnlyList<KeyWrite> writes) =>
        (_checks, _writes, _hasNewKeys) = (checks, writes, true);

    /// <summary>Whether older callers wait for the keys. It asks only if they are known to be contended, and if it has
    /// not had its turn already.</summary>
    internal async ValueTask<bool> IsBehindAsync(StoreCall call)
    {
        ContendedKeys known = client.Contended;
        bool isBehind = _groups is null && !known.IsEmpty
            && (_checks.Any(check => known.Overlaps(check.Range)) || _writes.Any(write => known.Contains(write.Key)))
            && await AskAsync(call, new StoreRequest(StoreOperation.FindTurn)).ConfigureAwait(false) > 1;
        _wasBehind |= isBehind;
        return isBehind;
    }

    /// <summary>Takes or renews its places if that is due, and returns its worst position.</summary>
    internal ValueTask<ulong> EnqueueAsync(StoreCall call)
    {
        TimeSpan waited = _groups is null ? TimeSpan.Zero : call.Router.Time.GetElapsedTime(_takenAt);
        if (!_hasNewKeys && waited < RenewInterval)
        {
            return AskAsync(call, new StoreRequest(StoreOperation.FindTurn));
        }

        (_takenAt, _hasNewKeys) = (call.Router.Time.GetTimestamp(), false);
        return AskAsync(call, new StoreRequest(StoreOperation.Advance) { Limit = (int)waited.TotalMilliseconds });
    }

    /// <summary>Waits until no older caller wants the keys, or until the deadline.</summary>
    /// <returns>False if no group has given it a place.</returns>
    internal async ValueTask<bool> WaitAsync(StoreCall call)
    {
        ulong position;
        while ((position = await EnqueueAsync(call).ConfigureAwait(false)) > 1 && !call.IsOver)
        {
            var pause = TimeSpan.FromMilliseconds(ulong.Min(position - 1, PollMaxMs));
            await call.TryWaitAsync(Task.Delay(pause, call.Router.Time, call.Cancellation)).ConfigureAwait(false);
        }

        return position > 0;
    }

    /// <summary>Waits after a lost attempt, if there is a queue or it has lost often enough to start one.</summary>
    /// <returns>False if it has no place, so that it must back off instead.</returns>
    internal ValueTask<bool> WaitToRetryAsync(StoreCall call, int losses) =>
        losses >= LossesMax || _wasBehind || _groups is not null ? WaitAsync(call) : new(false);

    /// <summary>A transaction that cannot be run again waits before it reads, so that it does not read what older
    /// callers are about to overwrite. It then leaves, because it may be dropped without a commit.</summary>
    internal async ValueTask WaitToReadAsync(StoreCall call, IEnumerable<KeyRange> ranges)
    {
        if (CanRetry || _groups is not null || client.Contended.IsEmpty)
        {
            return;
        }

        Want([.. ranges.Select(static range => new RangeCheck(range, 0))], []);
        try
        {
            _ = await IsBehindAsync(call).ConfigureAwait(false) && await WaitAsync(call).ConfigureAwait(false);
        }
        finally
        {
            await call.TryWaitAsync(LeaveAsync()).ConfigureAwait(false);
        }
    }

    /// <summary>Gives up its places in the background. One that this misses expires.</summary>
    /// <param name="committedIn">The group whose commit has removed the place there.</param>
    internal Task LeaveAsync(uint? committedIn = null)
    {
        if (_groups is not { } groups)
        {
            return Task.CompletedTask;
        }

        _groups = null;
        StoreCall call = client.NewCall(CancellationToken.None);
        var leave = new StoreRequest(StoreOperation.Advance) { Owner = _ticket };
        return client.Resolver.Detach(Task.WhenAll(
            groups.Where(group => group != committedIn).Select(group => call.SendAsync(group, leave).AsTask())));
    }

    /// <returns>The worst position, counted from 1; or 0 if no group has reported one.</returns>
    private async ValueTask<ulong> AskAsync(StoreCall call, StoreRequest request)
    {
        if (_ticket == default)
        {
            _ticket = new LockOwner(new RequestId(default, began, 1 + (ulong)(call.Router.NewId() % int.MaxValue)), 0);
        }

        IGrouping<uint, Participant>[] groups =
            [.. Participant.Divide(call.Router, _checks, _writes).GroupBy(static part => part.Group)];
        if (!request.IsQuery)
        {
            (_groups ??= []).UnionWith(groups.Select(static parts => parts.Key));
        }

        return (await Task.WhenAll(groups.Select(AskOneAsync)).ConfigureAwait(false)).DefaultIfEmpty().Max();

        async Task<ulong> AskOneAsync(IGrouping<uint, Participant> parts)
        {
            RangeCheck[] claims =
                [.. parts.SelectMany(part => WaitQueue.ClaimsOf(part.Checks, part.Writes, groups.Length > 1))];
            (_, StoreReply? reply) = await call.SendAsync(parts.Key, request with { Owner = _ticket, Checks = claims })
                .ConfigureAwait(false);
            client.Contended.Learn(reply);
            if (request.IsQuery && reply is { Locks: [] })
            {
                client.Contended.Forget(claims);
            }

            return reply?.Timestamp ?? 0;
        }
    }
}
