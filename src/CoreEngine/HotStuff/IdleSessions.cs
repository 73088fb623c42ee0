using CoreEngine.Context;
using CoreEngine.Loop;
using CoreEngine.Model;
using CoreEngine.Protocol.Sessions;
using CoreEngine.Protocol.Time;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.HotStuff;

/// <summary>Proposes the expiry of idle sessions, and the ticks of the <see cref="KeyClock"/>. Every member does, since
/// a faulty leader might not.</summary>
/// <remarks>The log's timestamps decide whether a session expires, so early or repeated proposals do nothing.</remarks>
internal sealed class IdleSessions(ShardContext shard, GroupRuntime group)
{
    private const long PeriodNs = 1_000_000_000;
    private const int ExpiriesMax = 64;

    private long _dueAt;
    private LogTime _time;

    /// <param name="obstacle">Why this replica cannot submit batches, or default.</param>
    internal void Expire(Refusal obstacle)
    {
        if (shard.Now < _dueAt || obstacle.Code != RefusalCode.None || !group.Applier.IsIdle)
        {
            return;
        }

        _dueAt = shard.Now + PeriodNs;
        ulong nowMs = (ulong)(_time.Advance(shard.Now, shard.WallNs, lastStamp: 0, isLeader: true) / 1_000_000);
        if (group.Sessions.Keys is { Count: > 0 } keys && group.Sessions.Table.Clock is { IsRunning: true } clock
            && clock.LastMs < keys.LastExpiryMs && clock.LastMs + KeyClock.SignedTickMs <= nowMs)
        {
            _ = group.Queue.TryEnqueue(0, KeyClock.Entry, default);
        }

        // A clock jump makes every session look idle. Each gets a whole timeout to show that it is not.
        long sinceJumpMs = _time.JumpedAtNs == 0 ? long.MaxValue : (shard.Now - _time.JumpedAtNs) / 1_000_000;
        for (int i = 0, proposed = 0; i < group.Sessions.Open && proposed < ExpiriesMax; i++)
        {
            ClientSession session = group.Sessions.Table[i];
            var expiry = EntryIdentity.OfControl(SessionControl.Expire, session.Id, 0);
            bool isIdle = SessionTable.IdleAt(session) <= nowMs && sinceJumpMs >= session.TimeoutMs;
            proposed += isIdle && group.Queue.TryEnqueue(0, expiry, default) ? 1 : 0;
        }
    }
}
