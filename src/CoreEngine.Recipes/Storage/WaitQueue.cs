using System;
using System.Collections.Generic;
using System.Linq;

namespace CoreEngine.Recipes.Storage;

/// <summary>The callers that wait for contended keys of one group, oldest first.</summary>
/// <remarks>It is advisory: it changes replies only, and is in neither the digest nor a snapshot. Callers take their
/// places through the log, so that every replica can answer <see cref="StoreOperation.FindTurn"/>. A claim travels as a
/// check whose Since is <see cref="Reads"/>, <see cref="Writes"/> or both.</remarks>
internal sealed class WaitQueue
{
    internal const int ClaimsMax = 2048;

    /// <summary>How long a place lasts after it was last taken.</summary>
    internal static readonly TimeSpan Lease = TimeSpan.FromSeconds(2);

    private const ulong Reads = 1;
    private const ulong Writes = 2;
    private const int PlaceClaimsMax = 64;

    /// <summary>Of more reads or writes than this, only the contended ones are claimed.</summary>
    private const int ExactClaimsMax = 16;

    /// <summary>More reads or writes than this travel as the one range that covers them.</summary>
    private const int SentClaimsMax = 1024;

    /// <summary>Ordered by ticket.</summary>
    private readonly List<Claim> _claims = [];

    /// <summary>The latest stamp, or later if a waiter has measured more time, since stamps stand still after a
    /// leader's clock was ahead.</summary>
    private ulong _now;

    internal int Count => _claims.Count;

    /// <summary>Returns the claims of a transaction's keys.</summary>
    /// <param name="checks">What it read.</param>
    /// <param name="writes">What it writes.</param>
    /// <param name="hasIntents">Whether its writes lock their keys. Otherwise they do not hinder other writes.</param>
    internal static RangeCheck[] ClaimsOf(
        IReadOnlyList<RangeCheck> checks, IReadOnlyList<KeyWrite> writes, bool hasIntents = false)
    {
        return
        [
            .. Claims([.. checks.Select(static check => check.Range)], Reads),
            .. Claims([.. writes.Select(static write => KeyRange.Of(write.Key))], hasIntents ? Reads | Writes : Writes),
        ];

        static IEnumerable<RangeCheck> Claims(KeyRange[] ranges, ulong access) => ranges.Length > SentClaimsMax
            ? [new RangeCheck(ranges.Aggregate(static (a, b) => a.Cover(b)), access)]
            : ranges.Select(range => new RangeCheck(range, access));
    }

    /// <summary>Reduces a waiter's many claims to the keys that are locked, or have changed since it began. If those
    /// are many too, it could not finish without the whole range.</summary>
    internal static StoreRequest Narrow(StoreRequest request, StoreState state)
    {
        bool isWaiter = request.Operation is StoreOperation.Advance or StoreOperation.FindTurn;
        return isWaiter && request.Checks.Count > ExactClaimsMax
            ? request with { Checks = [.. request.Checks.GroupBy(static claim => claim.Since).SelectMany(Reduce)] }
            : request;

        IEnumerable<RangeCheck> Reduce(IGrouping<ulong, RangeCheck> claims) =>
            claims.Count() <= ExactClaimsMax ? claims
            : claims.Where(IsContended).Take(ExactClaimsMax + 1).ToArray() is { Length: <= ExactClaimsMax } few ? few
            : [new(claims.Select(static it => it.Range).Aggregate(static (a, b) => a.Cover(b)), claims.Key)];

        bool IsContended(RangeCheck claim) => state.Locks.In(claim.Range).Any()
            || state.Versions.Validate(new(claim.Range, request.Owner.Id.Timestamp)) == StoreStatus.Conflict;
    }

    /// <summary>Follows a command that has been executed, and adds to its reply what its caller should know.</summary>
    internal StoreReply Observe(StoreRequest request, StoreReply reply, ulong stamp)
    {
        if (request is { Operation: StoreOperation.Advance, Owner.Id.Nonce: not 0 })
        {
            Take(request, stamp);
            return reply with { Timestamp = PositionOf(request) };
        }

        if (Count == 0 || request.Operation is not (StoreOperation.Commit or StoreOperation.Prepare))
        {
            return reply;
        }

        Remove(reply.Decisions is [{ Status: StoreStatus.Ok }] ? (ulong)request.Limit : 0, stamp);
        return reply.Status is StoreStatus.Ok or StoreStatus.Decided
            ? reply with { Locks = FindContended(ClaimsOf(request.Checks, request.Writes)) }
            : reply;
    }

    /// <summary>Whether a write must pass <see cref="Observe"/>: its key is claimed, or a place has expired.</summary>
    internal bool MustObserve(StoreKey key, ulong stamp)
    {
        foreach (Claim claim in _claims)
        {
            if (claim.Range.Contains(key) || claim.TakenAt < HybridTime.Before(stamp, Lease))
            {
                return true;
            }
        }

        return false;
    }

    internal StoreReply FindTurn(StoreRequest request) =>
        new(StoreStatus.Ok) { Timestamp = PositionOf(request), Locks = FindContended(request.Checks) };

    private void Take(StoreRequest request, ulong stamp)
    {
        RequestId ticket = request.Owner.Id;
        ulong waited = HybridTime.Of(TimeSpan.FromMilliseconds(request.Limit));
        Claim earlier = _claims.Find(claim => claim.Ticket == ticket);
        Remove(ticket.Nonce, earlier.TakenAt == 0 ? stamp : ulong.Max(stamp, earlier.TakenAt + waited));
        _claims.InsertRange(
            _claims.FindLastIndex(claim => claim.Ticket.IsOlderThan(ticket)) + 1,
            request.Checks.Take(PlaceClaimsMax).Select(check => new Claim(ticket, check.Range, check.Since, _now)));

        // The youngest lose their places, and get them back at a later renewal.
        _claims.RemoveRange(int.Min(Count, ClaimsMax), int.Max(Count - ClaimsMax, 0));
    }

    /// <summary>Removes one ticket's place, and those that have expired.</summary>
    private void Remove(ulong nonce, ulong now)
    {
        _now = ulong.Max(_now, now);
        ulong expired = HybridTime.Before(_now, Lease);
        _claims.RemoveAll(claim => claim.Ticket.Nonce == nonce || claim.TakenAt < expired);
    }

    /// <summary>Returns 1 plus the number of older tickets whose claims conflict with the request's, or 1
    /// if it may pass them.</summary>
    private ulong PositionOf(StoreRequest request)
    {
        (ulong position, ulong counted) = (1, 0);
        foreach (Claim claim in _claims.TakeWhile(claim => claim.Ticket.IsOlderThan(request.Owner.Id)))
        {
            if (claim.Ticket.Nonce != counted && claim.Meets(request.Checks, mustConflict: true))
            {
                (position, counted) = (position + 1, claim.Ticket.Nonce);
            }
        }

        return position > 1 && CanPass(request) ? 1 : position;
    }

    /// <summary>Whether each older ticket that conflicts with the request must itself wait, so that the keys would
    /// be idle. The oldest ticket never waits, so it is never passed.</summary>
    private bool CanPass(StoreRequest request)
    {
        List<RangeCheck> inUse = [];
        for (int start = 0, end = 0; start < Count && _claims[start].Ticket.IsOlderThan(request.Owner.Id); start = end)
        {
            (bool waits, bool conflicts) = (false, false);
            for (; end < Count && _claims[end].Ticket.Nonce == _claims[start].Ticket.Nonce; end++)
            {
                waits |= _claims[end].Meets(inUse, mustConflict: true);
                conflicts |= _claims[end].Meets(request.Checks, mustConflict: true);
            }

            if (conflicts && !waits)
            {
                return false;
            }

            inUse.AddRange(waits ? [] : _claims[start..end].Select(static it => new RangeCheck(it.Range, it.Access)));
        }

        return true;
    }

    /// <summary>Returns the oldest claim on some of the keys, if there is one, in the form of a lock.</summary>
    private KeyLock[] FindContended(IReadOnlyList<RangeCheck> claims) =>
        _claims.FindIndex(claim => claim.Meets(claims, mustConflict: false)) is >= 0 and var first
            ? [new KeyLock(default, _claims[first].Range, 0, IsIntent: false, null)]
            : [];

    private readonly record struct Claim(RequestId Ticket, KeyRange Range, ulong Access, ulong TakenAt)
    {
        internal bool Meets(IReadOnlyList<RangeCheck> others, bool mustConflict)
        {
            for (int i = 0; i < int.Min(others.Count, PlaceClaimsMax); i++)
            {
                if ((!mustConflict || (Access | others[i].Since) == (Reads | Writes))
                    && Range.Overlaps(others[i].Range))
                {
                    return true;
                }
            }

            return false;
        }
    }
}
