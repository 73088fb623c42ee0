using System;
using CoreEngine.Context;
using CoreEngine.Model;
using CoreEngine.Protocol;
using CoreEngine.Protocol.HotStuff;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.HotStuff;

/// <summary>Fetches committed blocks from peers' logs. Each block is verified before it is appended.</summary>
/// <remarks>Sources take turns, so one that lies, stalls or sends slowly costs a bounded time. Each turn is twice as
/// long as the last, because a change of source discards part of a block and starts on a cold connection.</remarks>
internal sealed class CatchUp(
    ShardContext shard, GroupContext group, GroupLinks links, Consensus consensus, Ledger ledger)
{
    /// <summary>A source has this many time slices to complete a block, and to finish after its turn.</summary>
    private const int SlicesPerBlock = 4;

    /// <summary>The first turn lasts a time slice and this many round trips, in which the windows open.</summary>
    private const int PathsPerTurn = 24;
    private const int DoublingsMax = 6;
    private const int WindowBytesMin = 4 * SyncServer.ReplyBytesMax;

    private readonly long _sliceNs = shard.Options.ElectionMax.Ticks * 100;
    private readonly ByteBuffer _commands = new();
    private readonly ByteBuffer _block = new();
    private PeerReport? _source;

    /// <summary>The rate at which the source delivers.</summary>
    private PeerPath _path = new(0);
    private SyncCredit _credit;
    private ulong _receivedBytes;
    private int _cursor;
    private int _doublings;
    private ulong _next;
    private ulong _lastAtCheck;
    private ulong _lastAtStart;
    private long _turnEndNs;

    /// <summary>Since when a reply has been due, and since when a block.</summary>
    private long _replyDueNs;
    private long _blockDueNs;
    private long _sampleAt;
    private bool _hasFailed;

    /// <summary>The highest index that a peer claimed at some time. Renewed when the log reaches it.</summary>
    private (ulong Index, long SinceNs) _awaited;

    /// <summary>More than f peers, and so an honest one, have been ahead for half a time slice.</summary>
    private bool _isLagging;

    /// <summary>Peers say that they have trimmed the next entry, and no other one is likely to supply it.</summary>
    internal bool NeedsSnapshot
    {
        get
        {
            (int trimmed, int serving) = (0, 0);
            foreach (PeerReport peer in links.Peers)
            {
                trimmed += peer.Trimmed > Last && peer.ValidUntilNs > shard.Now ? 1 : 0;
                serving += CanServe(peer) ? 1 : 0;
            }

            return _isLagging && trimmed > (serving == 0 || _hasFailed ? 0 : consensus.Ring.Faults);
        }
    }

    private ulong Last => group.Suffix.LastIndex;

    private bool IsReplyDue => _receivedBytes < _credit.Bytes;

    /// <summary>Once per heartbeat: drops a stalled source, and starts if the log lags or stalls.</summary>
    internal void Check()
    {
        if (_source is not null && IsReplyDue && IsOverdue(_source))
        {
            Drop(hasFailed: true);
        }
        else if (_source is not null)
        {
            Continue(_source);
        }

        if (shard.Now >= _sampleAt)
        {
            SampleLag();
        }

        if (!MayBeInFlight() && (_lastAtCheck == Last || _isLagging))
        {
            Start();
        }

        _lastAtCheck = Last;
    }

    internal DropReason Receive(PeerReport peer, ulong first, ReadOnlySpan<byte> records)
    {
        if (peer != _source || first != _next)
        {
            return DropReason.Stale;
        }

        ulong before = Last;
        DropReason reason = records.IsEmpty ? DropReason.Stale : Import(records);
        _hasFailed = reason != DropReason.None || (_hasFailed && Last == before);
        if (reason != DropReason.None || !consensus.CanCommit)
        {
            // The peer is not asked again before its next status.
            peer.LastIndex = 0;
            Drop(_hasFailed);
            return reason;
        }

        _path.RecordRoundTrip(shard.Paths.RoundTripNs(peer.Replica));
        _path.Delivered(records.Length, shard.Now);
        _receivedBytes += (ulong)records.Length;
        (_replyDueNs, _blockDueNs) = (shard.Now, Last > before ? long.Min(shard.Now, _turnEndNs) : _blockDueNs);
        Continue(peer);
        return reason;
    }

    /// <summary>Asks the next peer that claims to be ahead, unless there is a source.</summary>
    private void Start()
    {
        for (int i = 0; i < links.Peers.Count && _source is null && consensus.CanCommit; i++)
        {
            _cursor = (_cursor + 1) % links.Peers.Count;
            if (links.Peers[_cursor] is { } peer && CanServe(peer))
            {
                (_source, _path, consensus.IsImporting) = (peer, new PeerPath(peer.Replica), true);
                (_next, _lastAtStart, _receivedBytes) = (Last + 1, Last, 0);
                ulong stream = ulong.Max(_credit.Stream + 1, (ulong)long.Max(shard.WallNs, 0));
                _credit = new SyncCredit(stream, peer.LastIndex, 0);
                _turnEndNs = shard.Now + ((_sliceNs + (PathsPerTurn * consensus.Core.PathNs)) << _doublings);
                _blockDueNs = shard.Now;
                _commands.Clear();
                Continue(peer);
            }
        }
    }

    /// <summary>Ends the source's turn, or gives it as much credit as the path and the disk allow.</summary>
    private void Continue(PeerReport source)
    {
        bool isOver = shard.Now >= _turnEndNs && Last > _lastAtStart;
        if (_next > _credit.Last || Last >= _credit.Last || (!IsReplyDue && (isOver || _next <= Last)))
        {
            _doublings = isOver ? int.Min(_doublings + 1, DoublingsMax) : 0;
            Drop(_hasFailed);
            Start();
            return;
        }

        long free = ledger.FreeBytes - (2 * SyncServer.ReplyBytesMax);
        ulong bytes = _receivedBytes + (ulong)long.Clamp(free, 0, _path.TransferWindow(WindowBytesMin, int.MaxValue));
        if (!IsReplyDue)
        {
            _blockDueNs += shard.Now - long.Max(_replyDueNs, _blockDueNs);
            _replyDueNs = shard.Now;
        }

        if (!isOver && bytes > _credit.Bytes)
        {
            Span<byte> body = stackalloc byte[SyncCredit.Size];
            (_credit = _credit with { Bytes = bytes }).Write(body);
            _ = links.Send(source.Replica, MessageType.HotStuffSyncRequest, _next, body);
        }
    }

    /// <summary>A source whose replies are still arriving gets the time that a thin link needs.</summary>
    private bool IsOverdue(PeerReport source)
    {
        long sliceNs = _sliceNs + (2 * consensus.Core.PathNs);
        long nowNs = shard.Now - (source.Delivery.IsReceiving ? consensus.Core.TransferNsMax : 0);
        return nowNs - _replyDueNs >= sliceNs || nowNs - _blockDueNs >= SlicesPerBlock * sliceNs;
    }

    private void Drop(bool hasFailed) => (_source, _hasFailed, consensus.IsImporting) = (null, hasFailed, false);

    /// <summary>A peer's status overtakes the proposals that would bring this replica up to date.</summary>
    private bool MayBeInFlight()
    {
        ulong highest = 0;
        foreach (PeerReport peer in links.Peers)
        {
            highest = ulong.Max(highest, peer.LastIndex);
        }

        bool isReceiving = consensus.IsReceivingFrom(consensus.Core.Leader);
        _awaited = Last >= _awaited.Index ? (highest, shard.Now) : _awaited;
        long waitedNs = shard.Now - _awaited.SinceNs;
        return waitedNs < 2 * consensus.Core.PathNs || (isReceiving && waitedNs < consensus.Core.TransferNsMax);
    }

    private void SampleLag()
    {
        int ahead = 0;
        foreach (PeerReport peer in links.Peers)
        {
            ahead += peer.EarlierLastIndex > Last ? 1 : 0;
            peer.EarlierLastIndex = peer.LastIndex;
        }

        (_isLagging, _sampleAt) = (ahead > consensus.Ring.Faults, shard.Now + (_sliceNs / 2));
    }

    private bool CanServe(PeerReport peer) =>
        peer.ValidUntilNs > shard.Now && peer.LastIndex > Last && peer.Trimmed <= Last;

    private DropReason Import(ReadOnlySpan<byte> records)
    {
        for (; !records.IsEmpty; _next++)
        {
            if (!RecordHeader.TryRead(records, out RecordHeader header, out ReadOnlySpan<byte> record)
                || header.Index != _next)
            {
                return DropReason.Malformed;
            }

            records = records[record.Length..];
            DropReason reason = (EntryFlags)header.Flags == EntryFlags.NoOp ? ImportBlock(record)
                : BlockMarker.TryAddCommand(_commands, header, record) ? DropReason.None
                : DropReason.Malformed;
            if (reason != DropReason.None)
            {
                return reason;
            }
        }

        return DropReason.None;
    }

    private DropReason ImportBlock(ReadOnlySpan<byte> record)
    {
        if (!BlockMarker.TryRead(record, out BlockMarker marker) || !marker.TryRebuild(_commands.Written, _block))
        {
            return DropReason.Malformed;
        }

        _commands.Clear();
        bool isSkipped = _next <= Last || !consensus.CanCommit;
        return isSkipped || consensus.Import(_block.Written, marker.Proof) ? DropReason.None : DropReason.Forged;
    }
}
