using System;
using System.Collections.Generic;
using CoreEngine.IO.Transport;
using CoreEngine.Loop;
using CoreEngine.Peers;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Raft;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Raft;

/// <summary>
/// One heartbeat per pair of nodes, whatever the number of groups: who is alive, and who hears us. Groups at rest rely
/// on it (see <see cref="Quiescence"/>); it decides nothing else.
/// </summary>
/// <remarks>
/// A beat names its sender's life and round, and the newest round of ours that it heard. A node is silent when no beat
/// came for the shortest election timeout, and was lost when its life changed. A group learns of a change on its next
/// turn. The others are visited at the rate at which they could elect leaders, so most of them never notice a short
/// silence. Shard's thread only.
/// </remarks>
internal sealed class NodeLiveness : IShardService, IPeerObserver
{
    /// <summary>Groups that are told in one step, and those among them that wake.</summary>
    private const int ToldPerStep = 256;
    private const int WokenPerStep = 16;
    private const int ExcusedPeriods = 3;
    private const long StepNs = WokenPerStep * CampaignPace.PeriodNs;

    private readonly EngineLoop _loop;
    private readonly List<Node> _nodes = [];
    private readonly long _periodNs;
    private readonly long _patienceNs;
    private ulong _round;
    private ulong _excusedRound;
    private long _nextBeatNs;
    private long _nextStepNs;

    /// <summary>Groups, in the order in which they were opened, that were visited since the last change.</summary>
    private int _visited;

    internal NodeLiveness(EngineLoop loop)
    {
        _loop = loop;
        Faulted = new FaultedGroups(loop);
        _periodNs = loop.Options.Heartbeat.Ticks * 100;
        _patienceNs = loop.Options.ElectionMin.Ticks * 100;
        IsOn = loop.Options.QuiesceAfter > TimeSpan.Zero;
        foreach (Peer peer in loop.Options.Peers)
        {
            PeerAdded(peer.Replica);
        }
    }

    /// <summary>False when groups never rest: then no beat is sent.</summary>
    internal bool IsOn { get; }

    /// <summary>Groups that have stopped.</summary>
    internal FaultedGroups Faulted { get; }

    /// <summary>Counts the changes of all nodes.</summary>
    internal long Version { get; private set; }

    public bool TrustsPeers => true;

    /// <summary>When the next beat or step is due. Monotonic nanoseconds.</summary>
    public long NextDeadline => !IsOn || _nodes.Count == 0 || _loop.Groups.IsEmpty ? long.MaxValue
        : IsTelling ? long.Min(_nextBeatNs, _nextStepNs)
        : _nextBeatNs;

    /// <summary>Our life as beats name it: never 0.</summary>
    private ulong OwnLife => (1UL << 32) | _loop.Life;

    private bool IsTelling => _visited < _loop.Groups.Length;

    /// <summary>A replica with which groups may be shared.</summary>
    public void PeerAdded(uint replica)
    {
        foreach (Node known in _nodes)
        {
            if (known.Replica == replica)
            {
                return;
            }
        }

        // It has been silent for a moment only: groups that open now need not hear of it.
        _nodes.Add(new Node(replica) { HeardNs = _loop.Now, EchoedNs = _loop.Now });
        _nodes.Sort(static (one, other) => one.Replica.CompareTo(other.Replica));
    }

    /// <summary>No group is shared with a replica any more.</summary>
    public void PeerRemoved(uint replica) => _nodes.RemoveAll(node => node.Replica == replica);

    /// <summary>A group counts by other members from now on: what was told of their nodes before has reached nobody in
    /// it.</summary>
    internal void TellAgain(GroupRuntime group)
    {
        foreach (Node node in _nodes)
        {
            if (IsOn && node.Level != PeerLiveness.Alive)
            {
                RaftDriver.Of(group).Core.PeerChanged(node.Replica, node.Level, wasLost: false);
            }
        }
    }

    /// <summary>Tells a core, whose turn has begun, what has changed since the given <see cref="Version"/>.</summary>
    internal void Tell(IRaftCore core, long since)
    {
        foreach (Node node in _nodes)
        {
            if (node.ChangedAt > since)
            {
                core.PeerChanged(node.Replica, node.Level, wasLost: node.RestartedAt > since);
            }
        }
    }

    /// <summary>Beats that are due, and what they tell. Returns true when some group was told something.</summary>
    public bool Turn()
    {
        if (_loop.Now < NextDeadline)
        {
            return false;
        }

        ExcusePause();
        if (_loop.Now >= _nextBeatNs)
        {
            Beat();
        }

        if (!IsTelling || _loop.Now < _nextStepNs)
        {
            return false;
        }

        _nextStepNs = _loop.Now + StepNs;
        Visit();
        return true;
    }

    public void GroupRemoved(GroupRuntime group, int position) => _visited -= position < _visited ? 1 : 0;

    public bool Handles(MessageType type) => type == MessageType.NodeBeat;

    public ReceiveResult Receive(in FrameHeader header, ReadOnlySpan<byte> content)
    {
        uint replica = header.From;
        if (header.Correlation == 0 || !NodeBeatBody.TryRead(content, out NodeBeatBody body))
        {
            return ReceiveResult.Malformed;
        }

        // Of an incarnation that we do not admit nothing counts, least of all that it is alive.
        Node? node = Find(replica);
        if (node is null || !_loop.Peers.Knows(replica, body.Incarnation))
        {
            return ReceiveResult.Stranger;
        }

        ExcusePause();

        // Of two lives that follow each other at once the beats may come in the wrong order: the one that lives speaks
        // on.
        bool isSameLife = header.Correlation == node.Life;
        bool isSilent = _loop.Now - node.HeardNs >= _patienceNs;
        bool isLate = isSameLife ? header.Sequence <= node.Round
            : header.Correlation == node.EarlierLife && (!isSilent || header.Sequence <= node.EarlierRound);
        if (isLate)
        {
            return ReceiveResult.Stale;
        }

        bool isReborn = !isSameLife && node.Life != 0;
        (node.EarlierLife, node.EarlierRound) = isSameLife
            ? (node.EarlierLife, node.EarlierRound)
            : (node.Life, node.Round);
        node.Life = header.Correlation;
        node.Round = header.Sequence;
        node.HeardNs = _loop.Now;
        node.IsExcused = false;

        // Progress counts, not the round trip: a busy node answers late, and more heartbeats would slow it further.
        if (body.EchoLife == OwnLife && body.EchoRound > node.EchoedRound && body.EchoRound <= _round)
        {
            (node.EchoedRound, node.EchoedNs) = (body.EchoRound, _loop.Now);
        }

        Judge(node, isReborn);
        return ReceiveResult.Accepted;
    }

    private Node? Find(uint replica)
    {
        foreach (Node known in _nodes)
        {
            if (known.Replica == replica)
            {
                return known;
            }
        }

        return null;
    }

    /// <summary>A shard that did not run could hear nobody, and all replicas on one paused host would depose their
    /// leaders. So a node that was alive before the pause gets time for one more exchange of heartbeats.</summary>
    private void ExcusePause()
    {
        if (_round == 0 || _loop.Now - _nextBeatNs < _periodNs || _excusedRound == _round)
        {
            return;
        }

        _excusedRound = _round;
        long heardNs = _loop.Now - long.Max(0, _patienceNs - (ExcusedPeriods * _periodNs));
        foreach (Node node in _nodes)
        {
            if (node.Level == PeerLiveness.Alive && !node.IsExcused)
            {
                node.IsExcused = true;
                node.HeardNs = long.Max(node.HeardNs, heardNs);
                node.EchoedNs = long.Max(node.EchoedNs, heardNs);
            }
        }
    }

    private void Beat()
    {
        _nextBeatNs = _loop.Now + _periodNs;
        _round++;
        Faulted.Tell();
        Span<byte> body = stackalloc byte[NodeBeatBody.Bytes];
        foreach (Node node in _nodes)
        {
            Judge(node, isReborn: false);
            new NodeBeatBody(_loop.Log.Identity.Incarnation, node.Life, node.Round).Write(body);
            var header = new FrameHeader(
                (byte)MessageType.NodeBeat, 0, 0, _loop.Replica, node.Replica, 0, _round, OwnLife);
            if (_loop.Transport.TrySend(node.Replica, Lane.Control, header, body, default))
            {
                _loop.FlushNeeded = true;
                _loop.Counters.BeatsSent++;
            }
        }
    }

    private void Judge(Node node, bool isReborn)
    {
        bool isHeard = _loop.Now - node.HeardNs < _patienceNs;
        bool hearsUs = _loop.Now - node.EchoedNs < _patienceNs;
        PeerLiveness level = !isHeard ? PeerLiveness.Silent : hearsUs ? PeerLiveness.Alive : PeerLiveness.Heard;
        if (level == node.Level && !isReborn)
        {
            return;
        }

        node.Level = level;
        node.ChangedAt = ++Version;
        node.RestartedAt = isReborn ? Version : node.RestartedAt;
        _visited = 0;
    }

    private void Visit()
    {
        ReadOnlySpan<GroupRuntime> groups = _loop.Groups;
        int end = int.Min(groups.Length, _visited + ToldPerStep);
        for (int woken = 0; _visited < end && woken < WokenPerStep;)
        {
            GroupRuntime group = groups[_visited++];
            if (group.Fault is null && group.Driver is RaftDriver { HasMissedNodeChanges: true } driver)
            {
                _loop.Activate(group);
                long deadline = driver.Core.Deadline;
                driver.TakeNodeChanges();
                woken += driver.Core.Deadline < deadline ? 1 : 0;
            }
        }
    }

    private sealed class Node(uint replica)
    {
        internal uint Replica => replica;

        /// <summary>Its life, as its beats name it; 0 before the first one.</summary>
        internal ulong Life { get; set; }

        /// <summary>The life before: its late beats do not count.</summary>
        internal ulong EarlierLife { get; set; }

        /// <summary>Newest round heard of that one.</summary>
        internal ulong EarlierRound { get; set; }

        /// <summary>Newest round heard of that life.</summary>
        internal ulong Round { get; set; }

        /// <summary>When the newest beat came.</summary>
        internal long HeardNs { get; set; }

        /// <summary>Our newest round that it has heard.</summary>
        internal ulong EchoedRound { get; set; }

        /// <summary>When it first reported that round.</summary>
        internal long EchoedNs { get; set; }

        /// <summary>Its silence has been excused once since its last beat.</summary>
        internal bool IsExcused { get; set; }

        internal PeerLiveness Level { get; set; } = PeerLiveness.Alive;

        /// <summary>The <see cref="Version"/> of its last change.</summary>
        internal long ChangedAt { get; set; }

        /// <summary>The <see cref="Version"/> of its last restart.</summary>
        internal long RestartedAt { get; set; }
    }
}
