using System;
using System.Collections.Generic;
using System.Threading.Tasks;
using CoreEngine.IO;
using CoreEngine.IO.Transport;
using CoreEngine.Model;

namespace CoreEngine.Simulation.Engines;

/// <summary>One end of a connection in a <see cref="VirtualNetwork"/>: ordered, reliable and bounded, like TCP.
/// </summary>
/// <param name="hello">The other end's.</param>
internal sealed class VirtualConnection(VirtualNetwork network, TransportState state, PeerLink link, Hello hello)
    : IConnection
{
    private const long RetransmitNs = 200_000_000;

    /// <summary>Frames that are due within this time arrive in one read.</summary>
    private const long CoalescingNs = 40_000;

    private readonly TaskCompletionSource _ended = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Sent and not delivered, oldest first.</summary>
    private readonly Queue<Packet> _outgoing = new();
    private readonly Queue<Packet> _received = new();

    /// <summary>When the last byte that was queued will have left.</summary>
    private long _busyUntilNs;

    /// <summary>The frames of one turn leave together, and so share their latency.</summary>
    private (long AtNs, long Ns) _latency;

    public ConnectionIdentity Identity { get; } = new(hello.Replica, hello.Lane, hello.Incarnation, hello.Session);

    public bool IsClosed => _ended.Task.IsCompleted;

    /// <summary>Includes what the other shard has not read, so that a stalled reader fills the queue.</summary>
    public long QueuedBytes { get; private set; }

    public ulong ReceivedBytes { get; private set; }

    public bool Waiting => _received.Count > 0;

    internal VirtualConnection Remote { get; set; } = null!;

    internal bool IsDialed { get; init; }

    internal TransportState State => state;

    internal VirtualNetwork.Machine Machine { get; } = network.MachineOf(state);

    internal Task Ended => _ended.Task;

    public void Run() => throw new NotSupportedException("A simulated connection has no thread.");

    public void Release()
    {
        // It holds no pooled buffers.
    }

    public void Close(string reason)
    {
        if (_ended.TrySetResult())
        {
            network.Forget(this);
            Send(default, null);
            state.Log(
                LogEvent.ConnectionClosed, $"connection to replica {hello.Replica} ({hello.Lane}) closed: {reason}");
            link.Closed(this);
        }
    }

    public bool TryWrite(in FrameWriter frame, in FrameHeader header, ulong clusterHash)
    {
        if (IsClosed || QueuedBytes + frame.FrameBytes > state.Options.QueueBytesMax(hello.Lane))
        {
            return false;
        }

        byte[] bytes = GC.AllocateUninitializedArray<byte>(frame.FrameBytes);
        frame.WriteTo(bytes, header, clusterHash);
        QueuedBytes += bytes.Length;

        // The encoded header has the body's checksum.
        uint checksum = Crc32C.Compute(bytes.AsSpan(0, FrameCodec.HeaderBytes));
        long now = network.Scheduler.NowNs - Scheduler.StartNs;
        network.Trace.Add(now, TraceKind.Sent, header.From, header.Type, checksum);
        Send(header, bytes);
        return true;
    }

    public bool Flush() => !IsClosed;

    public FrameStatus TryRead(out FrameHeader header, out ReadOnlySpan<byte> body, out FrameFault fault)
    {
        bool hasFrame = _received.TryDequeue(out Packet packet);
        (header, fault) = (packet.Header, FrameFault.None);
        body = hasFrame ? packet.Frame.AsSpan(FrameCodec.HeaderBytes) : default;
        Remote.QueuedBytes -= packet.Frame?.Length ?? 0;
        return hasFrame ? FrameStatus.Frame : FrameStatus.NeedMore;
    }

    public void Poison() => _received.Clear();

    /// <summary>Discards the frames in flight, but not the end of the stream.</summary>
    internal void DropUnsent()
    {
        while (_outgoing.TryPeek(out Packet packet) && packet.Frame is not null)
        {
            _ = _outgoing.Dequeue();
        }
    }

    /// <param name="frame">Null for the end of the stream.</param>
    private void Send(in FrameHeader header, byte[]? frame)
    {
        long now = network.Scheduler.NowNs;
        _busyUntilNs = long.Max(_busyUntilNs, now) + ((frame?.Length ?? 0) * 1_000_000_000L / network.BytesPerSecond);
        _latency = _latency.AtNs == now ? _latency : (now, network.NextLatencyNs(Machine, Remote.Machine));
        _outgoing.Enqueue(new Packet(header, frame, _busyUntilNs + _latency.Ns));
        if (_outgoing.Count == 1)
        {
            DeliverLater(_outgoing.Peek().DueNs - now);
        }
    }

    private void DeliverLater(long delayNs) => network.Scheduler.After(delayNs, Deliver);

    private void Deliver()
    {
        if (Remote.IsClosed)
        {
            _outgoing.Clear();
            return;
        }

        if (!Machine.Reaches(Remote.Machine))
        {
            DeliverLater(RetransmitNs);
            return;
        }

        long now = network.Scheduler.NowNs;
        while (_outgoing.TryPeek(out Packet packet) && packet.DueNs <= now + CoalescingNs)
        {
            Remote.Receive(_outgoing.Dequeue());
        }

        if (_outgoing.TryPeek(out Packet next))
        {
            DeliverLater(next.DueNs - now);
        }
    }

    private void Receive(in Packet packet)
    {
        if (packet.Frame is null)
        {
            // The shard gets a turn to read what came before, as it does with a socket.
            _ = network.Scheduler.After(100_000, () => Close("the peer closed the connection"));
            return;
        }

        _received.Enqueue(packet);
        ReceivedBytes += (ulong)packet.Frame.Length;
        state.Options.Wake();
    }

    private readonly record struct Packet(FrameHeader Header, byte[]? Frame, long DueNs);
}
