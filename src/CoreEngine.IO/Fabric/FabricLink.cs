using System;
using CoreEngine.IO.Ring;
using CoreEngine.IO.Transport;
using CoreEngine.Model;

namespace CoreEngine.IO.Fabric;

/// <summary>The fabric state of the link to one peer: its session, lanes and remote inbox.</summary>
/// <remarks>Shard's thread only. A session lasts as long as the control link's session.</remarks>
internal sealed class FabricLink(FabricShared shared, uint peer, int index)
{
    /// <summary>
    /// The interval at which the hello write repeats, since it may be lost with a provider connection.
    /// </summary>
    private const long HelloRetryMs = 50;

    /// <summary>The minimum interval between reports of this side's write positions.</summary>
    private const long ClaimMs = 1000;

    private readonly FabricShared _shared = shared;
    private readonly FabricOutLane[] _out = [new(Lane.Control), new(Lane.Bulk)];
    private readonly FabricInLane[] _in = [new(Lane.Control), new(Lane.Bulk)];

    /// <summary>The peer's setup for this session; null until it arrives. Never null while the link is up.</summary>
    private FabricSetup? _remote;

    /// <summary>This session's channel; null until it is open.</summary>
    private FabricChannel? _channel;
    private bool _isConnected;

    /// <summary>Credits sent in this session; selects the next credit cell.</summary>
    private ulong _credits;

    /// <summary>The random epoch that writes to this side's inbox must carry in this session.</summary>
    private ulong _epoch;

    /// <summary>Counts sessions. Write tokens include it, so that an earlier session's failures are ignored.</summary>
    private ulong _session;

    /// <summary>The tick count (ms) by which the handshake must finish.</summary>
    private long _deadline;

    /// <summary>The tick count since which input has lagged without progress, or 0.</summary>
    private long _lagsSince;

    /// <summary>The sum of both read positions at <see cref="_lagsSince"/>.</summary>
    private ulong _lagsAt;

    private long _helloAt;
    private long _claimsAt;

    /// <summary>The sum of both write positions at the last report to the peer.</summary>
    private ulong _claimed;

    /// <summary>The peer's hello write has arrived.</summary>
    private bool _hasHello;

    /// <summary>This side has confirmed the peer's hello write.</summary>
    private bool _hasReplied;

    /// <summary>The peer has confirmed this side's hello write.</summary>
    private bool _isReady;

    /// <summary>The peer's ID. A link that is down may be reassigned once its peer has been forgotten.</summary>
    internal uint Peer { get; set; } = peer;

    /// <summary>This link's index in the transport, which the peer puts in its immediate data.</summary>
    internal int Index { get; } = index;

    internal FabricConnector Connector { get; } = new(shared, index);

    internal FabricState State { get; private set; }

    /// <summary>The peer's incarnation in the current session.</summary>
    internal ulong Incarnation { get; private set; }

    /// <summary>Whether the last event given to the shard reported this link as up.</summary>
    internal bool IsAnnounced { get; set; }

    /// <summary>The shard may send and receive.</summary>
    internal bool IsOpen => IsAnnounced && State == FabricState.Up;

    /// <summary>Whether progress depends on periodic calls of <see cref="Advance"/>.</summary>
    internal bool NeedsAttention => State == FabricState.Greeting
        || (State == FabricState.Up
            && (Channel.Writer.HasPendingNotify || _out[0].HasPending || _out[1].HasPending
                || _in[0].Lags || _in[1].Lags));

    private FabricChannel Channel => _channel!;

    private Span<byte> Inbox => Channel.Inboxes.Current.Span;

    private Span<byte> Mirror => Channel.Route.Mirror.Span;

    internal FabricInLane In(Lane lane) => _in[(int)lane];

    /// <summary>Begins a session, with a new inbox, key and epoch, after the control link has come up.</summary>
    internal void Begin(ulong incarnation)
    {
        Invariant.Holds(State == FabricState.Down);
        Incarnation = incarnation;
        State = FabricState.Greeting;
        _session++;
        _epoch = _shared.NextEpoch();
        _deadline = Environment.TickCount64 + (long)_shared.Options.ConnectTimeout.TotalMilliseconds;
        _credits = 0;
        (_hasHello, _hasReplied, _isReady) = (false, false, false);
        _helloAt = 0;
        _claimed = 0;
        _lagsSince = 0;
        Array.ForEach(_out, static lane => lane.Reset());
        Array.ForEach(_in, static lane => lane.Reset());
        Advance();
    }

    /// <summary>Ends the session after the control link has gone down. Later writes are ignored.</summary>
    internal void End()
    {
        State = FabricState.Down;
        (_remote, _channel, _isConnected) = (null, null, false);
        Connector.EndSession();
    }

    /// <summary>Aborts the session and resets the control link.</summary>
    internal void Break(string reason)
    {
        if (State is FabricState.Greeting or FabricState.Up)
        {
            State = FabricState.Broken;
            _shared.Log(LogEvent.PeerDisconnected, $"the fabric link to replica {Peer} was dropped: {reason}");
            _shared.Control.Reset(Peer, "the fabric link was dropped");
        }
    }

    /// <summary>Handles a fabric control message from the peer.</summary>
    internal void Receive(in FrameHeader header, ReadOnlySpan<byte> body)
    {
        if (State == FabricState.Up && header.Flags == FabricSetup.WrittenFlag && header.ReceiverEpoch == _epoch)
        {
            _in[0].Claim(header.WrittenIn(0));
            _in[1].Claim(header.WrittenIn(1));
        }

        if (State != FabricState.Greeting)
        {
            return;
        }

        if (header.Flags == FabricSetup.SetupFlag && _remote is null)
        {
            ReceiveSetup(body);
        }
        else if (header.Flags == FabricSetup.ReadyFlag
            && header.ReceiverEpoch == _epoch && header.SenderEpoch == _remote?.Epoch)
        {
            Channel.Inboxes.Acknowledged();
            _isReady = true;
        }
        else
        {
            Break("it sent an unexpected message");
        }

        Advance();
    }

    /// <summary>Handles the notification of a write to this link's inbox.</summary>
    internal void OnNotified(in ImmediateData data)
    {
        if (State == FabricState.Broken || _channel is null || data.EpochLow != (ushort)(_epoch & 0xFFFF))
        {
            _shared.StaleWrites++;
            return;
        }

        switch (data.Kind)
        {
            case WriteKind.Credit:
                Span<byte> cell = Inbox.Slice(data.Cell * FabricCell.Bytes, FabricCell.Bytes);
                if (FabricCell.TryRead(cell, _epoch, WriteKind.Credit, out FabricCell credit))
                {
                    Acknowledge(credit.AckControl, credit.AckBulk);
                }

                break;
            case WriteKind.Hello:
                Span<byte> hello = Inbox.Slice(InboxLayout.HelloAt, FabricCell.Bytes);
                _hasHello |= FabricCell.TryRead(hello, _epoch, WriteKind.Hello, out _);
                Advance();
                break;
            default:
                _in[(int)data.Kind].OnNotified();
                break;
        }
    }

    /// <summary>Handles a failed write on a shared endpoint, unless it belongs to an earlier session.</summary>
    internal void Failed(ulong token, int result)
    {
        if (token >> 8 == _session)
        {
            Break($"a write failed: {FabricEndpoint.TextOf(result)}");
        }
    }

    /// <summary>Continues the handshake, retries blocked writes and checks for lost writes.</summary>
    internal void Advance()
    {
        if (Connector.Error is { } error)
        {
            Break(error);
        }
        else if (State == FabricState.Greeting)
        {
            Handshake();
        }
        else if (State == FabricState.Up)
        {
            Push();
            CheckForLoss();
            ReportWritten();
        }
    }

    /// <summary>Stages a frame in the mirror for <see cref="Push"/> to write.</summary>
    internal bool TrySend(Lane lane, in FrameWriter frame, in FrameHeader header)
    {
        Invariant.Holds(State == FabricState.Up);
        return _out[(int)lane].TryStage(
            Mirror, frame, header, _shared.ClusterHash, _remote!.Epoch, _in[0].Report(), _in[1].Report());
    }

    /// <summary>Writes the staged frames, and sends a credit if one is due.</summary>
    internal void Push()
    {
        bool rings = Channel.Writer.HasPendingNotify && HasStarted(Channel.Writer.Notify());
        for (int lane = 0; lane < 2 && State == FabricState.Up; lane++)
        {
            while (_out[lane].TryNext(out int at, out int length) && TryWrite(at, length, (WriteKind)lane, 0))
            {
                _out[lane].Wrote(length);
                rings = true;
            }
        }

        if (State == FabricState.Up && (_in[0].IsCreditDue || _in[1].IsCreditDue))
        {
            rings |= TrySendCredit();
        }

        if (rings)
        {
            Channel.Route.Wake();
        }
    }

    /// <summary>Takes the next frame of a lane.</summary>
    internal FrameStatus TryTake(Lane lane, out FrameHeader header, out ReadOnlySpan<byte> body, out FrameFault fault)
    {
        FrameRules rules = _shared.Rules;
        FrameStatus status = _in[(int)lane].TryTake(
            Inbox,
            _epoch,
            rules,
            out header,
            out body,
            out (ulong Control, ulong Bulk) acks,
            out fault);
        if (status == FrameStatus.Frame)
        {
            Acknowledge(acks.Control, acks.Bulk);
        }

        return status;
    }

    /// <summary>Releases the last frame taken, so that the peer may reuse its space.</summary>
    internal void Release(Lane lane)
    {
        _in[(int)lane].Release();
        if (State == FabricState.Up && _in[(int)lane].IsCreditDue)
        {
            Push();
        }
    }

    private void ReceiveSetup(ReadOnlySpan<byte> body)
    {
        _remote = FabricSetup.TryRead(body, _shared.Options.Provider, out string reason);
        if (_remote is null)
        {
            Break(reason);
        }
    }

    /// <summary>Sends the setup once the channel is open, and connects once the peer's has arrived.</summary>
    private bool TryConnect()
    {
        if (_channel is null && Connector.TryOpen() is { } opened)
        {
            _channel = opened;
            var setup = new FabricSetup(
                _epoch,
                opened.Inboxes.Base,
                opened.Inboxes.Key,
                Index,
                Environment.ProcessId,
                _shared.Watcher.Bell.File,
                opened.Address,
                _shared.Options.Provider);
            SendControl(FabricSetup.SetupFlag, 0, 0, 0, setup.Encode());
        }

        _isConnected = _channel is not null && _remote is not null && Connector.TryConnect(_remote);
        return _isConnected;
    }

    private void Handshake()
    {
        if (!_isConnected && !TryConnect())
        {
            BreakWhenLate(_remote is null ? "it has not sent its inbox address" : "no connection was made");
            return;
        }

        if (Environment.TickCount64 >= _helloAt)
        {
            bool isTaken = TryWrite(InboxLayout.HelloAt, FabricCell.Bytes, WriteKind.Hello, 0);
            _helloAt = isTaken ? Environment.TickCount64 + HelloRetryMs : 0;
            Channel.Route.Wake();
        }

        if (_hasHello && !_hasReplied && State == FabricState.Greeting)
        {
            _hasReplied = true;
            SendControl(FabricSetup.ReadyFlag, _remote!.Epoch, _epoch, 0, default);
        }

        if (_isReady && _hasReplied && State == FabricState.Greeting)
        {
            State = FabricState.Up;
            return;
        }

        BreakWhenLate(_hasReplied ? "its writes arrive, but it does not see this replica's" : "nothing arrived");
    }

    private void BreakWhenLate(string what)
    {
        if (State == FabricState.Greeting && Environment.TickCount64 > _deadline)
        {
            Break($"{what} within {_shared.Options.ConnectTimeout}; check that FabricInterface reaches the peer and "
                + "that no firewall blocks the provider's own ports (test with fi_pingpong)");
        }
    }

    /// <summary>Aborts the session if announced data stays missing for the loss timeout.</summary>
    private void CheckForLoss()
    {
        if (!_in[0].Lags && !_in[1].Lags)
        {
            _lagsSince = 0;
        }
        else if (_lagsSince == 0 || _in[0].Position + _in[1].Position != _lagsAt)
        {
            // The lag is new or reading has progressed, so restart the timeout.
            _lagsSince = Environment.TickCount64;
            _lagsAt = _in[0].Position + _in[1].Position;
        }
        else if (Environment.TickCount64 - _lagsSince > _shared.Options.LossTimeout.TotalMilliseconds)
        {
            _shared.Control.Count(FrameFault.BodyChecksum);
            Break("its data is missing, incomplete or corrupt");
        }
    }

    /// <summary>
    /// Reports new write positions over the control link, so that the peer detects silently lost writes.
    /// </summary>
    private void ReportWritten()
    {
        ulong written = _out[0].Written + _out[1].Written;
        if (written == _claimed || Environment.TickCount64 < _claimsAt)
        {
            return;
        }

        _claimed = written;
        _claimsAt = Environment.TickCount64 + ClaimMs;
        SendControl(FabricSetup.WrittenFlag, _out[0].Written, _out[1].Written, _remote!.Epoch, default);
    }

    private void Acknowledge(ulong control, ulong bulk)
    {
        if (!_out[0].TryAcknowledge(control) || !_out[1].TryAcknowledge(bulk))
        {
            Break("it acknowledges what was never sent");
        }
    }

    private bool TrySendCredit()
    {
        int cell = (int)(_credits % InboxLayout.Cells);
        var credit = new FabricCell(_remote!.Epoch, _credits, _in[0].Read, _in[1].Read, WriteKind.Credit);
        credit.Write(Mirror.Slice(cell * FabricCell.Bytes, FabricCell.Bytes));
        if (!TryWrite(cell * FabricCell.Bytes, FabricCell.Bytes, WriteKind.Credit, cell))
        {
            return false;
        }

        _credits++;
        _ = _in[0].Report();
        _ = _in[1].Report();
        return true;
    }

    private bool TryWrite(int at, int length, WriteKind kind, int cell) =>
        HasStarted(Channel.Write(_remote!, _session, at, length, kind, cell));

    private bool HasStarted(int result)
    {
        if (result is not (0 or -Errno.WouldBlock))
        {
            Break($"a write cannot be started: {FabricEndpoint.TextOf(result)}");
        }

        return result == 0;
    }

    private void SendControl(ushort what, ulong term, ulong sequence, ulong correlation, ReadOnlySpan<byte> body)
    {
        var header = new FrameHeader(
            FabricSetup.FrameType, what, 0, _shared.Replica, Peer, term, sequence, correlation);
        if (!_shared.Control.TrySend(Peer, Lane.Control, header, body, default))
        {
            // If the control link has ended instead, its down event follows.
            Break("the control link is full");
        }

        _shared.Control.Flush();
    }
}
