using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Recipes.Sharding;
using CoreEngine.Recipes.Storage;

namespace CoreEngine.Recipes.Transactions;

/// <summary>Commits one transaction: it prepares the keys outside the anchor's group, and then validates, writes and
/// decides in one entry of that group (two-phase commit with the last-agent optimization).</summary>
/// <remarks>It keeps nothing that must survive it. Whenever a group does not own its keys, what is not prepared yet is
/// divided again.</remarks>
internal sealed class Coordinator
{
    /// <summary>Flipped in the hash of writes, it gives a coordinator locks that no other one of its ID shares.
    /// </summary>
    private const ulong PrivateLocksBit = 1UL << 63;

    private readonly StoreClient _client;
    private readonly Transaction? _source;
    private readonly Turn _turn;
    private readonly LockOwner _owner;
    private readonly ulong _history;
    private readonly bool _hasPrivateLocks;
    private readonly List<EntryCoordinate> _prepares = [];

    /// <summary>Where the transaction may hold locks, including where a prepare got no reply.</summary>
    private readonly List<KeyRange> _locked = [];

    private StoreCall _call;
    private IReadOnlyList<RangeCheck> _checks;
    private IReadOnlyList<KeyWrite> _writes;

    /// <summary>The latest round of prepares. It outlives a cancellation, so that the cleanup comes after it.</summary>
    private Task<StoreReply?>? _preparing;

    private int _timesBlocked;

    /// <summary>The lowest commit timestamp, which every prepare raises.</summary>
    private ulong _least;

    /// <summary>Whether a commit with this ID may have been applied, or may still be, without this one knowing.
    /// </summary>
    private bool _isInDoubt;

    /// <param name="client">The client.</param>
    /// <param name="call">The deadline.</param>
    /// <param name="id">The transaction's ID.</param>
    /// <param name="checks">What must be unchanged.</param>
    /// <param name="writes">One write for each key.</param>
    /// <param name="isIdSupplied">Whether the application chose the ID, so that it may have been used before.</param>
    /// <param name="source">The transaction, or null for a plain write.</param>
    internal Coordinator(
        StoreClient client,
        StoreCall call,
        TransactionId id,
        IReadOnlyList<RangeCheck> checks,
        IReadOnlyList<KeyWrite> writes,
        bool isIdSupplied,
        Transaction? source = null)
    {
        ulong hash = 0;
        for (int i = 0; i < writes.Count; i++)
        {
            hash ^= default(StableHash).Add(writes[i].Key.Span).AddValue(writes[i].Value).Value;
        }

        (_client, _call, _checks, _writes, _isInDoubt) = (client, call, checks, writes, isIdSupplied);
        _history = id.History;

        // A leader that pauses stamps an entry with an old time, which could precede a commit that was waited out.
        _least = client.CommitWait is null ? 0 : id.Value.Timestamp;

        // 0.2.0 would take the flipped hash for other writes, but it cannot read an ID that has a history.
        _hasPrivateLocks = !isIdSupplied && _history != 0 && source is { IsIdKnown: true };
        _owner = new LockOwner(id.Value, (hash | 1) ^ (_hasPrivateLocks ? PrivateLocksBit : 0));
        (_source, _turn) = (source, source?.Turn ?? new Turn(client, id.Value.Timestamp));
        _turn.Want(checks, writes);
    }

    private TransactionId Id => new(_owner.Id, _history);

    /// <param name="first">The first attempt of a plain write, if its caller has made one.</param>
    internal async ValueTask<TransactionResult> RunAsync(GroupReply? first = null)
    {
        uint? committedIn = null;
        try
        {
            await _client.Probes.Held.WaitAsync(_call.Cancellation).ConfigureAwait(false);
            TransactionResult result = await CommitAsync(first).ConfigureAwait(false);
            committedIn = result.Certificate?.Decision.Group;
            return result;
        }
        catch (OperationCanceledException) when (_preparing is not null)
        {
            await _client.Resolver.Detach(AbandonAsync(_preparing)).ConfigureAwait(false);
            throw;
        }
        finally
        {
            if (committedIn.HasValue || !_turn.CanRetry)
            {
                await _call.TryWaitAsync(_turn.LeaveAsync(committedIn)).ConfigureAwait(false);
            }
        }
    }

    private async ValueTask<TransactionResult> CommitAsync(GroupReply? first)
    {
        if (_isInDoubt && await _call.HasLeftAsync(Id).ConfigureAwait(false))
        {
            return (await AbortAsync(Refusals.HistoryChanged).ConfigureAwait(false)).InOtherHistory();
        }

        if (first is null && await _turn.IsBehindAsync(_call).ConfigureAwait(false))
        {
            // The callers ahead are likely to overwrite what it has read, so it waits before its next attempt.
            if (_turn.CanRetry && _checks.Count > 0)
            {
                return TransactionResult.Refused(Id, Refusals.Of(StoreStatus.Conflict));
            }

            await _turn.WaitAsync(_call).ConfigureAwait(false);
        }

        for (; ; first = null)
        {
            _call.Cancellation.ThrowIfCancellationRequested();
            uint home = _call.Router.Locate(_owner.Id.Anchor).Group;
            StoreReply? reply = first is { } attempt ? Adopt(attempt)
                : _call.Router.IsAllIn(home, _checks, _writes) ? await DecideAsync(home).ConfigureAwait(false)
                : await (_preparing = PrepareAsync(home)).WaitAsync(_call.Cancellation).ConfigureAwait(false);
            if (reply?.Status is StoreStatus.Decided or StoreStatus.Expired)
            {
                return await ConcludeAsync(reply, null).ConfigureAwait(false);
            }

            if (!await OvercomeAsync(reply).ConfigureAwait(false))
            {
                return await AbortAsync(_call.RefusalOf(reply)).ConfigureAwait(false);
            }
        }
    }

    /// <summary>Takes over an attempt to commit that the caller has made itself.</summary>
    private StoreReply? Adopt(GroupReply attempt)
    {
        StoreReply? reply = _call.Receive(attempt);
        _isInDoubt |= attempt.Outcome == GroupOutcome.Unknown || reply?.Status == StoreStatus.Malformed;
        _client.Contended.Learn(reply);

        // Ok makes it send the commit itself, which deals with clock skew.
        return reply?.Status == StoreStatus.ClockSkew ? new StoreReply(StoreStatus.Ok) : reply;
    }

    /// <summary>Orders what stops a round of prepares: first what is final, then what needs new routes.</summary>
    private static int UrgencyOf(StoreReply? reply) => reply?.Status switch
    {
        StoreStatus.Ok => 0,
        StoreStatus.Busy or StoreStatus.Locked => 1,
        null => 2,
        _ => 3,
    };

    private async ValueTask<StoreReply?> DecideAsync(uint home)
    {
        var commit = new StoreRequest(StoreOperation.Commit)
        {
            Owner = _owner,
            Timestamp = _least,
            Limit = _turn.Number,
            Range = _locked.Count == 0 ? default : _locked.Aggregate(static (a, b) => a.Cover(b)),
            Checks = _checks,
            Writes = _writes,
            Prepares = [.. _prepares],
        };

        // If the wait is cancelled, the commit stays in doubt.
        bool wasInDoubt = _isInDoubt;
        _isInDoubt = true;
        (GroupOutcome outcome, StoreReply? reply) = await _call.SendAsync(home, commit).ConfigureAwait(false);
        _isInDoubt = wasInDoubt || outcome == GroupOutcome.Unknown || reply?.Status == StoreStatus.Malformed;
        _client.Contended.Learn(reply);
        return reply;
    }

    /// <summary>Makes one attempt at each other participant, in parallel.</summary>
    /// <returns>The most urgent reply.</returns>
    private async Task<StoreReply?> PrepareAsync(uint home)
    {
        List<Participant> parts = Participant.Divide(_call.Router, _checks, _writes);
        List<Participant> others = parts.FindAll(part => part.Group != home);
        if (others.Count == 0)
        {
            // The routes have just changed, or a scan spans adjacent ranges of the anchor's group.
            _checks = [.. parts.SelectMany(static part => part.Checks)];
            return new StoreReply(StoreStatus.Ok);
        }

        if (_prepares.Count + others.Count >= StoreLimits.ParticipantsMax)
        {
            return new StoreReply(StoreStatus.TooLarge);
        }

        StoreCall call = _client.NewCall(_call.Start, CancellationToken.None);
        var prepare = new StoreRequest(StoreOperation.Prepare) { Owner = _owner };
        (GroupOutcome Outcome, StoreReply? Reply)[] results = await Task.WhenAll(others.Select(part =>
                call.SendAsync(part.Group, prepare with { Checks = part.Checks, Writes = part.Writes }).AsTask()))
            .ConfigureAwait(false);
        _call.Note(call.Cause);
        foreach ((Participant part, (GroupOutcome outcome, StoreReply? reply)) in others.Zip(results))
        {
            if ((outcome == GroupOutcome.Unknown || reply?.Status == StoreStatus.Ok) && !_locked.Contains(part.Cover))
            {
                _locked.Add(part.Cover);
            }

            if (reply is { Status: StoreStatus.Ok })
            {
                _client.Contended.Learn(reply);
                _prepares.Add(reply.Entry);
                _least = ulong.Max(_least, reply.Timestamp);
                parts.Remove(part);
            }
        }

        _checks = [.. parts.SelectMany(static part => part.Checks)];
        _writes = [.. parts.SelectMany(static part => part.Writes)];
        return results.Select(static result => result.Reply).MaxBy(UrgencyOf);
    }

    /// <returns>Whether to make another attempt.</returns>
    private async ValueTask<bool> OvercomeAsync(StoreReply? reply) => reply switch
    {
        null or { Status: StoreStatus.Busy } => await _call.BackOffAsync().ConfigureAwait(false),
        { Status: StoreStatus.Locked, Locks: [var held] } => await PassAsync(held).ConfigureAwait(false),
        _ => reply.Status == StoreStatus.Ok,
    };

    /// <summary>Clears a lock. After several, it also takes a place, so that no new locks follow.</summary>
    /// <returns>False if the deadline passed.</returns>
    private async ValueTask<bool> PassAsync(KeyLock held)
    {
        // Another coordinator is committing this ID, and its writes would look like a conflict.
        _isInDoubt |= held.Owner.Id == _owner.Id;
        bool hasLocks = _locked.Count > 0;
        if (!await _client.Resolver.ClearAsync(_call, held, hasLocks ? _owner.Id : null).ConfigureAwait(false))
        {
            return false;
        }

        // With locks it must not wait, because an older caller may be waiting for them.
        if (++_timesBlocked >= Turn.LossesMax)
        {
            await (hasLocks ? (Task)_turn.EnqueueAsync(_call).AsTask() : _turn.WaitAsync(_call).AsTask())
                .ConfigureAwait(false);
        }

        return true;
    }

    /// <summary>Frees the keys of a commit whose caller has stopped waiting.</summary>
    private async Task AbandonAsync(Task preparing)
    {
        await preparing.ConfigureAwait(false);
        if (_locked.Count > 0)
        {
            _call = _client.NewCall(CancellationToken.None);
            _ = await AbortAsync(Refusals.Of(StoreStatus.Aborted)).ConfigureAwait(false);
        }
    }

    /// <summary>Records an abort, which also tells whether an earlier attempt committed.</summary>
    private async ValueTask<TransactionResult> AbortAsync(StoreRefusal reason)
    {
        if (_isInDoubt || _locked.Count > 0)
        {
            var abort = new StoreRequest(StoreOperation.Abort) { Owner = _owner };
            StoreReply? reply = await _call.AskAsync(_owner.Id.Anchor, abort).ConfigureAwait(false);
            if (reply?.Status is StoreStatus.Decided or StoreStatus.Expired)
            {
                return await ConcludeAsync(reply, reason).ConfigureAwait(false);
            }
        }

        // The abort is not recorded. Releasing the locks without it is safe only if nobody can commit with them.
        if (!_isInDoubt && _locked.Count > 0 && (_hasPrivateLocks ? Id : _source?.WithdrawId()) is { } id)
        {
            await _call.TryWaitAsync(_client.Resolver.StartCleanup(_owner, null, _locked, finishes: false))
                .ConfigureAwait(false);
            return TransactionResult.Refused(id, reason);
        }

        return _isInDoubt
            ? TransactionResult.Unknown(Id, _call.RefusalOf(null))
            : TransactionResult.Refused(Id, reason);
    }

    /// <param name="reply">Decided or Expired.</param>
    /// <param name="reason">Why this coordinator aborted, if it did.</param>
    private async ValueTask<TransactionResult> ConcludeAsync(StoreReply reply, StoreRefusal? reason)
    {
        Decision? decision = reply.Decisions is [var found] ? found : null;
        if (_locked.Count > 0)
        {
            // If another coordinator of the same ID committed, its locks may be elsewhere. The sweep finishes it.
            bool finishes = decision is { Unfinished: not null } && decision.Prepares.SequenceEqual(_prepares);
            await _call.TryWaitAsync(_client.Resolver.StartCleanup(_owner, decision, _locked, finishes))
                .ConfigureAwait(false);
        }

        if (decision is null)
        {
            StoreRefusal expired = Refusals.Of(StoreStatus.Expired);
            return _isInDoubt ? TransactionResult.Unknown(Id, expired) : TransactionResult.Refused(Id, expired);
        }

        if (decision.Owner.Hash != 0 && ((decision.Owner.Hash ^ _owner.Hash) & ~PrivateLocksBit) != 0)
        {
            return TransactionResult.Refused(Id, Refusals.IdReused);
        }

        _client.Clock.Observe(decision.CommitTimestampOf(decision.Owner));
        return decision.Status != StoreStatus.Ok && reason is { } own
            ? TransactionResult.Refused(Id, own)
            : TransactionResult.Of(Id, decision, _source?.IsSerializable ?? true);
    }
}
