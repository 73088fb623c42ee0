using CoreEngine.Context;
using CoreEngine.Loop;
using CoreEngine.Model;
using CoreEngine.Protocol.Sessions;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.HotStuff;

/// <summary>Proposes the expiry of idle sessions. Every member does, since a faulty leader might not.</summary>
/// <remarks>The log's timestamps decide whether a session expires, so early or repeated proposals do nothing.</remarks>
internal sealed class IdleSessions(ShardContext shard, GroupRuntime group)
{
    private const long PeriodNs = 1_000_000_000;
    private const int ExpiriesMax = 64;

    private long _dueAt;

    /// <param name="obstacle">Why this replica cannot submit batches, or default.</param>
    internal void Expire(Refusal obstacle)
    {
        if (shard.Now < _dueAt || obstacle.Code != RefusalCode.None || !group.Applier.IsIdle)
        {
            return;
        }

        _dueAt = shard.Now + PeriodNs;
        ulong nowMs = (ulong)(shard.WallNs / 1_000_000);
        for (int i = 0, proposed = 0; i < group.Sessions.Open && proposed < ExpiriesMax; i++)
        {
            ClientSession session = group.Sessions.Table[i];
            var expiry = EntryIdentity.OfControl(SessionControl.Expire, session.Id, 0);
            proposed += SessionTable.IdleAt(session) <= nowMs && group.Queue.TryEnqueue(0, expiry, default) ? 1 : 0;
        }
    }
}
