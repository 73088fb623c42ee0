using System;
using System.Buffers.Binary;
using System.Collections.Generic;
using CoreEngine.Model;

namespace CoreEngine.Protocol.Crdt.Sync;

/// <summary>
/// Replicates a document: decides what to send to each peer and what to accept. Has no I/O, clock or randomness of its
/// own.
/// </summary>
/// <remarks>
/// The caller reports inputs (<see cref="Receive"/>, <see cref="StateMoved"/>, <see cref="LinkChanged"/>), and calls
/// <see cref="Tick"/> at the end of each turn and at <see cref="DeadlineNs"/>. Not thread-safe: it runs on the
/// document's thread.
/// </remarks>
internal sealed class AntiEntropy
{
    private readonly SyncState _sync;
    private bool _hasMoved;

    /// <param name="self">This replica's ID.</param>
    /// <param name="document">The state recovered from the local log.</param>
    internal AntiEntropy(uint self, DocumentState document, ISyncPort port, SyncOptions options) =>
        _sync = new SyncState(self, document, port, options);

    /// <summary>When <see cref="Tick"/> must next run if there is no input.</summary>
    internal long DeadlineNs => _sync.DeadlineNs;

    internal SyncCounters Counters => _sync.Counters;

    /// <summary>The other members.</summary>
    internal IReadOnlyList<SyncPeer> Peers => _sync.Peers;

    /// <summary>Has the next tick request a digest from each connected peer that has sent none.</summary>
    internal void RequestMissingDigests(long nowNs)
    {
        foreach (SyncPeer peer in _sync.Peers)
        {
            peer.DigestAtNs = peer is { IsUp: true, HasSentDigest: false } ? nowNs : peer.DigestAtNs;
        }
    }

    /// <summary>Whether a replica is one of the other members.</summary>
    internal bool IsMember(uint peer) => Find(_sync, peer) is not null;

    internal void Add(uint peer)
    {
        Invariant.Holds(peer != _sync.Self);
        Invariant.Holds(Find(_sync, peer) is null);
        _sync.Peers.Add(new SyncPeer(peer));
    }

    internal void Remove(uint peer)
    {
        if (Find(_sync, peer) is { } removed)
        {
            StateServing.Forget(_sync, removed);
            StateFetching.Forget(_sync, removed);
            _ = _sync.Peers.Remove(removed);
        }
    }

    internal void LinkChanged(uint peer, bool isUp)
    {
        if (Find(_sync, peer) is { } changed && changed.IsUp != isUp)
        {
            changed.IsUp = isUp;
            if (isUp)
            {
                Digests.Begin(_sync, changed);
            }
        }
    }

    /// <summary>
    /// Handles a message. Takes the times as <see cref="Tick"/> does, since the last tick may be old.
    /// </summary>
    internal void Receive(uint peer, SyncMessage type, ReadOnlySpan<byte> body, long nowNs, long wallNs)
    {
        _sync.NowNs = nowNs;
        _sync.WallNs = wallNs;
        if (Find(_sync, peer) is not { } sender)
        {
            return;
        }

        sender.HeardNs = nowNs;
        switch (type)
        {
            case SyncMessage.Probe:
                Probing.OnProbe(_sync, sender, body);
                break;
            case SyncMessage.ProbeReply:
                Probing.OnReply(_sync, sender, body);
                break;
            case SyncMessage.Interval:
                Receiving.OnInterval(_sync, sender, body);
                break;
            case SyncMessage.Acknowledge:
                Acknowledging.OnAcknowledge(_sync, sender, body);
                break;
            case SyncMessage.Digest:
                Digests.OnDigest(_sync, sender, body);
                break;
            case SyncMessage.Pull:
                Pulling.OnPull(_sync, sender, body);
                break;
            case SyncMessage.Served:
                Pulling.OnServed(_sync, sender, body);
                break;
            case SyncMessage.ClockRequest:
                ClockCheck.OnRequest(_sync, sender);
                break;
            case SyncMessage.ClockReply:
                ClockCheck.OnReply(_sync, sender, body);
                break;
            default:
                ReceiveState(sender, type, body);
                break;
        }
    }

    /// <summary>Reports that the local log has applied commands.</summary>
    internal void StateMoved() => _hasMoved = true;

    /// <summary>Does all work that is due.</summary>
    /// <param name="nowNs">The monotonic time of the turn.</param>
    /// <param name="wallNs">Wall clock, nanoseconds since 1970.</param>
    internal void Tick(long nowNs, long wallNs)
    {
        _sync.BeginTurn(nowNs, wallNs);
        if (_hasMoved)
        {
            _hasMoved = false;
            Applying.OnMoved(_sync);
        }

        Applying.Watch(_sync);
        Receiving.TakeEarly(_sync);
        foreach (SyncPeer peer in _sync.Peers)
        {
            if (peer.IsUp)
            {
                ClockCheck.Poll(_sync, peer);
                Acknowledging.Send(_sync, peer);
                Pushing.Push(_sync, peer);
                Pulling.Pull(_sync, peer);
                Digests.Exchange(_sync, peer);
            }
        }

        Confirm();
        StateFetching.Run(_sync);
        StateServing.Serve(_sync);
        foreach (SyncPeer peer in _sync.Peers)
        {
            Probing.Reply(_sync, peer);
        }
    }

    /// <summary>Adds the acknowledged bytes to the shard's delivery rates. Shard's thread only.</summary>
    internal void ReportDeliveries(PeerPaths paths)
    {
        foreach (SyncPeer peer in _sync.Peers)
        {
            if (peer.UnreportedBytes > 0)
            {
                paths.Delivered(peer.Id, peer.UnreportedBytes, _sync.NowNs);
                peer.UnreportedBytes = 0;
            }
        }
    }

    /// <summary>Logs the confirmation of our boot once a peer knows it, or at once if there are no peers.</summary>
    private void Confirm()
    {
        DocumentState document = _sync.Document;
        ulong bootId = _sync.Peers.Count == 0 ? document.BootId : _sync.KnownBootId;
        if (!document.IsUnconfirmed || bootId == 0 || bootId != document.BootId)
        {
            return;
        }

        if (_sync.NowNs >= _sync.ConfirmAtNs)
        {
            _sync.Body.Clear();
            DocumentLog.WriteConfirm(_sync.Body, bootId);
            bool isProposed = _sync.Port.TryPropose(_sync.Body.Written);
            _sync.ConfirmAtNs = _sync.NowNs + (isProposed ? _sync.Options.ApplyNs : _sync.Options.RetryNs);
        }

        _sync.Wake(_sync.ConfirmAtNs);
    }

    private void ReceiveState(SyncPeer sender, SyncMessage type, ReadOnlySpan<byte> body)
    {
        if (body.Length < sizeof(ulong))
        {
            _sync.Counters.Malformed++;
            return;
        }

        ulong transfer = BinaryPrimitives.ReadUInt64LittleEndian(body);
        switch (type)
        {
            case SyncMessage.Open:
                StateServing.OnOpen(_sync, sender, body);
                break;
            case SyncMessage.Opened:
                StateFetching.OnOpened(_sync, sender, transfer, body[sizeof(ulong)..]);
                break;
            case SyncMessage.Entries:
                StateFetching.OnEntries(_sync, sender, body);
                break;
            case SyncMessage.Symbols:
                StateFetching.OnSymbols(_sync, sender, transfer, body[sizeof(ulong)..]);
                break;
            case SyncMessage.More:
                StateServing.OnMore(_sync, sender, body);
                break;
            case SyncMessage.Ranges:
                StateServing.OnRanges(_sync, sender, transfer, body[sizeof(ulong)..]);
                break;
            case SyncMessage.Pages:
                StateComparing.OnPages(_sync, sender, transfer, body[sizeof(ulong)..]);
                break;
            case SyncMessage.Select:
                StateServing.OnSelect(_sync, sender, transfer, body[sizeof(ulong)..]);
                break;
            case SyncMessage.Close:
                StateServing.OnClose(_sync, sender, transfer);
                StateFetching.OnClosed(_sync, sender, transfer);
                break;
            default:
                _sync.Counters.Malformed++;
                break;
        }
    }

    internal static SyncPeer? Find(SyncState sync, uint id)
    {
        foreach (SyncPeer peer in sync.Peers)
        {
            if (peer.Id == id)
            {
                return peer;
            }
        }

        return null;
    }
}
