using System;
using System.Collections.Generic;
using System.Linq;

namespace CoreEngine.Recipes.Storage;

/// <summary>Executes the commands of <see cref="StoreOperation"/> for keys that the group owns.</summary>
internal static class StoreCommands
{
    private static readonly StoreReply Ok = new(StoreStatus.Ok);

    internal static StoreReply Execute(
        StoreState state, StoreRequest request, EntryCoordinate entry, ulong stamp, IKeyOwnership ownership) =>
        request.Operation switch
        {
            StoreOperation.Commit => StoreQueries.FindDecision(state, request) ?? Commit(state, request, entry),
            StoreOperation.Prepare => Prepare(state, request, entry),
            StoreOperation.Abort =>
                StoreQueries.FindDecision(state, request) ?? Abort(state, request, entry, StoreStatus.Aborted),
            StoreOperation.Resolve => Resolve(state, request, ownership),
            StoreOperation.Finish => Finish(state, request),
            StoreOperation.Advance => Advance(state, request),
            _ => Pin(state, request, stamp),
        };

    private static StoreReply Commit(StoreState state, StoreRequest request, EntryCoordinate entry)
    {
        bool hasParticipants = request.Prepares.Length > 0;
        if (hasParticipants && state.Decisions.UnfinishedCount >= state.Limits.UnfinishedMax)
        {
            return new StoreReply(StoreStatus.Busy);
        }

        if (FindObstacle(state, request) is { } obstacle)
        {
            return obstacle.Status is StoreStatus.Conflict or StoreStatus.TooOld
                ? Abort(state, request, entry, obstacle.Status)
                : obstacle;
        }

        ulong timestamp = state.Tick(request.Timestamp);
        for (int i = 0; i < request.Writes.Count; i++)
        {
            // The transaction has an intent here if the key was prepared elsewhere and has moved since.
            (StoreKey key, byte[]? value) = request.Writes[i];
            if (state.Locks.Intents.Find(key) is { } own)
            {
                state.Locks.Release(own, own.Range);
            }

            state.Versions.Append(key, new KeyVersion(timestamp, value));
        }

        KeyRange? unfinished = hasParticipants ? request.Range : null;
        var decision = new Decision(request.Owner, StoreStatus.Ok, timestamp, entry, request.Prepares, unfinished);
        state.Decisions.Add(decision);
        return StoreReply.Of(decision);
    }

    private static StoreReply Abort(StoreState state, StoreRequest request, EntryCoordinate entry, StoreStatus reason)
    {
        var decision = new Decision(request.Owner, reason, state.Clock, entry, [], null);
        state.Decisions.Add(decision);
        return StoreReply.Of(decision);
    }

    private static StoreReply Prepare(StoreState state, StoreRequest request, EntryCoordinate entry)
    {
        if (FindObstacle(state, request) is { } obstacle)
        {
            return obstacle;
        }

        // An intent also protects a read of its key.
        HashSet<StoreKey> written = [.. request.Writes.Select(static write => write.Key)];
        KeyRange[] reads =
        [
            .. request.Checks.Select(static check => check.Range)
                .Where(range => !range.IsSingleKey || !written.Contains(range.Start)),
        ];
        if (state.Locks.Bytes >= state.Limits.LockBytesMax
            || (reads.Length > 0 && state.Locks.ReadLockCount >= state.Limits.ReadLocksMax))
        {
            return new StoreReply(StoreStatus.Busy);
        }

        ulong timestamp = state.Tick();
        foreach ((StoreKey key, byte[]? value) in request.Writes)
        {
            state.Locks.Add(new KeyLock(request.Owner, KeyRange.Of(key), timestamp, IsIntent: true, value));
        }

        foreach (KeyRange range in reads)
        {
            state.Locks.Add(new KeyLock(request.Owner, range, timestamp, IsIntent: false, null));
        }

        return Ok with { Timestamp = timestamp, Entry = entry };
    }

    /// <summary>Returns why a request's checks and writes cannot be accepted now, or null if they can.</summary>
    private static StoreReply? FindObstacle(StoreState state, StoreRequest request)
    {
        if (IsTooFarAhead(state, request.Owner.Id.Timestamp))
        {
            return new StoreReply(StoreStatus.ClockSkew);
        }

        KeyLock? blocker = null;
        for (int i = 0; i < request.Checks.Count; i++)
        {
            if (state.Versions.Validate(request.Checks[i]) is var status and not StoreStatus.Ok)
            {
                return new StoreReply(status);
            }

            blocker ??= state.Locks.FindReadBlocker(request.Checks[i].Range, HybridTime.Max, request.Owner);
        }

        for (int i = 0; i < request.Writes.Count; i++)
        {
            if (state.IsFull && request.Writes[i].Value is not null)
            {
                return new StoreReply(StoreStatus.Full);
            }

            blocker ??= state.Locks.FindWriteBlocker(request.Writes[i].Key, request.Owner);
        }

        return blocker is null ? null : StoreReply.Of(blocker);
    }

    private static StoreReply Resolve(StoreState state, StoreRequest request, IKeyOwnership ownership)
    {
        // Later writes to what the transaction read or wrote must follow it, whatever this group's wall clock says.
        state.AdvanceClock(request.Timestamp);
        foreach (KeyLock held in state.Locks.Of(request.Owner))
        {
            KeyRange released = ownership.Owns(held.Range) ? held.Range : request.Range;
            if (!released.Overlaps(held.Range))
            {
                continue;
            }

            // An intent above the commit timestamp comes from a duplicate prepare that arrived after the resolution.
            if (held.IsIntent && held.Timestamp <= request.Timestamp)
            {
                // The value is copied, because a snapshot that is being written may have the intent.
                state.Versions.Append(held.Range.Start, new KeyVersion(request.Timestamp, held.Value?.ToArray()));
            }

            state.Locks.Release(held, released);
        }

        return Ok;
    }

    private static StoreReply Finish(StoreState state, StoreRequest request)
    {
        if (state.Decisions.Find(request.Owner.Id) is { Unfinished: not null } decision)
        {
            state.Decisions.Remove(decision);
            state.Decisions.Add(decision with { Unfinished = null });
        }

        return Ok;
    }

    private static StoreReply Advance(StoreState state, StoreRequest request)
    {
        if (IsTooFarAhead(state, request.Timestamp))
        {
            return new StoreReply(StoreStatus.ClockSkew);
        }

        state.AdvanceClock(request.Timestamp);
        return Ok;
    }

    private static StoreReply Pin(StoreState state, StoreRequest request, ulong stamp)
    {
        ulong nonce = request.Owner.Id.Nonce;
        var duration = TimeSpan.FromMilliseconds(request.Limit);
        state.Pins.RemoveAll(pin => pin.Nonce == nonce);
        if (duration == TimeSpan.Zero)
        {
            return Ok;
        }

        StoreStatus status = duration > StoreLimits.PinDurationMax ? StoreStatus.Malformed
            : IsTooFarAhead(state, request.Timestamp) ? StoreStatus.ClockSkew
            : request.Timestamp < state.Versions.Horizon ? StoreStatus.TooOld
            : state.Pins.Count >= state.Limits.PinsMax ? StoreStatus.Busy
            : StoreStatus.Ok;
        if (status == StoreStatus.Ok)
        {
            state.AdvanceClock(request.Timestamp);
            state.Pins.Add(new SnapshotPin(nonce, request.Timestamp, stamp + HybridTime.Of(duration)));
        }

        return new StoreReply(status);
    }

    internal static bool IsTooFarAhead(StoreState state, ulong timestamp) =>
        timestamp > state.Clock + HybridTime.Of(StoreLimits.ClockSkewMax);
}
