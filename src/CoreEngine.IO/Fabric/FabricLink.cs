using System;
using CoreEngine.IO.Ring;
using CoreEngine.IO.Transport;
using CoreEngine.Model;
using NativeMethods = CoreEngine.IO.Ring.NativeMethods;

namespace CoreEngine.IO.Fabric;

/// <summary>The fabric state of the link to one peer: its session, lanes and remote inbox.</summary>
/// <remarks>Shard's thread only. A session lasts as long as the control link's session.</remarks>
internal sealed class FabricLink(FabricShared shared, uint peer, int index) : IDisposable
{
    /// <summary>
    /// The interval at which the hello write repeats, since it may be lost with a provider connection.
    /// </summary>
    private const long HelloRetryMs = 50;

    /// <summary>The minimum interval between reports of this side's write positions.</summary>
    private const long ClaimMs = 1000;

    private readonly FabricShared _shared = shared;
    private readonly FabricInboxes _inboxes = new FabricInboxes(shared.Endpoint, shared.Options.ClosesAtOnce);
    private readonly FabricRoute _route = new FabricRoute(shared.Endpoint, shared.Options.IsSharedMemory);
    private readonly FabricWriter _writer = new FabricWriter(shared.Endpoint, shared.Options.NotifiesSeparately);
    private readonly FabricOutLane[] _out = [new(Lane.Control), new(Lane.Bulk)];
    private readonly FabricInLane[] _in = [new(Lane.Control), new(Lane.Bulk)];

    /// <summary>The peer's setup for this session; null until it arrives. Never null while the link is up.</summary>
    private FabricSetup? _remote;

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
            && (_writer.HasPendingNotify || _out[0].HasPending || _out[1].HasPending || _in[0].Lags || _in[1].Lags));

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
        _writer.Reset();
        Array.ForEach(_out, static lane => lane.Reset());
        Array.ForEach(_in, static lane => lane.Reset());
        int result = _route.Register(Index);
        result = result != 0 ? result : _inboxes.Open();
        if (result != 0)
        {
            Break(FabricEndpoint.RegistrationText(result));
            return;
        }

        var setup = new FabricSetup(
            _epoch,
            _inboxes.Base,
            _inboxes.Key,
            Index,
            Environment.ProcessId,
            _shared.Watcher.Bell?.File ?? -1,
            _shared.Address,
            _shared.Options.Provider);
        SendControl(FabricSetup.SetupFlag, 0, 0, 0, setup.Encode());
    }

    /// <summary>Ends the session after the control link has gone down. Later writes are ignored.</summary>
    internal void End()
    {
        State = FabricState.Down;
        _remote = null;
        _route.Disconnect();
        int result = _inboxes.Close();
        if (result != 0)
        {
            _shared.Log(LogEvent.TransportFailed, $"cannot close inbox {Peer}: {FabricEndpoint.TextOf(result)}");
        }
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
        if (State == FabricState.Up && header.Flags == FabricSetup.WrittenFlag && header.Correlation == _epoch)
        {
            _in[0].Claim(header.Term);
            _in[1].Claim(header.Sequence);
        }

        if (State != FabricState.Greeting)
        {
            return;
        }

        if (header.Flags == FabricSetup.SetupFlag && _remote is null)
        {
            ReceiveSetup(body);
        }
        else if (header.Flags == FabricSetup.ReadyFlag && header.Term == _epoch && header.Sequence == _remote?.Epoch)
        {
            _inboxes.Acknowledged();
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
        if (State is not (FabricState.Greeting or FabricState.Up) || data.EpochLow != (ushort)(_epoch & 0xFFFF))
        {
            _shared.StaleWrites++;
            return;
        }

        switch (data.Kind)
        {
            case WriteKind.Credit:
                Span<byte> cell = _inboxes.Current.Span.Slice(data.Cell * FabricCell.Bytes, FabricCell.Bytes);
                if (FabricCell.TryRead(cell, _epoch, WriteKind.Credit, out FabricCell credit))
                {
                    Acknowledge(credit.AckControl, credit.AckBulk);
                }

                break;
            case WriteKind.Hello:
                Span<byte> hello = _inboxes.Current.Span.Slice(InboxLayout.HelloAt, FabricCell.Bytes);
                _hasHello |= FabricCell.TryRead(hello, _epoch, WriteKind.Hello, out _);
                Advance();
                break;
            default:
                _in[(int)data.Kind].OnNotified();
                break;
        }
    }

    /// <summary>Handles a failed write, unless its token belongs to an earlier session.</summary>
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
        if (State == FabricState.Greeting)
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
            _route.Mirror.Span, frame, header, _shared.ClusterHash, _remote!.Epoch, _in[0].Report(), _in[1].Report());
    }

    /// <summary>Writes the staged frames, and sends a credit if one is due.</summary>
    internal void Push()
    {
        bool rings = _writer.HasPendingNotify && HasStarted(_writer.Notify());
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
            _route.Wake();
        }
    }

    /// <summary>Takes the next frame of a lane.</summary>
    internal FrameStatus TryTake(Lane lane, out FrameHeader header, out ReadOnlySpan<byte> body, out FrameFault fault)
    {
        FrameRules rules = _shared.Rules;
        FrameStatus status = _in[(int)lane].TryTake(
            _inboxes.Current.Span,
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

    /// <summary>Closes the regions; the memory stays until the endpoint is closed.</summary>
    internal void CloseRegions()
    {
        _inboxes.CloseAll();
        _route.CloseRegion();
        State = FabricState.Down;
    }

    /// <summary>Frees the memory. Call after the endpoint is closed.</summary>
    public void Dispose()
    {
        _inboxes.Dispose();
        _route.Dispose();
    }

    private void ReceiveSetup(ReadOnlySpan<byte> body)
    {
        FabricSetup? setup = FabricSetup.TryRead(body, _shared.Options.Provider, out string reason);
        if (setup is null)
        {
            Break(reason);
            return;
        }

        int result = _route.Connect(setup);
        if (result != 0)
        {
            Break($"it cannot be reached at its advertised address: {FabricEndpoint.TextOf(result)}");
            return;
        }

        _remote = setup;
    }

    private void Handshake()
    {
        if (_remote is null)
        {
            BreakWhenLate("it has not sent its inbox address");
            return;
        }

        if (Environment.TickCount64 >= _helloAt)
        {
            var hello = new FabricCell(_remote.Epoch, 0, 0, 0, WriteKind.Hello);
            hello.Write(_route.Mirror.Span.Slice(InboxLayout.HelloAt, FabricCell.Bytes));
            bool isTaken = TryWrite(InboxLayout.HelloAt, FabricCell.Bytes, WriteKind.Hello, 0);
            _helloAt = isTaken ? Environment.TickCount64 + HelloRetryMs : 0;
            _route.Wake();
        }

        if (_hasHello && !_hasReplied && State == FabricState.Greeting)
        {
            _hasReplied = true;
            SendControl(FabricSetup.ReadyFlag, _remote.Epoch, _epoch, 0, default);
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
        credit.Write(_route.Mirror.Span.Slice(cell * FabricCell.Bytes, FabricCell.Bytes));
        if (!TryWrite(cell * FabricCell.Bytes, FabricCell.Bytes, WriteKind.Credit, cell))
        {
            return false;
        }

        _credits++;
        _ = _in[0].Report();
        _ = _in[1].Report();
        return true;
    }

    private bool TryWrite(int at, int length, WriteKind kind, int cell)
    {
        NativeMethods.FabricWrite write = _route.WriteTo(_remote!, at, length);
        write.Token = (_session << 8) | (uint)Index;
        write.Data = new ImmediateData(_remote!.Link, kind, cell, (ushort)(_remote.Epoch & 0xFFFF)).Pack();
        return HasStarted(_writer.Write(in write));
    }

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
