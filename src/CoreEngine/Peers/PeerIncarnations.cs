using System;
using System.Buffers.Binary;
using System.Collections.Concurrent;
using System.Collections.Generic;
using CoreEngine.IO.Log;
using CoreEngine.IO.Transport;
using CoreEngine.Model;

namespace CoreEngine.Peers;

/// <summary>Remembers each peer's incarnation, the random ID of its data directory, and rejects any other.</summary>
/// <remarks>
/// A wiped replica, one that returns with an empty, reformatted directory under its old ID, has a new incarnation. It
/// has forgotten its votes and entries, so it could vote twice in a term or help to elect a leader that lacks committed
/// entries. Therefore:
/// 1. Peers that knew the old incarnation refuse its connections, or drop its frames. It counts for no quorum.
/// 2. It stays out until a membership change names the new incarnation (<c>coreengine admin replace</c>). Peers accept
/// it when that configuration reaches their log (<c>MemberIncarnations</c>), and the leader catches it up.
/// 3. A peer that missed the change asks the others whether it was committed (<c>IncarnationResolver</c>).
/// Until a first group has formed, no vote can have been forgotten, and a new incarnation replaces the old one.
/// HotStuff shards identify members by key, and skip this check.
/// An incarnation is logged on first contact. The groups stage nothing until that record is staged, so it is durable no
/// later than their writes. Record, in group 0: <c>u32 replica | u32 zero | u64 incarnation</c>, little endian. The
/// header's index and term repeat both, so that the batch's run list preserves them. Shard's thread only, except
/// <see cref="Admits"/>.
/// </remarks>
internal sealed class PeerIncarnations
{
    private const int BodyBytes = 16;

    private readonly ConcurrentDictionary<uint, ulong> _accepted = new();
    private readonly ConcurrentDictionary<uint, ulong> _seen = new();
    private readonly ConcurrentDictionary<uint, ulong> _refused = new();
    private readonly ConcurrentDictionary<uint, ulong> _features = new();
    private readonly Dictionary<uint, ulong> _linked = [];
    private readonly Dictionary<uint, ulong> _removed = [];
    private readonly HashSet<uint> _silenced = [];
    private readonly Queue<(uint Replica, ulong Incarnation)> _unwritten = new();
    private volatile bool _hasRefused;
    private volatile bool _queriesRefused;
    private volatile bool _acceptsAll;

    /// <summary>Some replica came with an unexpected incarnation that has not been accepted since.</summary>
    internal bool HasRefused => _hasRefused;

    /// <summary>
    /// No accepted peer can vouch for the rejected incarnations. They may then connect, but stay silenced except for
    /// saying whether a group has added them.
    /// </summary>
    internal bool QueriesRefused
    {
        get => _queriesRefused;
        set => _queriesRefused = value;
    }

    /// <summary>The shard has, or may have had, a configuration that names a peer.</summary>
    internal bool HasFormed { get; set; }

    /// <summary>Any thread: some replica has tried to connect.</summary>
    internal bool HasSeenAny => !_seen.IsEmpty;

    /// <summary>Any thread: the replicas that have tried to connect.</summary>
    internal IEnumerable<uint> Seen => _seen.Keys;

    /// <summary>The connected replicas, accepted or not.</summary>
    internal Dictionary<uint, ulong>.KeyCollection Linked => _linked.Keys;

    /// <summary>Any thread: a replica that knows this one under another incarnation, or 0.</summary>
    internal uint KnownBy { get; set; }

    /// <summary>The peers are other processes, so one that has not connected yet may run any release.</summary>
    internal bool AreRemote { get; set; }

    /// <summary>Any thread: the replica's last handshake was refused because of its release.</summary>
    internal bool IsTooOld(uint replica) => _features.TryGetValue(replica, out ulong bits) && Hello.IsTooOld(bits);

    internal bool TakesDeadlines(uint replica) =>
        _features.TryGetValue(replica, out ulong bits) ? (bits & Hello.TakesDeadlines) != 0 : !AreRemote;

    internal void RecordFeatures(uint replica, ulong features) => _features[replica] = features;

    /// <summary>Any thread: whether a replica may connect.</summary>
    internal bool Admits(uint replica, ulong incarnation) => CheckAndRecord(replica, incarnation) || _queriesRefused;

    /// <summary>Records a connection attempt. False if the replica is known under another incarnation.</summary>
    internal bool CheckAndRecord(uint replica, ulong incarnation)
    {
        _seen[replica] = incarnation;
        bool admits = IsAccepted(replica, incarnation);
        if (!admits)
        {
            _refused[replica] = incarnation;
            _hasRefused = true;
        }

        return admits;
    }

    /// <summary>True unless the replica is known under another incarnation.</summary>
    internal bool IsAccepted(uint replica, ulong incarnation) =>
        _acceptsAll || !_accepted.TryGetValue(replica, out ulong known) || known == incarnation;

    /// <summary>Whether this is the replica's most recently rejected incarnation.</summary>
    internal bool IsRefused(uint replica, ulong incarnation) =>
        _refused.TryGetValue(replica, out ulong refused) && refused == incarnation;

    /// <summary>Copies each replica's rejected incarnation, in order of ID.</summary>
    internal void CopyRefused(List<(uint Replica, ulong Incarnation)> target)
    {
        target.Clear();
        foreach ((uint replica, ulong incarnation) in _refused)
        {
            target.Add((replica, incarnation));
        }

        target.Sort();
    }

    /// <summary>Copies the IDs of the connected, accepted replicas, in order.</summary>
    internal void CopyAccepted(List<uint> target)
    {
        target.Clear();
        foreach (uint replica in _linked.Keys)
        {
            if (!_silenced.Contains(replica))
            {
                target.Add(replica);
            }
        }

        target.Sort();
    }

    /// <summary>
    /// The incarnation with which a replica last came, accepted or not; 0 if it never did. Adding a member by ID alone
    /// means this incarnation.
    /// </summary>
    internal ulong LastSeen(uint replica)
    {
        ulong seen = _seen.GetValueOrDefault(replica);
        return seen == _removed.GetValueOrDefault(replica) && seen != LinkedIncarnation(replica) ? 0 : seen;
    }

    /// <summary>Keeps a removed incarnation from being the default for a new member, except while it is connected.
    /// </summary>
    internal void Forget(uint replica, ulong incarnation)
    {
        _removed[replica] = incarnation;
        _ = _features.TryRemove(replica, out _);
    }

    /// <summary>Makes this the replica's accepted incarnation, because a configuration contains it.</summary>
    internal void Readmit(uint replica, ulong incarnation)
    {
        _ = _removed.Remove(replica);
        if (_accepted.TryGetValue(replica, out ulong known) && known == incarnation)
        {
            return;
        }

        _accepted[replica] = incarnation;
        _ = _refused.TryRemove(new KeyValuePair<uint, ulong>(replica, incarnation));
        _hasRefused = !_refused.IsEmpty;
        _unwritten.Enqueue((replica, incarnation));
        bool isOther = _linked.TryGetValue(replica, out ulong linked) && linked != incarnation;
        _ = isOther ? _silenced.Add(replica) : _silenced.Remove(replica);
        if (isOther)
        {
            // Another group, or a later configuration, may still name the connected incarnation.
            _refused[replica] = linked;
            _hasRefused = true;
        }
    }

    /// <summary>Replays a peer record. Returns false if it is too short.</summary>
    internal bool TryReplay(in RecordHeader header, ReadOnlySpan<byte> record)
    {
        if (header.BodyLength < BodyBytes)
        {
            return false;
        }

        ReadOnlySpan<byte> body = record[RecordHeader.Bytes..];
        uint replica = BinaryPrimitives.ReadUInt32LittleEndian(body);
        _accepted[replica] = BinaryPrimitives.ReadUInt64LittleEndian(body[8..]);
        return true;
    }

    /// <summary>Replays a corrupt peer record from its summary in the run list.</summary>
    internal void ReplayLost(ulong replica, ulong incarnation)
    {
        if (replica is > 0 and <= uint.MaxValue)
        {
            _accepted[(uint)replica] = incarnation;
        }
    }

    /// <summary>Records a link event. Returns false if the peer connected and must be silenced.</summary>
    internal bool OnLinkEvent(in LinkEvent change)
    {
        if (!change.Connected)
        {
            _ = _linked.Remove(change.Peer);
            return true;
        }

        if (!_acceptsAll && _accepted.TryAdd(change.Peer, change.Incarnation))
        {
            _unwritten.Enqueue((change.Peer, change.Incarnation));
        }

        _linked[change.Peer] = change.Incarnation;
        bool admitted = CheckAndRecord(change.Peer, change.Incarnation);
        _ = admitted ? _silenced.Remove(change.Peer) : _silenced.Add(change.Peer);
        return admitted;
    }

    /// <summary>The replica's connected incarnation; 0 if it is not connected.</summary>
    internal ulong LinkedIncarnation(uint replica) => _linked.GetValueOrDefault(replica);

    /// <summary>The replica's accepted incarnation; 0 if there is none.</summary>
    internal ulong AcceptedIncarnation(uint replica) => _accepted.GetValueOrDefault(replica);

    /// <summary>Whether the replica is connected, with any incarnation.</summary>
    internal bool IsLinked(uint replica) => _linked.ContainsKey(replica);

    /// <summary>Whether the replica connected with a rejected incarnation, so its frames are dropped.</summary>
    internal bool IsSilenced(uint replica) => _silenced.Count > 0 && _silenced.Contains(replica);

    /// <summary>Stages the pending peer records. Returns false if the log has no space for all.</summary>
    internal bool TryStage(SegmentedLog log)
    {
        Span<byte> record = stackalloc byte[RecordHeader.Bytes + BodyBytes];
        while (_unwritten.TryPeek(out (uint Replica, ulong Incarnation) peer))
        {
            Span<byte> body = record[RecordHeader.Bytes..];
            BinaryPrimitives.WriteUInt32LittleEndian(body, peer.Replica);
            BinaryPrimitives.WriteUInt32LittleEndian(body[4..], 0);
            BinaryPrimitives.WriteUInt64LittleEndian(body[8..], peer.Incarnation);
            RecordHeader.Seal(record, BodyBytes, RecordType.Peer, 0, 0, peer.Replica, peer.Incarnation);
            if (!log.TryAppend(record))
            {
                return false;
            }

            _unwritten.Dequeue();
        }

        return true;
    }

    /// <summary>Stops checking incarnations, for a shard whose members are identified by their keys.</summary>
    internal void AcceptAll()
    {
        _acceptsAll = true;
        _silenced.Clear();
    }
}
