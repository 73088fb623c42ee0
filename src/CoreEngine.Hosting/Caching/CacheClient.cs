using System;
using System.Buffers;
using System.Collections.Concurrent;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Context;
using CoreEngine.Documents;
using CoreEngine.IO;
using CoreEngine.Model;
using CoreEngine.Threading;
using Microsoft.Extensions.Hosting;

namespace CoreEngine.Hosting.Caching;

/// <summary>Reads and writes the cache's group with retries, and advances its time while it is idle.</summary>
internal sealed class CacheClient(Group group, CacheMachine machine, CacheOptions options, Formation? formation = null)
    : BackgroundService, ICacheAccess
{
    /// <summary>Twice the largest value, so that a write does not evict itself while memory is short.</summary>
    private const long ShortSizeLimitMin = 8 * 1024 * 1024;

    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(20);

    /// <summary>At most one for each write that was ever in flight at once.</summary>
    private readonly ConcurrentQueue<Writer> _idleWriters = new();

    /// <summary>The renewals in flight, which all readers of a key share.</summary>
    private readonly ConcurrentDictionary<string, Lazy<Task<Exception?>>> _renewals = new();

    private readonly Read _level = options.Read.Within(options.Read.Timeout ?? options.Timeout);
    private readonly Lock _gate = new();

    /// <summary>The query that waits for its turn, which new calls join.</summary>
    private CacheQuery? _open;
    private Task _turn = Task.CompletedTask;
    private int _lastCount;

    /// <summary>Log time minus the local clock, which changes only if a receipt contradicts it.</summary>
    private long _skew;

    /// <summary>The latest attempt to remove an earlier history's entries.</summary>
    private Task _clearing = Task.CompletedTask;

    /// <summary>This replica's application has run without the cache, which has therefore missed its removals.
    /// </summary>
    private volatile bool _wasAbsent = machine.Table.Hybrid is not null && AbsencesOf(group).Contains(group.Number);

    private static long WallTime => Ambient.UtcNow.ToUnixTimeMilliseconds();

    /// <summary>Estimates the timestamp that a command would get now.</summary>
    internal long LogTime => long.Max(WallTime + Volatile.Read(ref _skew), machine.ExtrapolatedTime);

    /// <summary>A hybrid cache may have entries whose removals it has missed, or has lost in a restore or a forced
    /// recovery.</summary>
    internal bool IsOutdated => _wasAbsent || (machine.Table.Hybrid is not null && group.History is var history
        && group.OldestHistory < history && machine.ClearedIn != history);

    Task ICacheAccess.WriteAsync(CacheCommand command, ReadOnlySequence<byte> value, CacheCall call) =>
        WriteAsync(command, value, call);

    public async Task<T> ReadAsync<T>(string key, Func<byte[]?, T> select, CacheCall call)
    {
        call.Token.ThrowIfCancellationRequested();
        if (formation is { IsHostStarting: true, IsPending: true })
        {
            await formation.WaitAsync(call).ConfigureAwait(false);
        }

        call = Begin(call) with { IsRead = true };
        int renewals = 0;
        long usedAt = long.MaxValue;
        bool wasRefused = false;
        while (true)
        {
            // After a renewal, this replica is at least as fresh as the first read found it.
            (CacheQuery query, int position) = wasRefused || renewals > 0 || call.IsBlocking
                ? (SendAlone(new(key), renewals > 0 ? Read.Local : _level, call), 0)
                : Join(new(key));
            Task wait = ((Task)query.Result).WaitAsync(call.Token);
            await wait.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            query.Leave();
            call.Token.ThrowIfCancellationRequested();
            CacheAnswer answer = await query.Result.ConfigureAwait(false);
            wasRefused = answer.Hits is null;
            if (wasRefused)
            {
                await PauseAsync(answer.Refusal, call).ConfigureAwait(false);
                continue;
            }

            (byte[]? value, long deadline, long renewAt) = answer.Hits![position];
            usedAt = long.Min(usedAt, answer.Time);

            // The first renewal may have begun long before this call. The second cannot have.
            if (value is null || renewals == 2 || usedAt < renewAt)
            {
                return select(value);
            }

            // Only the log decides whether the entry has expired, and a renewal advances its time.
            if (!await TryRenewAsync(key, answer.IsDegraded, call).ConfigureAwait(false))
            {
                // The application chose reads that do not wait for a quorum. The next one repeats a failed renewal.
                return select(deadline > usedAt ? value : null);
            }

            renewals++;
        }
    }

    /// <summary>Commits a command, after the leading parts of a large value. It takes effect at most once.</summary>
    /// <returns>The command's log time.</returns>
    internal async Task<long> WriteAsync(CacheCommand command, ReadOnlySequence<byte> value, CacheCall call)
    {
        call.Token.ThrowIfCancellationRequested();
        if (formation is { IsPending: true })
        {
            await formation.WaitAsync(call).ConfigureAwait(false);
        }

        call = call.IsRead ? call : Begin(call);
        Writer writer = _idleWriters.TryDequeue(out Writer? idle) ? idle : new Writer();
        command = command with { Writer = writer.Id, SizeLimit = SizeLimitFor(command, (int)value.Length) };
        command = command with { SparesSessions = group.FeatureLevel >= FeatureLevels.Secrets };
        try
        {
            if (value.Length > CacheCommand.PartBytes)
            {
                command = command with { Part = (byte)((value.Length - 1) / CacheCommand.PartBytes) };
                await StorePartsAsync(command, value, writer, call).ConfigureAwait(false);
                value = value.Slice(command.Part * CacheCommand.PartBytes);
            }

            // After a start, this replica's log time is old, and the deadline would leave no time for repeats.
            if (command.HasDeadline && LogTime - machine.EarliestTime(WallTime) > options.Timeout.TotalMilliseconds / 4)
            {
                await TickAsync(writer, call).ConfigureAwait(false);
            }

            return await CommitAsync(command, value, writer, call).ConfigureAwait(false);
        }
        finally
        {
            _idleWriters.Enqueue(writer);
        }
    }

    /// <summary>Removes all entries if they are outdated. Concurrent callers share one attempt.</summary>
    internal Task ClearIfOutdatedAsync()
    {
        if (!IsOutdated)
        {
            return Task.CompletedTask;
        }

        lock (_gate)
        {
            return _clearing = _clearing.IsCompleted ? Task.Run(ClearAsync) : _clearing;
        }

        async Task ClearAsync()
        {
            // Another replica may have done it, and filled the cache since.
            ReadResult read = await group.ReadAsync(Read.Linearizable.Within(options.Timeout)).ConfigureAwait(false);
            if (IsOutdated && !read.IsGranted)
            {
                throw new TimeoutException($"The cache '{group.Name}' did not answer. {read.Refusal}");
            }

            if (IsOutdated)
            {
                _ = await WriteAsync(new(CacheOperation.RemoveTag, HybridIndex.Wildcard), default, default)
                    .ConfigureAwait(false);
                AbsencesOf(group).Remove(group.Number);
                _wasAbsent = false;
            }
        }
    }

    /// <summary>Removes the parts that certainly took effect. The state ignores one that a later one overtook.
    /// </summary>
    /// <param name="parts">In the order in which they were proposed.</param>
    /// <param name="receipts">Those of the leading parts; null while undecided.</param>
    internal static void RemoveStored(List<int> parts, Receipt?[] receipts)
    {
        ulong earliest = ulong.MaxValue;
        for (int i = receipts.Length - 1; i >= 0 && receipts[i] is { Outcome: not Outcome.Unknown } receipt; i--)
        {
            if (receipt.Outcome == Outcome.Committed && receipt.Coordinate.Index < earliest)
            {
                earliest = receipt.Coordinate.Index;
                parts.RemoveAt(i);
            }
        }
    }

    /// <summary>The leader commits ticks while entries are due, so that they are freed without other writes. It also
    /// clears an outdated cache, because a later snapshot would not show that it is outdated.</summary>
    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        bool IsDue(long time) =>
            _wasAbsent || ((machine.NextDeadline <= time || IsOutdated) && group.Status.Leader == group.Replica);

        if (machine.Table.Hybrid is null)
        {
            // Replicas of 0.6.0 cannot apply a command that spares sessions, and this level excludes them.
            group.Runtime.Inbox.Post(() => group.Runtime.Driver.RequestLevel(FeatureLevels.Secrets), static _ => { });
        }

        Housekeeping idle = group.Runtime.Context.Shard.Housekeeping!;
        while (await idle.UntilAsync(() => IsDue(long.Max(WallTime, LogTime)), stoppingToken).ConfigureAwait(false))
        {
            try
            {
                await ClearIfOutdatedAsync().WaitAsync(stoppingToken).ConfigureAwait(false);
                long time = long.Max(WallTime, LogTime);
                while (IsDue(time))
                {
                    time = await WriteAsync(new(CacheOperation.Tick, ""), default, CacheCall.Async(stoppingToken))
                        .ConfigureAwait(false);
                }
            }
            catch (Exception error) when (error is TimeoutException or InvalidOperationException)
            {
                // The group reports its own outage, and the next tick tries again.
            }
        }
    }

    private static DocumentMarkers AbsencesOf(Group group) =>
        Leftovers.AbsencesOf(group.Runtime.Context.EngineOptions);

    /// <summary>The cache stops growing before other data is refused. The command carries the limit, so all replicas
    /// evict the same entries.</summary>
    private long SizeLimitFor(in CacheCommand command, int bytes)
    {
        HeapBudget budget = group.Runtime.Context.EngineOptions.Budget!;
        bool mayGrow = group.CheckMemory(bytes).Code == RefusalCode.None && budget.Charge(0) < HeapBudget.AmplePercent;
        long least = long.Max(budget.Bytes / 16, ShortSizeLimitMin);
        long size = machine.Table.Size;
        long limit = mayGrow ? options.SizeLimit : long.Min(options.SizeLimit, long.Max(size, least));
        long wanted = size + CacheEntry.SizeOf(command.Key, bytes);
        if (command.Operation == CacheOperation.Set && wanted > limit && wanted <= options.SizeLimit)
        {
            budget.RecordEviction();
        }

        return limit;
    }

    private CacheCall Begin(CacheCall call) =>
        call with { Start = Ambient.Time.GetTimestamp(), Timeout = options.Timeout };

    /// <summary>Adds a key to a query that has not been sent yet, so that the read stays linearizable.</summary>
    private (CacheQuery Query, int Position) Join(CacheKey key)
    {
        lock (_gate)
        {
            if (_open is { IsFull: false })
            {
                return (_open, _open.Join(key));
            }

            // Waiting for a turn would add to the application's own deadline.
            bool isShared = _open is null && options.Read.Timeout is null;
            var query = new CacheQuery(key, isShared ? _lastCount : 1);
            _ = isShared ? SendInTurnAsync(query) : query.SendAsync(group, _level, LogTime);
            return (query, 0);
        }
    }

    /// <summary>Sends a query of its own, which ends with the call's timeout.</summary>
    private CacheQuery SendAlone(CacheKey key, Read level, CacheCall call)
    {
        TimeSpan left = call.Left;
        left = left > RetryDelay ? left : RetryDelay;
        var query = new CacheQuery(key);
        _ = query.SendAsync(group, level.Timeout <= left ? level : level.Within(left), LogTime, call.IsBlocking);
        return query;
    }

    /// <summary>Starts under the lock. The query collects keys until the one before it is vacated.</summary>
    private async Task SendInTurnAsync(CacheQuery query)
    {
        Task turn = _turn;
        (_open, _turn) = (query, query.Vacated);
        await turn.ConfigureAwait(false);
        lock (_gate)
        {
            (_open, _lastCount) = (null, query.Count);
        }

        await query.SendAsync(group, _level, LogTime).ConfigureAwait(false);
    }

    /// <summary>Starts a renewal, and waits for it as long as the read level waits for a quorum.</summary>
    private async Task<bool> TryRenewAsync(string key, bool isDegraded, CacheCall call)
    {
        bool waits = _level.Level == ReadLevel.Linearizable && !isDegraded;
        call = _level.FallbackAge is not null && _level.Timeout < call.Timeout
            ? call with { Timeout = _level.Timeout.Value }
            : call;

        // A shared renewal continues on the thread pool.
        Task<Exception?> renewal = waits && call.IsBlocking
            ? RenewAsync(key, call)
            : _renewals.GetOrAdd(key, NewRenewal).Value;
        if (!waits)
        {
            return false;
        }

        if (_level.FallbackAge is not null)
        {
            await call.WaitAsync(renewal, call.Timeout).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            call.Token.ThrowIfCancellationRequested();
            return renewal.IsCompleted && await renewal.ConfigureAwait(false) is null;
        }

        return await renewal.WaitAsync(call.Token).ConfigureAwait(false) switch
        {
            null => true,
            TimeoutException error => throw new TimeoutException(error.Message, error),
            Exception error => throw new InvalidOperationException(error.Message, error),
        };
    }

    private Lazy<Task<Exception?>> NewRenewal(string key) =>
        new(() => RenewAsync(key, Begin(new() { IsRead = true })));

    /// <summary>Returns its failure, because no reader may be waiting for it.</summary>
    private async Task<Exception?> RenewAsync(string key, CacheCall call)
    {
        try
        {
            await WriteAsync(new(CacheOperation.Renew, key), default, call).ConfigureAwait(false);
            return null;
        }
        catch (Exception error) when (error is TimeoutException or InvalidOperationException)
        {
            return error;
        }
        finally
        {
            if (!call.IsBlocking)
            {
                _renewals.TryRemove(key, out _);
            }
        }
    }

    /// <summary>Proposes the parts together, so that they share their round trips.</summary>
    /// <remarks>A part is repeated with a new sequence, because storing it twice does no harm.</remarks>
    private async Task StorePartsAsync(CacheCommand set, ReadOnlySequence<byte> value, Writer writer, CacheCall call)
    {
        List<int> missing = [.. Enumerable.Range(0, set.Part)];
        CacheCommand part = set with { Operation = CacheOperation.Part, Key = "" };
        Refusal cause = default;
        while (true)
        {
            ulong term = group.Status.Term;
            List<Task<Receipt>> sent = [];
            foreach (int i in missing.TakeWhile(_ => sent is [] || ReceiptOf(sent[^1])?.Outcome != Outcome.Refused))
            {
                part = part with { Part = (byte)(i + 1), Sequence = writer.Next() };
                sent.Add(Propose(part, value.Slice(i * CacheCommand.PartBytes, CacheCommand.PartBytes), call));
            }

            await call.WaitInTermAsync(Task.WhenAll(sent), group, term).ConfigureAwait(false);
            Receipt?[] receipts = [.. sent.Select(ReceiptOf)];
            RemoveStored(missing, receipts);
            if (missing.Count == 0)
            {
                return;
            }

            cause = Array.FindLast(receipts, static it => it is { Outcome: not Outcome.Committed })?.Refusal ?? cause;
            await PauseAsync(cause, call).ConfigureAwait(false);
        }
    }

    private static Receipt? ReceiptOf(Task<Receipt> proposal) => proposal.IsCompleted ? proposal.Result : null;

    private async Task<long> CommitAsync(
        CacheCommand command, ReadOnlySequence<byte> value, Writer writer, CacheCall call)
    {
        Refusal cause = default;

        // While an attempt may be in the log, repeats keep its sequence, and so its deadline.
        List<Task<Receipt>>? open = null;
        while (true)
        {
            if (open is null or [])
            {
                long left = (long)call.Left.TotalMilliseconds;
                command = command with { Sequence = writer.Next(machine.EarliestTime(WallTime) + left) };
            }

            long sentAt = WallTime;
            ulong term = group.Status.Term;
            Task<Receipt> proposal = Propose(command, value, call);
            await call.WaitInTermAsync(proposal, group, term).ConfigureAwait(false);
            if (proposal.IsCompleted)
            {
                Receipt receipt = await proposal.ConfigureAwait(false);
                if (receipt.Outcome == Outcome.Committed)
                {
                    // The command got its timestamp at some point between the send and now.
                    long time = CacheMachine.TimeOf(receipt.Stamp);
                    Volatile.Write(ref _skew, long.Min(long.Max(_skew, time - WallTime), time - sentAt));
                    return time;
                }

                // HotStuff's members reject an overdue command in the same way as an invalid one.
                bool isOverdue = receipt.Refusal.Code == RefusalCode.InvalidCommand && command.HasDeadline;
                cause = isOverdue ? new(RefusalCode.LinkFull, group.Status.Leader) : receipt.Refusal;
            }

            (open ??= []).Add(proposal);
            await PauseAsync(cause, call).ConfigureAwait(false);
            open.RemoveAll(static attempt => ReceiptOf(attempt)?.Outcome == Outcome.Refused);
            if ((open.Count, cause.Code, command.HasDeadline) is (0, RefusalCode.LinkFull, true))
            {
                // It may have been overdue only because this replica's log time is old.
                await TickAsync(writer, call).ConfigureAwait(false);
            }
        }
    }

    private Task<long> TickAsync(Writer writer, CacheCall call) =>
        CommitAsync(new(CacheOperation.Tick, "") { Writer = writer.Id }, default, writer, call);

    private Task<Receipt> Propose(in CacheCommand command, in ReadOnlySequence<byte> value, in CacheCall call)
    {
        int length = command.ValueOffset + (int)value.Length;
        byte[] buffer = ArrayPool<byte>.Shared.Rent(length);
        command.RelativeTo(WallTime, long.Max(LogTime, machine.EarliestTime(WallTime))).Write(value, buffer);
        (Group, ReadOnlyMemory<byte>) state = (group, buffer.AsMemory(0, length));
        Task<Receipt> proposal = call.IsBlocking ? BlockingCall.Start(state, Submit) : Submit(state).AsTask();
        ArrayPool<byte>.Shared.Return(buffer);
        return proposal;

        // With a weaker default for the group, a write could return before reads see it.
        static ValueTask<Receipt> Submit((Group Group, ReadOnlyMemory<byte> Bytes) it) =>
            it.Group.ProposeAsync(it.Bytes.Span, Durability.QuorumDurable);
    }

    /// <summary>Waits before the next attempt, or throws if there is none.</summary>
    private Task PauseAsync(Refusal cause, CacheCall call)
    {
        call.Token.ThrowIfCancellationRequested();
        if (cause.Code != RefusalCode.None && !cause.IsTransient)
        {
            throw new InvalidOperationException($"The cache '{group.Name}' is unavailable. {cause}");
        }

        return !call.IsLate ? call.Delay(RetryDelay) : throw new TimeoutException(
            $"The cache '{group.Name}' did not answer within {options.Timeout}"
            + (call.IsRead ? ". " : "; a write may still take effect. ")
            + (cause.Code == RefusalCode.None ? "No quorum confirmed it." : $"{cause}.")
            + (group.ExplainProgress() is { Failing: not ProgressCondition.None } stall ? $" {stall}" : ""));
    }

    /// <summary>Has one write in flight at a time, so its latest sequence is enough to recognize repeats.</summary>
    private sealed class Writer
    {
        private ulong _sequence;

        internal ulong Id { get; } = Ambient.NextRandom();

        internal ulong Next() => ++_sequence;

        internal ulong Next(long deadline) => _sequence = ulong.Max(_sequence + 1, CacheCommand.SequenceAt(deadline));
    }
}
