using System;
using System.Buffers;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Recipes.Sharding;
using CoreEngine.Recipes.Storage;

namespace CoreEngine.Recipes.Transactions;

/// <summary>The requests of one operation, which share a deadline and a backoff.</summary>
internal sealed class StoreCall(
    IStoreRouter router, ClientClock clock, TimeSpan timeout, CancellationToken cancellationToken)
{
    private const int PauseMaxMs = 50;
    private const int SmallReplyBytes = 64;

    /// <summary>Parallel requests share it, so it is boxed to be replaced atomically.</summary>
    private object? _cause;

    private int _backoffs;
    private int _pauses;

    internal IStoreRouter Router => router;

    internal CancellationToken Cancellation => cancellationToken;

    internal long Start { get; init; } = router.Time.GetTimestamp();

    internal bool IsOver => router.IsClosed || router.Time.GetElapsedTime(Start) >= timeout;

    /// <summary>The engine's last refusal of a request, or <c>default</c>.</summary>
    internal Refusal Cause => _cause is Refusal cause ? cause : default;

    /// <summary>The time until the deadline, rounded up to a timer's milliseconds.</summary>
    internal TimeSpan Left => TimeSpan.FromMilliseconds(Math.Ceiling(Until(timeout).TotalMilliseconds));

    /// <summary>How long a call may take. The margin lets one that has run out of time settle its outcome.</summary>
    internal static TimeSpan LimitOf(TimeSpan timeout) => timeout + (timeout / 20);

    /// <summary>Whether an ID is of another history. One that names none is if it predates this client and history.
    /// </summary>
    internal async ValueTask<bool> HasLeftAsync(TransactionId id)
    {
        bool isUnnamed = id.History == 0 && id.Value.Timestamp < clock.Start;
        ulong history = isUnnamed ? ulong.MaxValue : id.History;
        bool late = router.History != 0 && router.History != history;
        return await EndInTimeAsync(router.HasLeftAsync(history, cancellationToken), late).ConfigureAwait(false)
            && (!isUnnamed || id.Value.Timestamp < HybridTime.StartOf(router.History));
    }

    /// <summary>The reason for giving up after a reply, or after none.</summary>
    internal StoreRefusal RefusalOf(StoreReply? reply) => reply?.Status switch
    {
        _ when router.IsClosed => StoreRefusal.Closed,
        null => Refusals.Unavailable.Because(Cause, "A group did not serve the call in time."),
        StoreStatus.Locked => Refusals.Of(StoreStatus.Locked).Because(Cause, "A key's lock was not released in time."),
        { } status => Refusals.Of(status),
    };

    internal void Note(Refusal refusal)
    {
        if (refusal.Code != RefusalCode.None)
        {
            _cause = StoreRefusal.Latest(Cause, refusal);
        }
    }

    /// <summary>Makes one attempt. The reply is null unless the outcome is Applied.</summary>
    /// <remarks>A leader that pauses after reading its clock stamps a newer request with that old time, and so does one
    /// whose clock is slow. A request that is refused for clock skew is therefore sent once more, with the time of a
    /// majority.</remarks>
    internal async ValueTask<(GroupOutcome Outcome, StoreReply? Reply)> SendAsync(uint group, StoreRequest request)
    {
        cancellationToken.ThrowIfCancellationRequested();
        ReadOnlyMemory<byte> bytes = request.Encode(clock.Groups);
        if (bytes.Length > StoreLimits.RequestBytesMax || request.Checks.Count > StoreLimits.RequestChecksMax)
        {
            return (GroupOutcome.Applied, new StoreReply(StoreStatus.TooLarge));
        }

        int replyBytes = request.Operation is StoreOperation.Commit or StoreOperation.Prepare or StoreOperation.Abort
            ? StoreLimits.CommandReplyBytesMax
            : SmallReplyBytes;
        for (bool isRepeat = false; ; isRepeat = true)
        {
            ArrayBufferWriter<byte>? page =
                request is { Operation: StoreOperation.Read, Limit: > 1 } ? PageBuffers.Rent() : null;
            ValueTask<GroupReply> attempt = request.IsQuery
                ? router.SendAsync(
                    new(CallKind.Query, group, DataCommands.Storage(bytes.Span)) { Reply = page }, cancellationToken)
                : router.ProposeAsync(group, bytes, replyBytes, cancellationToken);
            GroupReply reply = await EndInTimeAsync(attempt, late: new(GroupOutcome.Unknown)).ConfigureAwait(false);
            StoreReply? decoded = Receive(reply);
            if (page is not null && decoded is not null)
            {
                PageBuffers.Return(page);
            }

            if (isRepeat || decoded?.Status != StoreStatus.ClockSkew)
            {
                return (reply.Outcome, decoded);
            }

            Task<ulong> poll = router.PollClocksAsync(group, reply.Leader, decoded.Clock, cancellationToken);
            if (!await TryWaitAsync(poll).ConfigureAwait(false))
            {
                return (reply.Outcome, decoded);
            }

            clock.ObserveGroup(await poll.ConfigureAwait(false));
            bytes = request.Encode(clock.Groups);
        }
    }

    /// <summary>Waits for a task until the deadline.</summary>
    /// <returns>False if the task is still running.</returns>
    internal async ValueTask<bool> TryWaitAsync(Task task)
    {
        await task.WaitAsync(Left, router.Time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (!task.IsCompleted)
        {
            return false;
        }

        await task.ConfigureAwait(false);
        return true;
    }

    /// <summary>Decodes a reply and learns the group's clock. It is null unless the outcome is Applied.</summary>
    internal StoreReply? Receive(GroupReply reply)
    {
        StoreReply? decoded = reply.Outcome == GroupOutcome.Applied ? StoreReply.Decode(reply.Payload.Span) : null;
        clock.ObserveGroup(decoded?.Clock ?? 0);
        Note(reply.Refusal);
        return decoded;
    }

    /// <summary>Repeats a request until the group that owns a key replies.</summary>
    /// <returns>Null if the deadline passed.</returns>
    internal async ValueTask<StoreReply?> AskAsync(StoreKey key, StoreRequest request)
    {
        StoreReply? reply;
        do
        {
            (_, reply) = await SendAsync(router.Locate(key).Group, request).ConfigureAwait(false);
        }
        while (reply is null && await BackOffAsync().ConfigureAwait(false));
        return reply;
    }

    /// <summary>Sends a request for each part of its range, in order, to the part's owner.</summary>
    /// <returns>Null if every reply was Ok; otherwise the reason for stopping.</returns>
    internal async ValueTask<StoreRefusal?> BroadcastAsync(StoreRequest request)
    {
        for (KeyRange? rest = request.Range; rest is { } range;)
        {
            (uint group, KeyRange part) = router.FirstPart(range);
            (_, StoreReply? reply) = await SendAsync(group, request with { Range = part }).ConfigureAwait(false);
            if (reply is { Status: StoreStatus.Ok })
            {
                rest = range.After(part);
            }
            else if (reply is not null || !await BackOffAsync().ConfigureAwait(false))
            {
                StoreRefusal refusal = RefusalOf(reply);
                return reply is null ? refusal with { Message = $"Range {part}: {refusal.Message}" } : refusal;
            }
        }

        return null;
    }

    /// <summary>Refreshes the routes and waits, after an attempt that got no reply.</summary>
    /// <returns>False if the deadline has passed.</returns>
    internal async ValueTask<bool> BackOffAsync()
    {
        // Under overload an attempt takes most of the timeout, so a later one would end as Unknown.
        bool isOverloaded = Cause.Code is RefusalCode.UncommittedFull or RefusalCode.QueueFull;
        if (IsOver || (isOverloaded && router.Time.GetElapsedTime(Start) >= timeout / 4))
        {
            return false;
        }

        await TryWaitAsync(router.BackoffAsync(_backoffs++, cancellationToken).AsTask()).ConfigureAwait(false);
        return true;
    }

    /// <summary>Waits for other transactions: for a random time, whose range doubles with each call.</summary>
    internal Task PauseAsync()
    {
        int range = int.Min(1 << int.Min(_pauses++, 8), PauseMaxMs);
        var pause = TimeSpan.FromMilliseconds(1 + (int)(router.NewId() % (uint)range));
        return Task.Delay(pause, router.Time, cancellationToken);
    }

    private async ValueTask<T> EndInTimeAsync<T>(ValueTask<T> attempt, T late)
    {
        if (attempt.IsCompleted)
        {
            return await attempt.ConfigureAwait(false);
        }

        Task<T> task = attempt.AsTask();
        await ((Task)task).WaitAsync(Until(LimitOf(timeout)), router.Time)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return task.IsCompleted ? await task.ConfigureAwait(false) : late;
    }

    private TimeSpan Until(TimeSpan age) => new(long.Max((age - router.Time.GetElapsedTime(Start)).Ticks, 0));
}
