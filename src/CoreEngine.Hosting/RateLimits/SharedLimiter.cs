using System;
using System.Buffers.Binary;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.Linq;
using System.Security.Cryptography;
using System.Threading;
using System.Threading.Channels;
using System.Threading.RateLimiting;
using System.Threading.Tasks;
using CoreEngine.Hosting.Caching;
using CoreEngine.Hosting.Farm;
using CoreEngine.IO;
using CoreEngine.Model;

namespace CoreEngine.Hosting.RateLimits;

/// <summary>One policy's limiter. Only the log grants permits, and all waiting requests share the next proposal.
/// </summary>
/// <remarks>A replica that is behind sees too many tokens, so its own state is enough to reject.</remarks>
[SuppressMessage("Reliability", "CA2000", Justification = "a permit holds nothing, and goes to the caller")]
internal sealed class SharedLimiter : PartitionedRateLimiter<string>
{
    internal const int KeyLengthMax = 4096;

    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(20);

    private readonly Engine _engine;
    private readonly IGroup<BucketMachine> _buckets;
    private readonly RateLimitOptions _options;
    private readonly ServiceMonitor _monitor;
    private readonly QuorumWatch _quorum;
    private readonly BucketRule _rule;
    private readonly Channel<Request> _waiting = Channel.CreateBounded<Request>(16 * BucketRule.RequestsMax);
    private readonly BucketTable _localShare = new(capacity: 50_000);

    /// <summary>Log time minus <see cref="Uptime"/>, by the last receipt.</summary>
    private long _offset = Ambient.UtcNow.ToUnixTimeMilliseconds() - Uptime;
    private long _granted;
    private long _rejected;

    internal SharedLimiter(
        Engine engine,
        IGroup<BucketMachine> buckets,
        string name,
        RateLimitOptions options,
        ServiceMonitor monitor)
    {
        (_engine, _buckets, _options, _monitor) = (engine, buckets, options, monitor);
        _quorum = new(engine, buckets.Group, monitor);
        _rule = RuleOf(name, options);
        using (ExecutionContext.SuppressFlow())
        {
            _ = Task.Run(ServeAsync);
        }
    }

    private static long Uptime => (long)Ambient.Time.GetElapsedTime(0).TotalMilliseconds;

    private long LogTime => long.Max(_buckets.Machine.Now, Uptime + Volatile.Read(ref _offset));

    private BucketTable Table => _buckets.Machine.Table;

    internal static BucketRule RuleOf(string name, RateLimitOptions options) => new(
        ulong.CreateTruncating(HashOf(0, name)),
        options.TokenLimit,
        options.TokensPerPeriod,
        (long)Math.Ceiling(options.ReplenishmentPeriod.TotalMilliseconds));

    /// <summary>Checks a request, and returns its bucket.</summary>
    internal static UInt128 KeyOf(in BucketRule rule, string resource, int permitCount)
    {
        ArgumentNullException.ThrowIfNull(resource);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(permitCount, rule.Limit);
        return resource.Length <= KeyLengthMax ? HashOf(rule.Policy, resource) : throw new ArgumentException(
            $"The key has {resource.Length} characters, and the limit is {KeyLengthMax}. Use a hash.",
            nameof(resource));
    }

    /// <summary>Only the permits are the partition's. The totals are those of this instance and policy.</summary>
    public override RateLimiterStatistics GetStatistics(string resource) => new()
    {
        CurrentAvailablePermits = Table.Find(_rule, KeyOf(resource, 0), LogTime).Tokens,
        CurrentQueuedCount = _waiting.Reader.Count,
        TotalSuccessfulLeases = Volatile.Read(ref _granted),
        TotalFailedLeases = Volatile.Read(ref _rejected),
    };

    /// <summary>Takes nothing, because the middleware calls AcquireAsync next.</summary>
    protected override RateLimitLease AttemptAcquireCore(string resource, int permitCount)
    {
        long waitMs = Peek(KeyOf(resource, permitCount), (uint)permitCount);
        return waitMs > 0 || permitCount == 0 ? Permit.Of(waitMs) : Permit.NotAsked;
    }

    protected override ValueTask<RateLimitLease> AcquireAsyncCore(
        string resource, int permitCount, CancellationToken cancellationToken)
    {
        UInt128 key = KeyOf(resource, permitCount);
        long waitMs = Peek(key, (uint)permitCount);
        if (waitMs > 0 || permitCount == 0)
        {
            return new(Counted(Permit.Of(waitMs)));
        }

        var request = new Request(key, (uint)permitCount, cancellationToken);
        return _waiting.Writer.TryWrite(request)
            ? new(request.Task.WaitAsync(cancellationToken))
            : new(Counted(Permit.Overloaded));
    }

    protected override void Dispose(bool disposing)
    {
        _ = _waiting.Writer.TryComplete();
        base.Dispose(disposing);
    }

    /// <summary>Buckets have a fixed size, and a client cannot choose a key that shares another's.</summary>
    private static UInt128 HashOf(ulong policy, string text)
    {
        byte[] bytes = new byte[sizeof(ulong) + (text.Length * sizeof(char))];
        BinaryPrimitives.WriteUInt64LittleEndian(bytes, policy);
        CacheKey.WriteText(text, bytes.AsSpan(sizeof(ulong)));
        return BinaryPrimitives.ReadUInt128LittleEndian(SHA256.HashData(bytes));
    }

    private UInt128 KeyOf(string resource, int permitCount) => KeyOf(_rule, resource, permitCount);

    private long Peek(UInt128 key, uint permits)
    {
        long now = LogTime;
        Bucket bucket = Table.Find(_rule, key, now);
        return _rule.Take(ref bucket, permits, now);
    }

    private Permit Counted(Permit permit)
    {
        _ = Interlocked.Increment(ref permit.IsAcquired ? ref _granted : ref _rejected);
        _monitor.Count(permit.Result);
        return permit;
    }

    private async Task ServeAsync()
    {
        List<Request> batch = [];
        Dictionary<UInt128, Bucket> expected = [];
        while (await Ambient.Adopt(_waiting.Reader.WaitToReadAsync()).ConfigureAwait(false))
        {
            try
            {
                Collect(batch, expected);
                await DecideAsync(batch).ConfigureAwait(false);
            }
            catch (Exception error)
            {
                // The error goes to this batch's callers, and later ones are still served.
                batch.ForEach(request => request.TrySetException(error));
            }

            batch.Clear();
            expected.Clear();
        }
    }

    /// <summary>Marks what the requests before it leave no tokens for, so that a flood does not reach the log.
    /// </summary>
    private void Collect(List<Request> batch, Dictionary<UInt128, Bucket> expected)
    {
        long now = LogTime;
        for (int i = 0; i < BucketRule.RequestsMax && _waiting.Reader.TryRead(out Request? request); i++)
        {
            if (request.Token.IsCancellationRequested)
            {
                continue;
            }

            if (!expected.TryGetValue(request.Key, out Bucket bucket))
            {
                bucket = Table.Find(_rule, request.Key, now);
            }

            request.WaitMs = _rule.Take(ref bucket, request.Permits, now);
            expected[request.Key] = bucket;
            batch.Add(request);
        }
    }

    private async Task DecideAsync(List<Request> batch)
    {
        BucketRule rule = _rule with { HasOwnPool = true };
        if (await _quorum.AskIfNewAsync().ConfigureAwait(false) is not null)
        {
            _monitor.Warn("grants a local share of its limit until every replica has added it", affectsHealth: false);
            GrantLocalShare(batch);
        }
        else if (await TryCommitAsync(rule, batch.FindAll(static it => it.WaitMs == 0)).ConfigureAwait(false))
        {
            batch.ForEach(request => request.SetResult(Counted(Permit.Of(request.WaitMs))));
        }
        else if (_options.UseLocalShareWithoutQuorum)
        {
            GrantLocalShare(batch);
        }
        else
        {
            batch.ForEach(request => request.SetResult(Counted(Permit.NoQuorum)));
        }

        if (Table.IsFull(rule))
        {
            _monitor.Warn("has too many partitions, so new ones share buckets. Use fewer keys or a faster refill");
        }
    }

    /// <summary>Each permit costs one token for every instance.</summary>
    private void GrantLocalShare(List<Request> batch)
    {
        long instances = int.Max(1, _engine.Members.Count);
        foreach (Request request in batch)
        {
            uint cost = (uint)long.Min(_rule.Limit, request.Permits * instances);
            request.SetResult(Counted(Permit.Of(_localShare.Take(_rule, request.Key, cost, Uptime))));
        }
    }

    /// <summary>A repeat after an unknown outcome may take the tokens twice, but never grants twice.</summary>
    /// <returns>False without a quorum.</returns>
    private async Task<bool> TryCommitAsync(BucketRule rule, List<Request> batch)
    {
        Group group = _buckets.Group;
        byte[] command = rule.Encode([.. batch.Select(static it => (it.Key, it.Permits))]);
        var call = new CacheCall { Start = Ambient.Time.GetTimestamp(), Timeout = _options.Timeout };
        while (batch.Count > 0 && !_quorum.IsDown)
        {
            byte[] reply = new byte[batch.Count * sizeof(long)];
            long sentAt = Uptime;
            GroupStatus before = group.Status;
            Task<Receipt> proposal = group.ProposeAsync(command, Durability.QuorumDurable, reply).AsTask();

            // Without a leader the proposal is queued for the next one, so a new term does not mean that it is lost.
            Task wait = before.Leader == 0
                ? call.WaitAsync(proposal, call.Timeout)
                : call.WaitInTermAsync(proposal, group, before.Term);
            await wait.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            Receipt? receipt = proposal.IsCompleted ? await proposal.ConfigureAwait(false) : null;
            if (receipt is { Outcome: Outcome.Committed } committed && committed.WrittenReplyLength == reply.Length)
            {
                Volatile.Write(ref _offset, CacheMachine.TimeOf(committed.Stamp) - sentAt);
                foreach ((int i, Request request) in batch.Index())
                {
                    request.WaitMs = BinaryPrimitives.ReadInt64LittleEndian(reply.AsSpan(i * sizeof(long)));
                }

                return true;
            }

            await Ambient.Delay(RetryDelay).ConfigureAwait(false);
            if (call.IsLate)
            {
                _quorum.Fail(
                    _options.UseLocalShareWithoutQuorum ? "grants a local share of its limit" : "rejects all requests",
                    receipt is { Outcome: Outcome.Refused } it ? $"{it.Refusal}" : "No quorum confirmed a request.");
                break;
            }
        }

        return batch.Count == 0;
    }

    private sealed class Request(UInt128 key, uint permits, CancellationToken token)
        : TaskCompletionSource<RateLimitLease>(TaskCreationOptions.RunContinuationsAsynchronously)
    {
        /// <summary>See <see cref="BucketRule.Take"/>. It holds once the batch has committed.</summary>
        internal long WaitMs { get; set; }

        internal UInt128 Key => key;

        internal uint Permits => permits;

        internal CancellationToken Token => token;
    }
}
