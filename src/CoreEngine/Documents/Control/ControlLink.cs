using System;
using System.Threading;
using CoreEngine.Context;
using CoreEngine.IO.Transport;
using CoreEngine.Loop;
using CoreEngine.Protocol.Membership;

namespace CoreEngine.Documents;

/// <summary>One shard's view of the control group: whether it can answer, and who its members are.</summary>
/// <remarks>Shard's thread only, except for <see cref="Signal"/>.</remarks>
internal sealed class ControlLink
{
    /// <summary>After a start, peers that have not connected are dialed after this many heartbeats.</summary>
    private const int DialHeartbeats = 1;

    /// <summary>After this many, they count as unreachable.</summary>
    private const int ConnectHeartbeats = 5;

    private readonly EngineLoop _loop;
    private readonly GroupRuntime _control;
    private readonly bool _isHere;
    private readonly long _connectByNs;
    private readonly Action _follow;
    private int _isSignalled;
    private long _dialAtNs;
    private (Configuration Members, QuorumSystem Quorums)? _counted;
    private bool _isReplyWanted;

    /// <param name="isHere">The control group runs in this shard, which already connects to its members.</param>
    internal ControlLink(EngineLoop loop, GroupRuntime control, bool isHere)
    {
        (_loop, _control, _isHere, _follow) = (loop, control, isHere, Follow);
        long heartbeatNs = ShardContext.Nanoseconds(loop.Shard.Options.Heartbeat);
        _dialAtNs = loop.Shard.FreshNow() + (DialHeartbeats * heartbeatNs);
        _connectByNs = loop.Shard.FreshNow() + (ConnectHeartbeats * heartbeatNs);
        if (!isHere)
        {
            Follow();
        }
    }

    /// <summary>Monotonic nanoseconds.</summary>
    internal long DeadlineNs => _isReplyWanted ? _dialAtNs : long.MaxValue;

    /// <summary>
    /// Whether a request is worth waiting for: a quorum is connected and has a leader or is electing one, or the
    /// engine has only just started to connect.
    /// </summary>
    internal bool MayReply()
    {
        _isReplyWanted = true;
        if (!IsQuorumLinked())
        {
            return _loop.Shard.Now < _connectByNs;
        }

        return _control.View.Read().Status.Leader != 0
            || _loop.Shard.Now < _loop.Shard.LinksChangedNs + _loop.Shard.LeaderlessTimeoutNs;
    }

    /// <summary>Any thread: the control group has applied commands in another shard.</summary>
    internal void Signal()
    {
        if (Interlocked.Exchange(ref _isSignalled, 1) == 0)
        {
            _loop.Post(_follow);
        }
    }

    internal void Turn()
    {
        if (_loop.Shard.Now >= DeadlineNs)
        {
            _dialAtNs = long.MaxValue;
            DialMembers();
        }

        if (!_isHere && _loop.Peers.HasRefused)
        {
            AcceptReplacedMembers();
        }
    }

    private void Follow()
    {
        _ = Interlocked.Exchange(ref _isSignalled, 0);
        _loop.PeerConnections.Inherit(_control.Configuration);
        _loop.Service<DocumentTurns>().WakeAll();
    }

    private bool IsQuorumLinked()
    {
        Configuration members = _control.Configuration;
        if (_counted?.Members != members)
        {
            _counted = (members, new QuorumSystem(members));
        }

        ulong linked = 0;
        for (int i = 0; i < members.Members.Length; i++)
        {
            uint replica = members.Members[i].Replica;
            linked |= replica == _loop.Shard.Replica || _loop.Peers.IsLinked(replica) ? 1UL << i : 0;
        }

        return _counted.Value.Quorums.IsQuorum(linked);
    }

    /// <summary>Dials members with lower IDs, whose own backoff may exceed a document's wait after an outage.</summary>
    private void DialMembers()
    {
        foreach (ConfigurationMember member in IsQuorumLinked() ? default : _control.Configuration.Members)
        {
            if (member.Replica < _loop.Shard.Replica && !_loop.Peers.IsLinked(member.Replica))
            {
                _loop.Shard.Transport.DialPeer(member.Replica);
            }
        }
    }

    /// <summary>A reformatted replica that the control group has added again must be accepted in every shard.</summary>
    private void AcceptReplacedMembers()
    {
        foreach (ConfigurationMember member in _control.Configuration.Members)
        {
            ulong linked = _loop.Peers.LinkedIncarnation(member.Replica);
            ulong directory = _control.Configuration.Lists(member.Replica, linked) ? linked : member.Incarnation;
            if (!_loop.Peers.IsRefused(member.Replica, directory))
            {
                continue;
            }

            _loop.Peers.Readmit(member.Replica, directory);
            if (linked == directory)
            {
                Ingress.LinkChanged(_loop, new LinkEvent(member.Replica, true, directory));
            }
        }
    }
}
