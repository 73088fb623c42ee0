using System;
using System.Net;
using System.Threading;
using CoreEngine.IO.Transport;
using CoreEngine.Model;
using NativeMethods = CoreEngine.IO.Ring.NativeMethods;

namespace CoreEngine.IO.Fabric;

/// <summary>
/// The libfabric transport. One-sided writes put frames in the receiver's inbox rings and signal them with immediate
/// data. A TCP control link, with TLS if configured, authenticates the peer, carries addresses, region keys and epochs,
/// and detects disconnection.
/// </summary>
/// <remarks>
/// Call <see cref="Start"/> once. A link is up once the TCP link is up and a write has arrived in each direction; it
/// ends with the TCP session. Write order and completions are not trusted: slots validate themselves
/// (<see cref="SlotCodec"/>), only the receiver's acknowledgement frees ring space, and writes for an earlier session
/// have the wrong epoch. There is no fallback to TCP: if the fabric fails to connect, the link stays down and the log
/// says why. A completed write is in the receiver's memory, not on disk. Receiving never blocks. Each poll queries the
/// provider directly, so only a sleeping shard needs another thread to wake it. All members but
/// <see cref="Counters"/> belong to the shard's thread, and nothing is allocated per frame.
/// </remarks>
internal sealed class FabricTransport : ITransport
{
    internal const int LinksMax = Limits.ReplicasMax - 1;

    /// <summary>The provider is polled at least this often, so that new control frames overtake bulk frames.</summary>
    private const int FramesPerPoll = 16;

    private readonly TransportOptions _options;
    private readonly FabricOptions _fabric;
    private readonly PipeTransport _control;
    private readonly NativeMethods.FabricEvent[] _events = new NativeMethods.FabricEvent[64];
    private readonly int[] _cursors = new int[2];
    private readonly byte[] _body = GC.AllocateUninitializedArray<byte>(Limits.FrameBytesMax);
    private FabricLink[] _links = [];
    private FabricSource _source;
    private string? _name;
    private FabricShared? _shared;
    private FabricLink? _lender;
    private Lane _lentLane;
    private TransportCounters _counters;
    private int _sincePoll;
    private int _hasControl;
    private bool _isDisposed;

    /// <summary>Validates the options. Opens nothing.</summary>
    /// <param name="shared">The listener shared between shards, which outlives them, or null to create one.</param>
    /// <exception cref="ArgumentException">A setting is invalid.</exception>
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
    public string Description => $"fabric {_name ?? _fabric.Provider}{_source}, one-sided writes "
        + $"into inbox rings, plaintext{(_shared?.Watcher.IsPolling == true ? ", polled every millisecond" : "")}; "
        + $"hellos by {_control.Description}";

    /// <summary>The control link's listen address. Valid after <see cref="Start"/>.</summary>
    internal IPEndPoint BoundEndpoint => _control.BoundEndpoint;

    /// <summary>Frame counters from the fabric, and all others from the control link.</summary>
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

    /// <summary>Writes that were ignored because their session had ended.</summary>
    internal long StaleWrites => _shared?.StaleWrites ?? 0;

    /// <summary>Opens the provider, binds the listen address, and starts accepting and dialing.</summary>
    /// <exception cref="InvalidOperationException">libfabric, the provider or the port is unavailable.</exception>
    internal void Start()
    {
        Invariant.Holds(_shared is null);
        Invariant.Holds(!_isDisposed);
        _fabric.RequireSpace();
        _source = FabricSource.Find(_fabric, _options);
#pragma warning disable CA2000 // Disposed below when starting fails, else with this transport.
        FabricEndpoint endpoint = FabricEndpoint.Open(_fabric.Provider, _source);
        FabricWatcher? watcher = null;
        try
        {
            endpoint.RequireRegistration(int.Max(1, _options.Peers.Count));
            _name = endpoint.Name;
            bool isPolling = !_fabric.IsSharedMemory && (!endpoint.HasWait || _fabric.ForcesPolling);
            watcher = new FabricWatcher(isPolling, _options.Wake);
#pragma warning restore CA2000
            _control.Start();
            _shared = new(_fabric, _options, _source, _fabric.IsSharedMemory ? endpoint : null, watcher, _control);
        }
        finally
        {
            if (_shared is null)
            {
                watcher?.Dispose();
            }

            // Over a network, it has only shown that the settings work.
            if (_shared?.Endpoint is null)
            {
                endpoint.Dispose();
            }
        }
    }

    /// <inheritdoc/>
    public void SetPeer(uint peer, EndPoint address) => _control.SetPeer(peer, address);

    /// <inheritdoc/>
    public void ForgetPeer(uint peer) => _control.ForgetPeer(peer);

    /// <inheritdoc/>
    public void DialPeer(uint peer) => _control.DialPeer(peer);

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

        // If the ring is full, poll and retry once: a credit may have arrived.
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
        if (++_sincePoll >= FramesPerPoll)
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
        while (PollAndArm());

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
        _ = _shared.Watcher.NeedsAttention ? PollAndArm() : Poll();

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

    /// <summary>
    /// Closes the links and the endpoint, and frees memory only once nothing can write to it. Call on the shard's
    /// thread, or after that has ended.
    /// </summary>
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
        Array.ForEach(_links, static link => link.End());
        Array.ForEach(_links, static link => link.Connector.Close());
        _shared.Endpoint?.Retire(() => Array.ForEach(_links, static link => link.Connector.Dispose()));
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

    /// <summary>Begins or ends a fabric session after a control link event.</summary>
    /// <returns>True if the event must be reported to the shard.</returns>
    private bool TryFollow(in LinkEvent below, out LinkEvent change)
    {
        FabricLink link = Find(below.Peer) ?? Add(below.Peer);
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
            // The control transport has the same link limit, so one of these links belongs to a forgotten peer.
            int free = Array.FindIndex(_links, link => link.State == FabricState.Down && !_control.Knows(link.Peer));
            Invariant.Holds(free >= 0);
            Invariant.Holds(_links[free].State == FabricState.Down);
            _links[free].Peer = peer;
            return _links[free];
        }

        FabricLink link = new(_shared!, peer, _links.Length);
        _links = [.. _links, link];
        return link;
    }

    /// <summary>Handles the control link's frames, which must all be fabric setup messages.</summary>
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
                link?.Receive(in header, body);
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

    /// <summary>Polls; if nothing has arrived, advances the links, arms the watcher and polls again.</summary>
    /// <returns>True if a poll returned an event.</returns>
    private bool PollAndArm()
    {
        if (Poll())
        {
            return true;
        }

        bool needsAttention = false;
        foreach (FabricLink link in _links)
        {
            link.Advance();
            link.Connector.Arm();
            needsAttention |= link.NeedsAttention;
        }

        _shared!.Watcher.NeedsAttention = needsAttention;
        _shared.Watcher.Bell.Arm();
        return Poll();
    }

    /// <returns>True if the provider returned an event.</returns>
    private bool Poll()
    {
        _sincePoll = 0;
        if (_shared!.Endpoint is { } common)
        {
            return Poll(common, _links);
        }

        bool any = false;
        for (int i = 0; i < _links.Length; i++)
        {
            if (_links[i] is { State: not FabricState.Broken, Connector.Endpoint: { } own })
            {
                any |= Poll(own, _links.AsSpan(i, 1));
            }
        }

        return any;
    }

    /// <param name="users">The links that an error of the endpoint breaks.</param>
    private bool Poll(FabricEndpoint endpoint, ReadOnlySpan<FabricLink> users)
    {
        int count = endpoint.Poll(_events);
        int error = int.Min(count, 0);
        for (int i = 0; i < count; i++)
        {
            ref NativeMethods.FabricEvent taken = ref _events[i];
            if (taken.Status == 1)
            {
                var data = ImmediateData.Unpack(taken.Data);
                if (data.Link < _links.Length)
                {
                    _links[data.Link].OnNotified(in data);
                }
            }
            else if (_fabric.IsSharedMemory && taken.Token != 0 && (int)(taken.Token & 0xFF) < _links.Length)
            {
                _links[(int)(taken.Token & 0xFF)].Failed(taken.Token, taken.Status);
            }
            else
            {
                error = taken.Status;
            }
        }

        foreach (FabricLink link in error == 0 ? [] : users)
        {
            link.Break($"the provider reports an error: {FabricEndpoint.TextOf(error)}");
        }

        return count > 0;
    }
}
