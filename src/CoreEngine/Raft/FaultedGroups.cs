using System;
using System.Collections.Generic;
using CoreEngine.IO.Transport;
using CoreEngine.Loop;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Membership;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Raft;

/// <summary>
/// Wakes the other members of groups that have stopped on this node. Quiescent members rely on node heartbeats, so they
/// would otherwise wait forever for a leader that is gone.
/// </summary>
/// <remarks>A member that does not depend on this replica ignores the notice. Shard's thread only.</remarks>
internal sealed class FaultedGroups(EngineLoop loop)
{
    /// <summary>Groups notified per node heartbeat. The rest follow with later heartbeats.</summary>
    private const int NoticesPerBeatMax = 64;

    /// <summary>Notices for a group that has left the shard. A peer that misses them all has also missed the node's
    /// heartbeats, which wakes it too.</summary>
    private const int NoticesAfterClose = 256;

    private readonly List<Notice> _groups = [];
    private int _next;

    internal void Add(GroupRuntime group)
    {
        if (loop.Shard.GroupsClosed > 0)
        {
            _ = _groups.RemoveAll(old => old.GroupId == group.Id);
        }

        _groups.Add(new Notice(
            group.Id, group.Context.BootId, group.Core.Status.Term, group.IdentityHash, group.Configuration));
    }

    /// <summary>Sends the notices that accompany one node heartbeat.</summary>
    internal void Notify()
    {
        for (int sent = 0; sent < int.Min(NoticesPerBeatMax, _groups.Count); sent++)
        {
            _next = _next + 1 < _groups.Count ? _next + 1 : 0;
            Notice notice = _groups[_next];
            GroupRuntime? open = loop.Find(notice.GroupId);
            if (open is null ? ++notice.SentAfterClose > NoticesAfterClose : open.Context.BootId != notice.BootId)
            {
                _groups.RemoveAt(_next);
                continue;
            }

            Notify(_groups[_next]);
        }
    }

    private void Notify(Notice group)
    {
        Span<byte> body = stackalloc byte[QuiesceBody.Bytes];
        new QuiesceBody(loop.Shard.Log.Identity.Incarnation, QuiesceKind.Wake).Write(body);
        ulong term = group.Term;
        foreach (ConfigurationMember member in group.Configuration.Members)
        {
            if (member.Replica == loop.Shard.Replica || term == 0)
            {
                continue;
            }

            var header = new FrameHeader(
                (byte)MessageType.Quiesce, 0, group.GroupId, loop.Shard.Replica, member.Replica, term, 0,
                group.IdentityHash);
            loop.Shard.FlushNeeded |= loop.Shard.Transport.TrySend(member.Replica, Lane.Control, header, body, default);
        }
    }

    private sealed record Notice(uint GroupId, uint BootId, ulong Term, ulong IdentityHash, Configuration Configuration)
    {
        internal int SentAfterClose { get; set; }
    }
}
