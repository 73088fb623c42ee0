using System;
using CoreEngine.Context;
using CoreEngine.Model;
using CoreEngine.Protocol;
using CoreEngine.Protocol.HotStuff;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.HotStuff;

/// <summary>Fetches committed blocks from peers' logs. Each block is verified before it is appended.</summary>
/// <remarks>Sources take turns, so one that lies, stalls or sends slowly costs a bounded time.</remarks>
internal sealed class CatchUp(ShardContext shard, GroupContext group, GroupLinks links, Consensus consensus)
{
    /// <summary>A source has this many time slices to complete a block.</summary>
    private const int SlicesPerBlock = 4;

    private readonly long _sliceNs = shard.Options.ElectionMax.Ticks * 100;
    private readonly ByteBuffer _commands = new();
    private readonly ByteBuffer _block = new();
    private PeerReport? _source;
    private int _cursor;
    private ulong _next;
    private ulong _lastAtCheck;
    private long _startedNs;
    private long _requestedNs;
    private long _sampleAt;
    private bool _hasFailed;

    /// <summary>A reply from the source was seen in flight, so its link is slow.</summary>
    private bool _isSourceSlow;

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

    /// <summary>Once per heartbeat: drops a stalled source, and starts if the log lags or stalls.</summary>
    internal void Check()
    {
        _isSourceSlow |= _source is { Delivery.IsReceiving: true };
        long sliceNs = _sliceNs + (2 * consensus.Core.PathNs);
        long nowNs = shard.Now - (_isSourceSlow ? consensus.Core.TransferNsMax : 0);
        if (_source is not null && (nowNs - _requestedNs >= sliceNs || nowNs - _startedNs >= SlicesPerBlock * sliceNs))
        {
            (_source, _hasFailed) = (null, true);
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

    /// <summary>Asks the next peer that claims to be ahead, unless a request is in flight.</summary>
    internal void Start()
    {
        for (int i = 0; i < links.Peers.Count && _source is null && consensus.CanCommit; i++)
        {
            _cursor = (_cursor + 1) % links.Peers.Count;
            if (CanServe(links.Peers[_cursor]))
            {
                (_source, _next, _startedNs) = (links.Peers[_cursor], Last + 1, shard.Now);
                _isSourceSlow = false;
                _commands.Clear();
                Request(_source);
            }
        }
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
            (_source, peer.LastIndex) = (null, 0);
        }
        else if (_next <= Last || _next > peer.LastIndex || (Last > before && shard.Now - _startedNs >= _sliceNs))
        {
            _source = null;
            Start();
        }
        else
        {
            Request(peer);
        }

        return reason;
    }

    /// <summary>A peer's status overtakes the proposals that would bring this replica up to date.</summary>
    private bool MayBeInFlight()
    {
        (ulong highest, bool isReceiving) = (0, false);
        foreach (PeerReport peer in links.Peers)
        {
            highest = ulong.Max(highest, peer.LastIndex);
            isReceiving |= consensus.IsReceivingFrom(peer.Replica);
        }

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

    private void Request(PeerReport peer)
    {
        _requestedNs = shard.Now;
        links.Send(peer.Replica, MessageType.HotStuffSyncRequest, _next, default);
    }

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
