using System;
using System.Buffers.Binary;
using System.Collections.Generic;
using CoreEngine.Model;

namespace CoreEngine.Protocol.Crdt.Sync;

/// <summary>
/// Keeps a document equal on all replicas: decides what to tell whom, and what to take in. No I/O, clock or chance of
/// its own.
/// </summary>
/// <remarks>
/// Its caller notes what happened (<see cref="Receive"/>, <see cref="StateMoved"/>, <see cref="LinkChanged"/>) and ends
/// each turn, and each wait until <see cref="DeadlineNs"/>, with <see cref="Tick"/>, which does all that has become
/// due. Not thread-safe: it reads the document, on whose thread it runs.
/// </remarks>
internal sealed class AntiEntropy
{
    private readonly SyncState _sync;
    private bool _hasMoved;

    /// <param name="self">This replica's number.</param>
    /// <param name="document">As recovered from its log.</param>
    internal AntiEntropy(uint self, DocumentState document, ISyncPort port, SyncOptions options) =>
        _sync = new SyncState(self, document, port, options);

    /// <summary>When <see cref="Tick"/> has something to do though nothing else happens.</summary>
    internal long DeadlineNs => _sync.DeadlineNs;

    /// <summary>What was done so far.</summary>
    internal SyncCounters Counters => _sync.Counters;

    /// <summary>The other members, and what is known of them.</summary>
    internal IReadOnlyList<SyncPeer> Peers => _sync.Peers;

    /// <summary>The other members.</summary>
    internal IReadOnlyList<SyncPeer> Members => _sync.Peers;

    /// <summary>How many replicas, this one included, say to have an event on their medium.</summary>
    internal int HoldersOf(ulong dot)
    {
        int holders = _sync.Document.Vector.Covers(dot) ? 1 : 0;
        foreach (SyncPeer peer in _sync.Peers)
        {
            if (peer.IsForked)
            {
                continue;
            }

            holders += peer.Known.Covers(dot) ? 1 : 0;
        }

        return holders;
    }

    /// <summary>The replica is one of the other members.</summary>
    internal bool IsMember(uint peer) => Find(_sync, peer) is not null;

    /// <summary>A replica is a member now.</summary>
    internal void Add(uint peer)
    {
        Invariant.Holds(peer != _sync.Self);
        Invariant.Holds(Find(_sync, peer) is null);
        _sync.Peers.Add(new SyncPeer(peer));
    }

    /// <summary>A replica is no member any more.</summary>
    internal void Remove(uint peer)
    {
        if (Find(_sync, peer) is { } removed)
        {
            StateServing.Forget(_sync, removed);
            StateFetching.Forget(_sync, removed);
            _ = _sync.Peers.Remove(removed);
        }
    }

    /// <summary>The document is closed, or goes on under another core: nothing of it is held any more.</summary>
    internal void Close()
    {
        foreach (SyncPeer peer in _sync.Peers)
        {
            StateServing.Forget(_sync, peer);
        }
    }

    /// <summary>A replica can be reached now, or cannot.</summary>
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

    /// <summary>A message came.</summary>
    /// <param name="nowNs">As of <see cref="Tick"/>: the last one may be long ago.</param>
    /// <param name="wallNs">The same.</param>
    internal void Receive(uint peer, SyncMessage type, ReadOnlySpan<byte> body, long nowNs, long wallNs)
    {
        _sync.NowNs = nowNs;
        _sync.WallNs = wallNs;
        if (Find(_sync, peer) is not { } sender)
        {
            return;
        }

        switch (type)
        {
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

    /// <summary>The document's log has applied commands.</summary>
    internal void StateMoved() => _hasMoved = true;

    /// <summary>Does what is due.</summary>
    /// <param name="nowNs">Time of the turn; never falls.</param>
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
                Acknowledging.Answer(_sync, peer);
                Pushing.Push(_sync, peer);
                Pulling.Pull(_sync, peer);
                Digests.Exchange(_sync, peer);
            }
        }

        Confirm();
        StateFetching.Run(_sync);
        StateServing.Serve(_sync);
    }

    /// <summary>Somebody knows the life in which we write, or there is nobody who could: that is noted in our log.
    /// </summary>
    private void Confirm()
    {
        DocumentState document = _sync.Document;
        ulong life = _sync.Peers.Count == 0 ? document.Life : _sync.KnownLife;
        if (!document.IsOpen || life == 0 || life != document.Life)
        {
            return;
        }

        if (_sync.NowNs >= _sync.ConfirmAtNs)
        {
            _sync.Body.Clear();
            DocumentLog.WriteConfirm(_sync.Body, life);
            bool isProposed = _sync.Port.TryPropose(_sync.Body.Written);
            _sync.ConfirmAtNs = _sync.NowNs + (isProposed ? _sync.Options.ApplyNs : _sync.Options.RoomNs);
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

    /// <summary>What is known of a member; null: it is none.</summary>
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
