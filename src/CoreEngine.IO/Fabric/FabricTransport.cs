using System;
using System.Net;
using System.Threading;
using CoreEngine.IO.Transport;
using CoreEngine.Model;
using NativeMethods = CoreEngine.IO.Ring.NativeMethods;

namespace CoreEngine.IO.Fabric;

/// <summary>
/// The transport through libfabric: frames are written by one-sided writes into inbox rings of the receiver, and ring
/// there by immediate data. A TCP link beside it, with TLS if configured, authenticates the peer, carries addresses,
/// region keys and epochs, and says when the peer is gone.
/// </summary>
/// <remarks>
/// Made, then <see cref="Start"/>ed, once. A link is up when the TCP link is, and a write has come through in both
/// directions; it has the life of the TCP link. No order between writes is assumed, and no completion is believed:
/// slots certify themselves (<see cref="SlotCodec"/>), the receiver's own word gives a ring's space back, and what was
/// written for an earlier life bears the wrong epoch. There is no way around the fabric: where it does not connect,
/// the link stays down and the log says why. A completed write is in the receiver's memory, not on its medium. It never
/// waits for more: frames that were taken are to be answered first. Every look asks the provider itself, so a shard
/// that looks again before it sleeps needs no wake; one that sleeps is woken by the <see cref="FabricWatcher"/>. All
/// members but <see cref="Counters"/> belong to the shard's thread; nothing is allocated per frame.
/// </remarks>
internal sealed class FabricTransport : ITransport
{
    /// <summary>Links of one transport.</summary>
    internal const int LinksMax = Limits.ReplicasMax - 1;

    /// <summary>After so many frames in a row the provider is looked at, that the control lane goes first.</summary>
    private const int FramesPerLook = 16;

    private readonly TransportOptions _options;
    private readonly FabricOptions _fabric;
    private readonly PipeTransport _control;
    private readonly NativeMethods.FabricEvent[] _events = new NativeMethods.FabricEvent[64];
    private readonly int[] _cursors = new int[2];
    private readonly byte[] _body = GC.AllocateUninitializedArray<byte>(Limits.FrameBytesMax);
    private FabricLink[] _links = [];
    private FabricSource _source;
    private FabricShared? _shared;
    private FabricLink? _lender;
    private Lane _lentLane;
    private TransportCounters _counters;
    private int _sinceLook;
    private int _hasControl;
    private bool _isDisposed;

    /// <summary>Checks the options; opens nothing.</summary>
    /// <param name="options">As for the transport over TCP.</param>
    /// <param name="fabric">Which provider, and how.</param>
    /// <param name="shared">Listens for this transport and others, and outlives them; null: it listens itself.</param>
    /// <exception cref="ArgumentException">A setting makes no sense.</exception>
    internal FabricTransport(TransportOptions options, FabricOptions fabric, Acceptor? shared = null)
    {
        fabric.Validate();
        options = options with { FabricProvider = fabric.Provider };
        _options = options;
        _fabric = fabric;
        Action wake = options.Wake;
        _control = new PipeTransport(
            options with
            {
                Wake = () =>
                {
                    Volatile.Write(ref _hasControl, 1);
                    wake();
                },
            },
            shared);
    }

    /// <inheritdoc/>
    public string Description => $"fabric {_shared?.Endpoint.Name ?? _fabric.Provider}{_source}, one-sided writes "
        + $"into inbox rings, plaintext{(_shared?.Watcher.IsPolling == true ? ", polled every millisecond" : "")}; "
        + $"hellos by {_control.Description}";

    /// <summary>Where peers reach this replica's control connection. Known after <see cref="Start"/>.</summary>
    internal IPEndPoint BoundEndpoint => _control.BoundEndpoint;

    /// <summary>What happened so far; frames are those of the fabric, connections those of the control link.</summary>
    internal TransportCounters Counters
    {
        get
        {
            TransportCounters all = _control.Counters;
            all.FramesIn = _counters.FramesIn;
            all.BytesIn = _counters.BytesIn;
            all.FramesOut = _counters.FramesOut;
            all.BytesOut = _counters.BytesOut;
            all.DroppedLinkDown = _counters.DroppedLinkDown;
            all.DroppedQueueFull = _counters.DroppedQueueFull;
            return all;
        }
    }

    /// <summary>Writes that came for a life of a link that is over; they counted for nothing.</summary>
    internal long StaleWrites => _shared?.StaleWrites ?? 0;

    /// <summary>Opens the provider, binds the listen address, begins to accept and to dial.</summary>
    /// <exception cref="InvalidOperationException">libfabric, the provider or the port is not to be had; the message
    /// names cause and remedy.</exception>
    internal void Start()
    {
        Invariant.Holds(_shared is null);
        Invariant.Holds(!_isDisposed);
        _fabric.RequireRoom();
        _source = FabricSource.Find(_fabric, _options);
#pragma warning disable CA2000 // Disposed below when starting fails, else with this transport.
        FabricEndpoint endpoint = FabricEndpoint.Open(_fabric.Provider, _source);
        FabricWatcher? watcher = null;
        try
        {
            endpoint.RequireRegistration(int.Max(1, _options.Peers.Count));
            watcher = new FabricWatcher(
                endpoint, _fabric, _options.Wake, line => _control.Log(LogEvent.TransportFailed, line));
#pragma warning restore CA2000
            _control.Start();
            _shared = new FabricShared(_fabric, _options, endpoint, watcher, _control);
        }
        finally
        {
            if (_shared is null)
            {
                watcher?.Dispose();
                endpoint.Dispose();
            }
        }
    }

    /// <inheritdoc/>
    public void SetPeer(uint peer, EndPoint address) => _control.SetPeer(peer, address);

    /// <inheritdoc/>
    public void ForgetPeer(uint peer) => _control.ForgetPeer(peer);

    /// <inheritdoc/>
    public void CallPeer(uint peer) => _control.CallPeer(peer);

    /// <inheritdoc/>
    public bool TrySend(
        uint peer, Lane lane, in FrameHeader header, ReadOnlySpan<byte> body, ReadOnlySpan<byte> records)
    {
        Invariant.Holds(header.Type is >= FrameCodec.MessageTypeMin and < FabricSetup.FrameType);
        Invariant.Holds(header.From == _options.Replica);
        Invariant.Holds(header.To == peer);
        FabricLink? link = Find(peer);
        if (link is null || !link.IsOpen)
        {
            _counters.DroppedLinkDown++;
            return false;
        }

        // Room may have come back that nobody has looked for yet.
        FrameWriter frame = new(body, records);
        if (!link.TrySend(lane, frame, header) && !(Poll() && link.IsOpen && link.TrySend(lane, frame, header)))
        {
            _counters.DroppedQueueFull++;
            return false;
        }

        _counters.FramesOut++;
        _counters.BytesOut += frame.FrameBytes;
        return true;
    }

    /// <inheritdoc/>
    public void Flush()
    {
        foreach (FabricLink link in _links)
        {
            if (link.State == FabricState.Up)
            {
                link.Push();
            }
        }
    }

    /// <inheritdoc/>
    public bool TryReceive(out FrameHeader header, out ReadOnlySpan<byte> body)
    {
        _lender?.Release(_lentLane);
        _lender = null;
        if (_shared is null || _isDisposed)
        {
            header = default;
            body = default;
            return false;
        }

        TakeControl();
        if (++_sinceLook >= FramesPerLook)
        {
            _ = Poll();
        }

        do
        {
            if (TryTake(out header, out body))
            {
                return true;
            }
        }
        while (Look());

        return false;
    }

    /// <inheritdoc/>
    public bool TryReceiveEvent(out LinkEvent change)
    {
        change = default;
        if (_shared is null || _isDisposed)
        {
            return false;
        }

        while (_control.TryReceiveEvent(out LinkEvent below))
        {
            if (TryFollow(in below, out change))
            {
                return true;
            }
        }

        TakeControl();
        _ = _shared.Watcher.NeedsAttention ? Look() : Poll();

        foreach (FabricLink link in _links)
        {
            if (link.State == FabricState.Up && !link.IsAnnounced)
            {
                link.IsAnnounced = true;
                change = new LinkEvent(link.Peer, Connected: true, link.Incarnation);
                _shared.Log(LogEvent.PeerConnected, $"fabric link to replica {link.Peer} is up");
                return true;
            }
        }

        return false;
    }

    /// <summary>Closes the links, then the endpoint: memory goes when nothing is written there any more. On the shard's
    /// thread, or when it has ended.</summary>
    public void Dispose()
    {
        if (_isDisposed)
        {
            return;
        }

        _isDisposed = true;
        _control.Dispose();
        if (_shared is null)
        {
            return;
        }

        _shared.Watcher.Dispose();
        Array.ForEach(_links, static link => link.CloseRegions());
        _shared.Endpoint.GiveUp(() => Array.ForEach(_links, static link => link.Dispose()));
    }

    private FabricLink? Find(uint peer)
    {
        foreach (FabricLink link in _links)
        {
            if (link.Peer == peer)
            {
                return link;
            }
        }

        return null;
    }

    /// <summary>The control link has changed, and the fabric's follows.</summary>
    /// <returns>True when the shard is to know.</returns>
    private bool TryFollow(in LinkEvent below, out LinkEvent change)
    {
#pragma warning disable CA2000 // Disposed with the others.
        FabricLink link = Find(below.Peer) ?? Add(below.Peer);
#pragma warning restore CA2000
        change = below;
        if (below.Connected)
        {
            link.Begin(below.Incarnation);
            Volatile.Write(ref _hasControl, 1);
            _shared!.Watcher.NeedsAttention = true;
            return false;
        }

        bool wasKnown = link.IsAnnounced;
        link.IsAnnounced = false;
        link.End();
        return wasKnown;
    }

    private FabricLink Add(uint peer)
    {
        if (_links.Length == LinksMax)
        {
            // As many as may be are linked under this: one of these is of a replica that was forgotten.
            int free = Array.FindIndex(_links, link => link.State == FabricState.Down && !_control.Knows(link.Peer));
            Invariant.Holds(free >= 0);
            Invariant.Holds(_links[free].State == FabricState.Down);
            _links[free].Peer = peer;
            return _links[free];
        }

#pragma warning disable CA2000 // Disposed with the others.
        FabricLink link = new(_shared!, peer, _links.Length);
#pragma warning restore CA2000
        _links = [.. _links, link];
        return link;
    }

    /// <summary>Setups of peers. Nothing else comes this way.</summary>
    private void TakeControl()
    {
        if (Volatile.Read(ref _hasControl) == 0)
        {
            return;
        }

        Volatile.Write(ref _hasControl, 0);
        while (_control.TryReceive(out FrameHeader header, out ReadOnlySpan<byte> body))
        {
            FabricLink? link = Find(header.From);
            if (header.Type == FabricSetup.FrameType)
            {
                link?.Hear(in header, body);
            }
            else
            {
                _control.Count(FrameFault.Type);
                link?.Break("it sends frames outside the fabric");
            }
        }
    }

    private bool TryTake(out FrameHeader header, out ReadOnlySpan<byte> body)
    {
        FabricLink[] links = _links;
        for (Lane lane = Lane.Control; lane <= Lane.Bulk; lane++)
        {
            ref int cursor = ref _cursors[(int)lane];
            for (int step = 0; step < links.Length; step++)
            {
                int at = cursor + step;
                at -= at >= links.Length ? links.Length : 0;
                FabricLink link = links[at];
                if (link.IsOpen && link.In(lane).IsDirty && TryTake(link, lane, out header, out body))
                {
                    cursor = at + 1 == links.Length ? 0 : at + 1;
                    return true;
                }
            }
        }

        header = default;
        body = default;
        return false;
    }

    private bool TryTake(FabricLink link, Lane lane, out FrameHeader header, out ReadOnlySpan<byte> body)
    {
        FrameStatus status = link.TryTake(lane, out header, out body, out FrameFault fault);
        if (status == FrameStatus.NeedMore)
        {
            return false;
        }

        bool ours = header.From == link.Peer && header.To == _options.Replica && header.Type != FabricSetup.FrameType;
        if (status == FrameStatus.Bad || !ours)
        {
            fault = status == FrameStatus.Bad ? fault : FrameFault.Address;
            _control.Count(fault);
            link.Break($"bad frame: {fault}");
            body = default;
            return false;
        }

        // The peer can still write to its inbox. A Byzantine one could change a message after its signature is checked.
        body.CopyTo(_body);
        body = _body.AsSpan(0, body.Length);
        _counters.FramesIn++;
        _counters.BytesIn += FrameCodec.HeaderBytes + body.Length;
        _lender = link;
        _lentLane = lane;
        return true;
    }

    /// <summary>Looks for more: at once, then once after arming the watcher.</summary>
    /// <returns>True when something has come.</returns>
    private bool Look()
    {
        if (Poll())
        {
            return true;
        }

        bool needsAttention = false;
        foreach (FabricLink link in _links)
        {
            link.Advance();
            needsAttention |= link.NeedsAttention;
        }

        _shared!.Watcher.NeedsAttention = needsAttention;
        _shared.Watcher.Arm();
        return Poll();
    }

    /// <returns>True when a write has come.</returns>
    private bool Poll()
    {
        _sinceLook = 0;
        int count = _shared!.Endpoint.Poll(_events);
        if (count < 0)
        {
            throw new InvalidOperationException(
                $"the fabric {_shared.Endpoint.Name} fails: {FabricEndpoint.TextOf(count)}");
        }

        for (int i = 0; i < count; i++)
        {
            ref NativeMethods.FabricEvent taken = ref _events[i];
            if (taken.Status == 1)
            {
                var bell = BellNote.Unpack(taken.Data);
                if (bell.Link < _links.Length)
                {
                    _links[bell.Link].Rung(in bell);
                }
            }
            else if ((int)(taken.Token & 0xFF) < _links.Length)
            {
                _links[(int)(taken.Token & 0xFF)].Failed(taken.Token, taken.Status);
            }
        }

        return count > 0;
    }
}
