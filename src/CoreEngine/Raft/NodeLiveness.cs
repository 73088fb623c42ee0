using System;
using System.Collections.Generic;
using CoreEngine.Context;
using CoreEngine.IO.Transport;
using CoreEngine.Loop;
using CoreEngine.Peers;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Raft;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Raft;

/// <summary>
/// Sends one heartbeat per pair of nodes, however many groups they share, to learn which nodes are alive and can hear
/// this one. Groups depend on it while they are quiescent (see <see cref="Quiescence"/>) or use slow heartbeats.
/// </summary>
/// <remarks>
/// A heartbeat carries the sender's boot ID and round, and echoes the newest round received from the addressee. A node
/// is silent after the minimum election timeout and a round trip without one, and has restarted if its boot ID changes.
/// A group learns of a change on its next turn. Idle groups are visited at the rate at which they could elect leaders,
/// so most never notice a short silence. Shard's thread only.
/// </remarks>
internal sealed class NodeLiveness : IShardService, IPeerObserver
{
    /// <summary>The most groups visited in one step, and the most of them that may wake.</summary>
    private const int VisitedPerStep = 256;
    private const int WokenPerStep = 16;
    private const int ExcusedPeriods = 3;
    private const long StepNs = WokenPerStep * CampaignPace.PeriodNs;

    private readonly EngineLoop _loop;
    private readonly List<Node> _nodes = [];
    private readonly long _periodNs;
    private readonly long _timeoutNs;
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
        _periodNs = loop.Shard.Options.Heartbeat.Ticks * 100;
        _timeoutNs = loop.Shard.Options.ElectionMin.Ticks * 100;
        IsOn = loop.Shard.Options.QuiesceAfter > TimeSpan.Zero;
        foreach (Peer peer in loop.Shard.Options.Peers)
        {
            PeerAdded(peer.Replica);
        }
    }

    /// <summary>False if quiescence is disabled. No node heartbeats are sent then.</summary>
    internal bool IsOn { get; }

    internal FaultedGroups Faulted { get; }

    /// <inheritdoc cref="RaftOptions.OwnProgress"/>
    internal Progress OwnProgress { get; } = new(1, 1, new PeerPath(0));

    /// <summary>Increases whenever any node's liveness changes or a node restarts.</summary>
    internal long Version { get; private set; }

    public bool TrustsPeers => true;

    /// <summary>When the next beat or step is due. Monotonic nanoseconds.</summary>
    public long NextDeadline => !IsOn || _nodes.Count == 0 || _loop.Groups.IsEmpty ? long.MaxValue
        : IsVisiting ? long.Min(_nextBeatNs, _nextStepNs)
        : _nextBeatNs;

    /// <summary>This process's boot ID as sent in heartbeats; never 0.</summary>
    private ulong OwnBootId => (1UL << 32) | _loop.Shard.BootId;

    private bool IsVisiting => _visited < _loop.Groups.Length;

    public void PeerAdded(uint replica)
    {
        foreach (Node known in _nodes)
        {
            if (known.Replica == replica)
            {
                return;
            }
        }

        // Assume that the node is alive, so that groups opening now are not told that it is silent.
        _nodes.Add(new Node(replica) { ContactNs = _loop.Shard.Now, EchoedNs = _loop.Shard.Now });
        _nodes.Sort(static (one, other) => one.Replica.CompareTo(other.Replica));
    }

    public void PeerRemoved(uint replica) => _nodes.RemoveAll(node => node.Replica == replica);

    /// <summary>Repeats the nodes' liveness after a membership change, since the core tracks only members.</summary>
    internal void ReportAgain(GroupRuntime group)
    {
        foreach (Node node in _nodes)
        {
            if (IsOn && node.Level != PeerLiveness.Alive)
            {
                RaftDriver.Of(group).Core.PeerChanged(node.Replica, node.Level, wasLost: false);
            }
        }
    }

    /// <summary>Reports the changes since the given <see cref="Version"/> to a core whose turn has begun.</summary>
    internal void ReportChanges(IRaftCore core, long since)
    {
        foreach (Node node in _nodes)
        {
            if (node.ChangedAt > since)
            {
                core.PeerChanged(node.Replica, node.Level, wasLost: node.RestartedAt > since);
            }
        }
    }

    /// <summary>Sends due heartbeats and notifies groups of changes. Returns true if groups were visited.</summary>
    public bool Turn()
    {
        if (_loop.Shard.Now < NextDeadline)
        {
            return false;
        }

        ExcusePause();
        if (_loop.Shard.Now >= _nextBeatNs)
        {
            Beat();
        }

        if (!IsVisiting || _loop.Shard.Now < _nextStepNs)
        {
            return false;
        }

        _nextStepNs = _loop.Shard.Now + StepNs;
        Visit();
        return true;
    }

    public void GroupRemoved(GroupRuntime group, int position) => _visited -= position < _visited ? 1 : 0;

    public bool Handles(MessageType type) => type == MessageType.NodeBeat;

    public ReceiveResult Receive(in FrameHeader header, ReadOnlySpan<byte> content)
    {
        uint replica = header.From;
        if (header.BootId == 0 || !NodeBeatBody.TryRead(content, out NodeBeatBody body))
        {
            return ReceiveResult.Malformed;
        }

        // A rejected incarnation must not make its replica look alive.
        Node? node = Find(replica);
        if (node is null || !_loop.Peers.IsAccepted(replica, body.Incarnation))
        {
            return ReceiveResult.Stranger;
        }

        ExcusePause();

        // After a quick restart, heartbeats of the two boots may be reordered. The live one keeps sending.
        bool isSameBoot = header.BootId == node.BootId;
        bool isSilent = _loop.Shard.Now - node.ContactNs >= _timeoutNs;
        bool isLate = isSameBoot ? header.Sequence <= node.Round
            : header.BootId == node.EarlierBootId && (!isSilent || header.Sequence <= node.EarlierRound);
        if (isLate)
        {
            return ReceiveResult.Stale;
        }

        bool hasRestarted = !isSameBoot && node.BootId != 0;
        (node.EarlierBootId, node.EarlierRound) = isSameBoot
            ? (node.EarlierBootId, node.EarlierRound)
            : (node.BootId, node.Round);
        node.BootId = header.BootId;
        node.Round = header.Sequence;
        node.ContactNs = _loop.Shard.Now;
        node.IsExcused = false;

        // Progress counts, not the round trip: a busy node answers late, and more heartbeats would slow it further.
        if (body.EchoBootId == OwnBootId && body.EchoRound > node.EchoedRound && body.EchoRound <= _round)
        {
            (node.EchoedRound, node.EchoedNs) = (body.EchoRound, _loop.Shard.Now);
        }

        UpdateLiveness(node, hasRestarted);
        return ReceiveResult.Accepted;
    }

    /// <summary>A distant node whose connection has ended is silent at once: it cannot be back in time.</summary>
    public void LinkChanged(in LinkEvent change)
    {
        if (IsOn && !change.Connected && Find(change.Peer) is { } node
            && ElectionTimer.OutlastsTimeout(_loop.Shard.Paths.RoundTripNs(node.Replica), _timeoutNs))
        {
            node.ContactNs = _loop.Shard.Now - (_timeoutNs + PeerPath.RoundTripNsMax);
            UpdateLiveness(node, hasRestarted: false);
        }
    }

    /// <summary>A lost packet delays the heartbeats after it by a round trip.</summary>
    private long TimeoutOf(Node node) => _timeoutNs + _loop.Shard.Paths.RoundTripNs(node.Replica);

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
        if (_round == 0 || _loop.Shard.Now - _nextBeatNs < _periodNs || _excusedRound == _round)
        {
            return;
        }

        _excusedRound = _round;
        long contactNs = _loop.Shard.Now - long.Max(0, _timeoutNs - (ExcusedPeriods * _periodNs));
        foreach (Node node in _nodes)
        {
            if (node.Level == PeerLiveness.Alive && !node.IsExcused)
            {
                node.IsExcused = true;
                node.ContactNs = long.Max(node.ContactNs, contactNs);
                node.EchoedNs = long.Max(node.EchoedNs, contactNs);
            }
        }
    }

    private void Beat()
    {
        _nextBeatNs = _loop.Shard.Now + _periodNs;
        _loop.Shard.BeatNs = _loop.Shard.Now;
        _round++;
        Faulted.Notify();
        Span<byte> body = stackalloc byte[NodeBeatBody.Bytes];
        foreach (Node node in _nodes)
        {
            UpdateLiveness(node, hasRestarted: false);
            new NodeBeatBody(_loop.Shard.Log.Identity.Incarnation, node.BootId, node.Round).Write(body);
            var header = new FrameHeader(
                (byte)MessageType.NodeBeat, 0, 0, _loop.Shard.Replica, node.Replica, 0, _round, OwnBootId);
            if (_loop.Shard.Transport.TrySend(node.Replica, Lane.Control, header, body, default))
            {
                _loop.Shard.FlushNeeded = true;
                _loop.Shard.Counters.BeatsSent++;
            }
        }
    }

    private void UpdateLiveness(Node node, bool hasRestarted)
    {
        long timeoutNs = TimeoutOf(node);
        bool isReceived = _loop.Shard.Now - node.ContactNs < timeoutNs;

        // This wakes an idle leader that is cut off. Its successor relies on the bound: see Succession.
        bool isEchoed = _loop.Shard.Now - node.EchoedNs < long.Min(timeoutNs, 2 * _timeoutNs);
        PeerLiveness level = !isReceived ? PeerLiveness.Silent : isEchoed ? PeerLiveness.Alive : PeerLiveness.OneWay;
        if (level == node.Level && !hasRestarted)
        {
            return;
        }

        node.Level = level;
        node.ChangedAt = ++Version;
        node.RestartedAt = hasRestarted ? Version : node.RestartedAt;
        _visited = 0;
    }

    private void Visit()
    {
        ReadOnlySpan<GroupRuntime> groups = _loop.Groups;
        int end = int.Min(groups.Length, _visited + VisitedPerStep);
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

        /// <summary>The node's boot ID; 0 before its first heartbeat.</summary>
        internal ulong BootId { get; set; }

        /// <summary>Its previous boot ID, whose late heartbeats are ignored.</summary>
        internal ulong EarlierBootId { get; set; }

        /// <summary>The newest round received from the previous boot.</summary>
        internal ulong EarlierRound { get; set; }

        /// <summary>The newest round received from the current boot.</summary>
        internal ulong Round { get; set; }

        /// <summary>When its newest heartbeat arrived.</summary>
        internal long ContactNs { get; set; }

        /// <summary>The newest local round that it has echoed.</summary>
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
