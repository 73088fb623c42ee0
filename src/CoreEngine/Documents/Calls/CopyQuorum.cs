using System;
using System.Collections.Generic;
using System.Linq;
using System.Numerics;
using System.Threading;
using CoreEngine.Context;
using CoreEngine.Members.Founding;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt.Sync;
using CoreEngine.Protocol.Membership;

namespace CoreEngine.Documents;

/// <summary>Decides which replicas are enough to acknowledge a change, and whether they can still confirm it.</summary>
/// <remarks>A majority is a commit quorum of the control group, so a change survives the same failures as a command.
/// Learners do not count, and a change of members needs both halves. Bit i of a mask is that group's member i. Shard's
/// thread only, unless a member says otherwise.</remarks>
internal sealed class CopyQuorum(DocumentReplication document, AntiEntropy sync)
{
    /// <summary>In place of a number of copies.</summary>
    internal const int Majority = int.MaxValue;

    /// <summary>A change that has waited this many heartbeats may lack peers that have the document open.</summary>
    private const int LingerHeartbeats = 2;
    private const long ReportPeriodNs = 1_000_000_000;

    /// <summary>The reachable peers that have let a wait time out, with what they had then.</summary>
    private readonly Dictionary<uint, (ulong Known, bool HasSentDigest, long AtNs)> _stalled = [];
    private Rule _rule = new(Configuration.None);
    private long _promptAtNs;
    private long _reportAtNs;
    private int _demand;

    /// <inheritdoc cref="DocumentOptions.Copies"/>
    internal int? Configured { get; set; }

    /// <summary>Called when a change lingers, at most once a second. Any thread may set it.</summary>
    internal Action? Lingers { get; set; }

    /// <summary>Any thread: the largest number of copies for which a change has lingered, at least 1; else 0.</summary>
    internal int Demand => Volatile.Read(ref _demand);

    /// <summary>Any thread: a change has lingered while too few peers had opened the document.</summary>
    internal bool HasLackedPeers { get; private set; }

    /// <summary>This replica's bit.</summary>
    internal ulong Self => BitOf(Shard.Replica);

    private ShardContext Shard => document.Loop.Shard;

    private long HeartbeatNs => ShardContext.Nanoseconds(Shard.Options.Heartbeat);

    /// <summary>Any thread: what a call's argument asks for.</summary>
    internal int Resolve(int? copies)
    {
        int members = document.Members;
        if (copies is { } count)
        {
            ArgumentOutOfRangeException.ThrowIfNegative(count, nameof(copies));
            ArgumentOutOfRangeException.ThrowIfGreaterThan(count, members, nameof(copies));
            return count;
        }

        return Configured is { } configured ? int.Min(configured, members)
            : members == 1 && document.Control.Configuration.Members.Length == 1 ? 1
            : Majority;
    }

    /// <summary>Any thread: any this many replicas include one with each change that has the default copies.</summary>
    internal int CountReaders()
    {
        (int members, Configuration current) = (document.Members, document.Control.Configuration);
        Rule rule = _rule is var known && known.Members == current ? known : new(current);
        return int.Max(1, members + 1 - int.Min(Configured ?? int.MaxValue, rule.Smallest));
    }

    /// <summary>Any thread: whether this replica and these peers could meet the <see cref="Demand"/>.</summary>
    internal bool MeetsDemand(IReadOnlyCollection<uint> peers)
    {
        var rule = new Rule(document.Control.Configuration);
        ulong mask = QuorumSystem.MaskOf(
            rule.Members, it => it.Replica == Shard.Replica || peers.Contains(it.Replica));
        return peers.Count + 1 >= Demand && rule.IsMajority(mask);
    }

    /// <summary>Any thread.</summary>
    internal bool IsVoter(uint replica) => document.Control.Configuration.Find(replica) is { MayLead: true };

    /// <summary>Adopts the current members, which invalidates all masks.</summary>
    internal void FollowMembers()
    {
        Configuration members = document.Control.Configuration;
        _rule = _rule.Members == members ? _rule : new(members);
    }

    /// <summary>0 for a replica that is not a member.</summary>
    internal ulong BitOf(uint replica) => _rule.Members.IndexOf(replica) is >= 0 and int index ? 1UL << index : 0;

    internal bool IsEnough(ulong mask, int count, int copies) =>
        copies == Majority ? _rule.IsMajority(mask) : count >= copies;

    /// <summary>The number to report for a change that too few replicas have.</summary>
    internal int CountOf(int copies, int holders) =>
        copies == Majority ? int.Max(holders + 1, (BitOperations.PopCount(_rule.Voters) / 2) + 1) : copies;

    /// <summary>This replica and the peers from which a confirmation can be expected.</summary>
    internal ulong FindAvailable()
    {
        ulong mask = Self;
        for (int i = 0; i < sync.Peers.Count; i++)
        {
            SyncPeer peer = sync.Peers[i];
            (bool isUp, long sinceNs) = ReachOf(peer.Id);
            mask |= (isUp ? !IsStalled(peer, sinceNs) : MayConnect(peer.Id, sinceNs)) ? BitOf(peer.Id) : 0;
        }

        return mask;
    }

    /// <summary>A wait has timed out. Later changes do not wait for the peers that were reachable and still lack its
    /// event, until those confirm anything: their disk may be full, or they cannot open the document.</summary>
    internal void RecordTimeout(Dot dot, long begunNs)
    {
        for (int i = 0; i < sync.Peers.Count && dot.Actor == document.Machine.State.Actor; i++)
        {
            SyncPeer peer = sync.Peers[i];
            if (!peer.Known.Covers(dot.Value) && ReachOf(peer.Id) is (true, long sinceNs) && sinceNs <= begunNs)
            {
                _stalled[peer.Id] = (peer.Known[dot.Actor], peer.HasSentDigest, Shard.Now);
            }
        }
    }

    /// <summary>While changes wait: gets enough peers to replicate the document.</summary>
    /// <param name="copies">The largest number that one of them asks for, or 1 if all ask for a majority.</param>
    /// <param name="begunNs">When the oldest began to wait.</param>
    /// <returns>When to call again.</returns>
    internal long Prompt(int copies, long begunNs)
    {
        if (Shard.Now < _promptAtNs)
        {
            return _promptAtNs;
        }

        (ulong mask, int count) = (Self, 1);
        for (int i = 0; i < sync.Peers.Count; i++)
        {
            if (sync.Peers[i] is { IsUp: true, HasSentDigest: true } peer)
            {
                (mask, count) = (mask | BitOf(peer.Id), count + 1);
            }
        }

        // Nothing is pushed to a peer before its digest, and the next regular exchange may be a second away.
        bool lacksPeers = count < copies || !_rule.IsMajority(mask);
        if (lacksPeers)
        {
            sync.RequestMissingDigests(Shard.Now);
            document.OnMoved();
        }

        if (Shard.Now - begunNs >= LingerHeartbeats * HeartbeatNs && Shard.Now >= _reportAtNs)
        {
            _reportAtNs = Shard.Now + ReportPeriodNs;
            HasLackedPeers |= lacksPeers;
            Volatile.Write(ref _demand, int.Max(_demand, copies));
            Lingers?.Invoke();
        }

        return _promptAtNs = Shard.Now + HeartbeatNs;
    }

    /// <summary>Asks the control group's shard, because the others connect only once they have a document.</summary>
    private (bool IsUp, long SinceNs) ReachOf(uint peer) =>
        document.Control.Loop.PeerMonitor?.ReachOf(peer) ?? (document.Loop.Peers.IsLinked(peer), 0);

    /// <summary>A reset connection is back within moments, and a replica that has just started is still dialling.
    /// </summary>
    private bool MayConnect(uint peer, long contactNs) => document.Control.Loop.PeerMonitor is { } monitor
        && Shard.Now - contactNs < ShardContext.Nanoseconds(
            monitor.HasMet(peer) ? Shard.Options.ElectionMin : LoneStart.DefaultWait(Shard.Options));

    private bool IsStalled(SyncPeer peer, long connectedNs)
    {
        if (_stalled.Count == 0 || !_stalled.TryGetValue(peer.Id, out var then))
        {
            return false;
        }

        bool isSame = then.Known == peer.Known[document.Machine.State.Actor] && then.HasSentDigest == peer.HasSentDigest
            && connectedNs <= then.AtNs;
        return isSame || !_stalled.Remove(peer.Id);
    }

    private sealed class Rule(Configuration members)
    {
        private const int SearchedVotersMax = 16;

        private readonly QuorumSystem? _quorums = members.Members.IsEmpty ? null : new(members);

        internal Configuration Members => members;

        /// <summary>The voters that store documents.</summary>
        internal ulong Voters { get; } = QuorumSystem.MaskOf(members, static it => it.MayLead);

        /// <summary>Any thread. No majority has fewer replicas, whatever their weights and zones.</summary>
        internal int Smallest => field > 0 ? field : field = FindSmallest();

        /// <summary>A witness stores no documents, so a group that has one needs most of its other voters.</summary>
        internal bool IsMajority(ulong mask) => _quorums is not null && (_quorums.Voters == Voters
            ? _quorums.IsQuorum(mask)
            : 2 * BitOperations.PopCount(mask & Voters) > BitOperations.PopCount(Voters));

        private int FindSmallest()
        {
            int smallest = BitOperations.PopCount(Voters);
            if (smallest is 0 or > SearchedVotersMax)
            {
                return 1;
            }

            for (ulong mask = Voters; mask != 0; mask = (mask - 1) & Voters)
            {
                smallest = IsMajority(mask) ? int.Min(smallest, BitOperations.PopCount(mask)) : smallest;
            }

            return smallest;
        }
    }
}
