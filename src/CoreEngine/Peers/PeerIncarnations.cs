using System;
using System.Buffers.Binary;
using System.Collections.Concurrent;
using System.Collections.Generic;
using CoreEngine.IO.Log;
using CoreEngine.IO.Transport;
using CoreEngine.Model;

namespace CoreEngine.Peers;

/// <summary>
/// Which incarnation of each replica this one has met: a replica that comes back under another has forgotten its
/// promises.
/// </summary>
/// <remarks>
/// A wiped or newly formatted directory under an old number could vote twice in a term, or help to elect a leader
/// that lacks what it
/// once acknowledged. Noted in the log before anything that the peer acknowledges can be, since the log is
/// written in order.
/// <see cref="Admits"/> may be called from any thread, the rest belongs to the shard's.
/// Record: <c>u32 replica | u32 zero | u64 incarnation</c>, little endian, group 0. Index and term say the same, so
/// that the batch's list of runs keeps it too.
/// </remarks>
internal sealed class PeerIncarnations
{
    private const int BodyBytes = 16;

    private readonly ConcurrentDictionary<uint, ulong> _met = new();
    private readonly ConcurrentDictionary<uint, ulong> _seen = new();
    private readonly ConcurrentDictionary<uint, ulong> _refused = new();
    private readonly Dictionary<uint, ulong> _linked = [];
    private readonly HashSet<uint> _silenced = [];
    private readonly Queue<(uint Replica, ulong Incarnation)> _unwritten = new();
    private volatile bool _hasRefused;
    private volatile bool _asksRefused;
    private volatile bool _acceptsAll;

    /// <summary>Somebody came under another incarnation than the one that is remembered, and it still is.</summary>
    internal bool HasRefused => _hasRefused;

    /// <summary>Nobody who is heard can tell of the lives that are refused. They are linked then, and stay silenced:
    /// they may say whether a group has agreed on them, and nothing else.</summary>
    internal bool AsksRefused
    {
        get => _asksRefused;
        set => _asksRefused = value;
    }

    /// <summary>A replica comes. False when it is not to be linked.</summary>
    internal bool Admits(uint replica, ulong incarnation) => Counts(replica, incarnation) || _asksRefused;

    /// <summary>A replica comes. False when it is remembered under another incarnation: it is refused, and that is
    /// noted.</summary>
    internal bool Counts(uint replica, ulong incarnation)
    {
        _seen[replica] = incarnation;
        bool admits = Knows(replica, incarnation);
        if (!admits)
        {
            _refused[replica] = incarnation;
            _hasRefused = true;
        }

        return admits;
    }

    /// <summary>Not remembered under another incarnation.</summary>
    internal bool Knows(uint replica, ulong incarnation) =>
        _acceptsAll || !_met.TryGetValue(replica, out ulong known) || known == incarnation;

    /// <summary>This life of the replica came last, and was refused.</summary>
    internal bool IsRefused(uint replica, ulong incarnation) =>
        _refused.TryGetValue(replica, out ulong life) && life == incarnation;

    /// <summary>Lives that came and were refused, one for each replica, by number.</summary>
    internal void CopyRefused(List<(uint Replica, ulong Incarnation)> target)
    {
        target.Clear();
        foreach ((uint replica, ulong incarnation) in _refused)
        {
            target.Add((replica, incarnation));
        }

        target.Sort();
    }

    /// <summary>Replicas that are linked and heard, by number.</summary>
    internal void CopyHeard(List<uint> target)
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

    /// <summary>The incarnation under which a replica came last, heard or not; 0 when it never did. Who adds it by its
    /// number alone means this one.</summary>
    internal ulong LastSeen(uint replica) => _seen.GetValueOrDefault(replica);

    /// <summary>A life was removed: who adds the number again does not mean it, unless it is there.</summary>
    internal void Forget(uint replica, ulong incarnation)
    {
        if (!_linked.ContainsKey(replica))
        {
            _ = _seen.TryRemove(new KeyValuePair<uint, ulong>(replica, incarnation));
        }
    }

    /// <summary>The members have taken a replica in under this incarnation: from now on it is the one to
    /// hear.</summary>
    internal void Readmit(uint replica, ulong incarnation)
    {
        if (_met.TryGetValue(replica, out ulong known) && known == incarnation)
        {
            return;
        }

        _met[replica] = incarnation;
        _ = _refused.TryRemove(new KeyValuePair<uint, ulong>(replica, incarnation));
        _hasRefused = !_refused.IsEmpty;
        _unwritten.Enqueue((replica, incarnation));
        bool isOther = _linked.TryGetValue(replica, out ulong linked) && linked != incarnation;
        _ = isOther ? _silenced.Add(replica) : _silenced.Remove(replica);
        if (isOther)
        {
            // Another group, or a later configuration, may count on the life that is here.
            _refused[replica] = linked;
            _hasRefused = true;
        }
    }

    /// <summary>Recovery found a note.</summary>
    internal bool TryRecall(in RecordHeader header, ReadOnlySpan<byte> record)
    {
        if (header.BodyLength < BodyBytes)
        {
            return false;
        }

        ReadOnlySpan<byte> body = record[RecordHeader.Bytes..];
        uint replica = BinaryPrimitives.ReadUInt32LittleEndian(body);
        _met[replica] = BinaryPrimitives.ReadUInt64LittleEndian(body[8..]);
        return true;
    }

    /// <summary>A note cannot be read; its name tells the same.</summary>
    internal void Recall(ulong replica, ulong incarnation)
    {
        if (replica is > 0 and <= uint.MaxValue)
        {
            _met[(uint)replica] = incarnation;
        }
    }

    /// <summary>A link came up or went down. False when it came up and the peer must not be heard.</summary>
    internal bool Meet(in LinkEvent change)
    {
        if (!change.Connected)
        {
            _ = _linked.Remove(change.Peer);
            return true;
        }

        if (!_acceptsAll && _met.TryAdd(change.Peer, change.Incarnation))
        {
            _unwritten.Enqueue((change.Peer, change.Incarnation));
        }

        _linked[change.Peer] = change.Incarnation;
        bool admitted = Counts(change.Peer, change.Incarnation);
        _ = admitted ? _silenced.Remove(change.Peer) : _silenced.Add(change.Peer);
        return admitted;
    }

    /// <summary>The life of it that is linked now; 0 for none.</summary>
    internal ulong LinkedLife(uint replica) => _linked.GetValueOrDefault(replica);

    /// <summary>The life that is remembered of it; 0 for none.</summary>
    internal ulong MetLife(uint replica) => _met.GetValueOrDefault(replica);

    /// <summary>Some life of it is linked now.</summary>
    internal bool IsLinked(uint replica) => _linked.ContainsKey(replica);

    /// <summary>True when frames of this replica must be dropped: two lives of it were met at once.</summary>
    internal bool IsSilenced(uint replica) => _silenced.Count > 0 && _silenced.Contains(replica);

    /// <summary>Stages what is not in the log yet, as far as the log has room.</summary>
    internal void Stage(SegmentedLog log)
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
                return;
            }

            _unwritten.Dequeue();
        }
    }

    /// <summary>Stops checking incarnations, for a shard whose members are identified by their keys.</summary>
    internal void AcceptAll()
    {
        _acceptsAll = true;
        _silenced.Clear();
    }
}
