using System;
using System.Net;
using System.Security.Cryptography;
using CoreEngine.IO.Fabric;
using CoreEngine.IO.Tests.Transport;
using CoreEngine.IO.Transport;
using Xunit;
using NativeMethods = CoreEngine.IO.Ring.NativeMethods;

namespace CoreEngine.IO.Tests.Fabric;

/// <summary>Replica 1 to a fabric transport, made of bare parts: it writes what it likes, where and when it
/// likes.</summary>
internal sealed class RawFabricPeer : IDisposable
{
    private const int WouldBlock = -11;

    private readonly TransportRig _side;
    private readonly string _provider;
    private readonly FabricEndpoint _endpoint;
    private readonly FabricMemory _inbox = new(InboxLayout.Bytes);
    private readonly FabricMemory _source = new(InboxLayout.Bytes);
    private readonly FabricDoorbell? _bell;
    private readonly NativeMethods.FabricEvent[] _events = new NativeMethods.FabricEvent[16];
    private NativeMethods.FabricRegion _inboxRegion;
    private NativeMethods.FabricRegion _sourceRegion;
    private RawPeer? _control;
    private RawPeer? _bulk;
    private ulong _target;
    private byte[] _address = [];

    internal RawFabricPeer(TransportRig side, string provider)
    {
        _side = side;
        _provider = provider;
        bool isLocal = provider == FabricOptions.SharedMemory;
        _endpoint = FabricEndpoint.Open(provider, new FabricSource(isLocal ? null : IPAddress.Loopback));
        _bell = _endpoint.HasWait ? null : FabricDoorbell.Create();
        Assert.Equal(0, _endpoint.OpenRegion(_inbox, isRemote: true, 4711 & _endpoint.KeyMask, out _inboxRegion));
        Assert.Equal(0, _endpoint.OpenRegion(_source, isRemote: false, 4712 & _endpoint.KeyMask, out _sourceRegion));
    }

    /// <summary>What the transport told for the life that stands: where to write, with which key and epoch.</summary>
    internal FabricSetup Remote { get; private set; } = null!;

    /// <summary>Failures of writes that the provider told.</summary>
    internal int Failures { get; private set; }

    /// <summary>Begins a life of the link: hellos, setups, the first writes.</summary>
    internal void Link(ulong session)
    {
        _control?.Dispose();
        _bulk?.Dispose();
        _control = new RawPeer(_side.Endpoint);
        _bulk = new RawPeer(_side.Endpoint);
        _control.Greet(RawPeer.GoodHello(1, _side.Replica, Lane.Control, session));
        _bulk.Greet(RawPeer.GoodHello(1, _side.Replica, Lane.Bulk, session));
        (FrameHeader header, byte[] body) = Hear();
        Assert.Equal((FabricSetup.FrameType, FabricSetup.SetupFlag), (header.Type, header.Flags));
        Remote = FabricSetup.TryRead(body, _provider, out string reason) ?? throw new InvalidOperationException(reason);
        if (!_address.AsSpan().SequenceEqual(Remote.Address))
        {
            Assert.Equal(0, _endpoint.AddPeer(Remote.Address, out _target));
            _address = Remote.Address;
        }

        var own = new FabricSetup(
            99,
            _inboxRegion.Base,
            _inboxRegion.Key,
            0,
            Environment.ProcessId,
            _bell?.File ?? -1,
            _endpoint.Address(),
            _provider);
        Say(FabricSetup.SetupFlag, 0, 0, own.Encode());
        var hello = new FabricCell(Remote.Epoch, 0, 0, 0, WriteKind.Hello);
        hello.Write(_source.Span.Slice(InboxLayout.HelloAt, FabricCell.Bytes));
        int looks = 0;
        do
        {
            Write(Remote, InboxLayout.HelloAt, FabricCell.Bytes, WriteKind.Hello);
            _side.Until(() => Poll() && (_control!.HasBytes || ++looks % 50 == 0), "heard");
            Assert.True(looks < 5000, "the first write of a life is never heard");
        }
        while (!_control.HasBytes);
        (header, _) = Hear();
        Assert.Equal(FabricSetup.ReadyFlag, header.Flags);
        Say(FabricSetup.ReadyFlag, Remote.Epoch, 99, []);
        _side.Until(() => Poll() && _side.Connected(1), "up");
    }

    /// <summary>Ends the link as a machine that dies does.</summary>
    internal void Die()
    {
        _control?.Dispose();
        _bulk?.Dispose();
        _side.UntilDown(1);
    }

    /// <summary>Lays a sealed slot into the memory that is written from.</summary>
    /// <returns>Its place, and its bytes.</returns>
    internal (int At, int Length) Lay(FabricSetup life, Lane lane, ulong position, ulong sequence, int bodyBytes)
    {
        // Random: memory that was used before must not hold by chance what a test does not write.
        byte[] frame = RawPeer.Frame(1, _side.Replica, sequence, RandomNumberGenerator.GetBytes(bodyBytes));
        int length = SlotCodec.SlotBytes(frame.Length);
        int at = InboxLayout.RingAt(lane) + (int)(position % InboxLayout.RingBytes);
        Span<byte> slot = _source.Span.Slice(at, length);
        slot.Clear();
        frame.CopyTo(slot[SlotCodec.HeadBytes..]);
        SlotCodec.Seal(slot, life.Epoch, position, (uint)frame.Length, 0, 0);
        return (at, length);
    }

    /// <summary>Lays a credit.</summary>
    internal void LayCredit(FabricSetup life, ulong control, ulong bulk) =>
        new FabricCell(life.Epoch, 0, control, bulk, WriteKind.Credit).Write(_source.Span[..FabricCell.Bytes]);

    /// <summary>The bytes that are written from.</summary>
    internal Span<byte> Source(int at, int length) => _source.Span.Slice(at, length);

    /// <summary>Writes as one who was told where in the life given; waits until the provider has taken it.</summary>
    internal void Write(FabricSetup where, int at, int length, WriteKind kind, FabricSetup? rings = null)
    {
        FabricSetup told = rings ?? where;
        var write = new NativeMethods.FabricWrite
        {
            Peer = _target,
            Source = _source.Address + at,
            Length = (ulong)length,
            Descriptor = _sourceRegion.Descriptor,
            Target = where.Base + (ulong)at,
            Key = where.Key,
            Token = 1,
            Data = new ImmediateData(told.Link, kind, 0, (ushort)(told.Epoch & 0xFFFF)).Pack(),
        };
        int result = 0;
        _side.Until(() => Poll() && (result = _endpoint.Write(in write)) != WouldBlock, "a write taken");
        Failures += result == 0 ? 0 : 1;
    }

    /// <summary>Moves the provider on for a while, and sees that nothing is delivered.</summary>
    internal void AssertNothingComes()
    {
        for (int i = 0; i < 50; i++)
        {
            _ = Poll();
            _side.TakeEvents();
            Assert.False(_side.Transport.TryReceive(out _, out _));
        }
    }

    /// <summary>The next frame delivered at the other side.</summary>
    internal FrameHeader Delivered()
    {
        FrameHeader header = default;
        _side.Until(() => Poll() && _side.TryReceive(out header, out _), "a frame");
        return header;
    }

    internal bool Poll()
    {
        int count = _endpoint.Poll(_events);
        Assert.True(count >= 0, $"poll: {count}");
        for (int i = 0; i < count; i++)
        {
            Failures += _events[i].Status < 0 ? 1 : 0;
        }

        return true;
    }

    public void Dispose()
    {
        _control?.Dispose();
        _bulk?.Dispose();
        _ = _endpoint.CloseRegion(ref _inboxRegion);
        _ = _endpoint.CloseRegion(ref _sourceRegion);
        _endpoint.Dispose();
        _inbox.Dispose();
        _source.Dispose();
        _bell?.Dispose();
    }

    private void Say(ushort what, ulong term, ulong sequence, byte[] body)
    {
        FrameHeader header = new(FabricSetup.FrameType, what, 0, 1, _side.Replica, term, sequence, 0);
        FrameWriter writer = new(body, default);
        byte[] frame = new byte[writer.FrameBytes];
        writer.WriteTo(frame, header, FrameCodec.HashOf(TransportRig.Cluster));
        _control!.Send(frame);
    }

    private (FrameHeader Header, byte[] Body) Hear()
    {
        _side.Until(() => Poll() && _control!.HasBytes, "a word over the control connection");
        byte[] head = _control!.ReceiveExactly(FrameCodec.HeaderBytes);
        FrameRules rules = FrameRules.ForMessages(FrameCodec.HashOf(TransportRig.Cluster));
        FrameFault fault = FrameCodec.ReadHeader(head, rules, out FrameHeader header, out int length, out _);
        Assert.Equal(FrameFault.None, fault);
        return (header, _control.ReceiveExactly(length));
    }
}
