using System;
using CoreEngine.Context;
using CoreEngine.Loop;
using CoreEngine.Model;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Raft;
using CoreEngine.Protocol.Sessions;
using CoreEngine.Protocol.Time;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Raft;

/// <summary>On the leader, starts the <see cref="KeyClock"/> and proposes to expire idle sessions. The log's timestamps
/// decide the outcome.</summary>
internal sealed class SessionExpiry(ShardContext shard, GroupRuntime group, IRaftCore core)
{
    private const long PeriodNsMin = 200_000_000;
    private const long PeriodNsMax = 1_000_000_000;
    private const int ExpiriesMax = 64;
    private const int BatchBytes = ProposalReader.HeaderBytes + EntryIdentity.BytesMax;

    /// <summary>With so many keys, a group without a configured limit prepares to outgrow the smallest table.</summary>
    private const int BusyKeys = 1024;

    private long _nextScanNs;

    /// <summary>When the leader scans next. Monotonic nanoseconds.</summary>
    internal long Deadline =>
        (group.Sessions.Open == 0 && !NeedsKeyClock) || core.Status.Role != Role.Leader
            ? long.MaxValue
            : _nextScanNs;

    private bool NeedsKeyClock => group.Configuration.Level >= FeatureLevels.Secrets
        && group.Sessions.Keys is { Count: > 0 } && !group.Sessions.Table.Clock.IsRunning;

    /// <summary>The feature level that the group's idempotency keys need; 0 if any will do.</summary>
    internal static int KeyLevelOf(GroupRuntime runtime) => (runtime.Options.KeyScale, runtime.Sessions.Keys) switch
    {
        // The documents' control group must not reach the level of packed names before it needs them.
        (_, { Count: > 0 }) when !runtime.Context.IsInternal => FeatureLevels.Secrets,
        ( > KeyCapacity.DefaultScale, _) => FeatureLevels.Releases,
        (null, not null) when runtime.Sessions.GrownKeyScale > 0 => FeatureLevels.Releases,
        ( > 0, _) or (_, { HasMixedRetentions: true }) or (null, { Count: >= BusyKeys }) => FeatureLevels.KeyExpiry,
        _ => 0,
    };

    /// <summary>Looks for idle sessions when it is time. Returns true when an entry was proposed.</summary>
    internal bool Expire()
    {
        core.RequestLevel(KeyLevelOf(group));
        if (shard.Now < Deadline)
        {
            return false;
        }

        _nextScanNs = shard.Now + PeriodNsMin;
        if (!group.Applier.IsIdle || shard.IsLogFull)
        {
            return false;
        }

        SessionTable table = group.Sessions.Table;
        LogTime time = core.Time;
        ulong nowMs = (ulong)(time.NowNs / 1_000_000);

        // A clock jump makes every session look idle. Each gets a whole timeout to show that it is not.
        long sinceJumpMs = time.JumpedAtNs == 0 ? long.MaxValue : (shard.Now - time.JumpedAtNs) / 1_000_000;
        ulong earliestMs = ulong.MaxValue;
        int proposed = NeedsKeyClock && Propose(KeyClock.Entry) ? 1 : 0;
        for (int i = 0; i < table.Count && proposed < ExpiriesMax; i++)
        {
            ulong idleMs = SessionTable.IdleAt(table[i]);
            earliestMs = ulong.Min(earliestMs, idleMs);
            proposed += idleMs <= nowMs && sinceJumpMs >= table[i].TimeoutMs && Propose(table[i].Id) ? 1 : 0;
        }

        // No existing session can expire sooner, and a new one cannot within the longest scan period.
        long remainingNs = earliestMs <= nowMs ? 0 : (long)ulong.Min(earliestMs - nowMs, int.MaxValue) * 1_000_000;
        _nextScanNs = shard.Now + long.Clamp(remainingNs, PeriodNsMin, PeriodNsMax);
        return proposed > 0;
    }

    private bool Propose(ulong session) => EntryIdentity.OfControl(SessionControl.Expire, session, 0) is var expiry
        && RaftDriver.Of(group).Executions?.TryExpire(expiry) != false && Propose(expiry);

    private bool Propose(EntryIdentity control)
    {
        Span<byte> batch = stackalloc byte[BatchBytes];
        ProposalReader.Write(batch, default, control, default);
        return core.Propose(new ProposalReader(batch), group.Outputs).Accepted > 0;
    }
}
