using System;
using System.Collections.Generic;
using CoreEngine.IO.Transport;
using CoreEngine.Model;

namespace CoreEngine.Simulation;

/// <summary>One replica's end of the simulated network.</summary>
internal sealed class SimulatedTransport(
    SimulatedNetwork network, uint replica, ulong incarnation, Func<uint, ulong, bool> admits) : ITransport
{
    private ulong _linked;

    private readonly PriorityQueue<SimulatedFrame, (long Time, long Sequence)> _inbox = new();
    private SimulatedFrame? _held;
    private long _sequence;

    internal uint Replica => replica;

    internal ulong Incarnation => incarnation;

    /// <summary>A link to this replica is up.</summary>
    internal bool IsLinked(uint peer) => ((_linked >> (int)peer) & 1) != 0;

    /// <summary>The handshake: both ends must admit the other's incarnation.</summary>
    internal bool TryLink(SimulatedTransport other)
    {
        if (!other.Admits(replica, incarnation) || !admits(other.Replica, other.Incarnation))
        {
            return false;
        }

        _linked |= 1UL << (int)other.Replica;
        other._linked |= 1UL << (int)replica;
        return true;
    }

    /// <returns>False when there was no link.</returns>
    internal bool Unlink(uint peer)
    {
        bool was = IsLinked(peer);
        _linked &= ~(1UL << (int)peer);
        return was;
    }

    private bool Admits(uint peer, ulong met) => admits(peer, met);

    internal Queue<LinkEvent> Links { get; } = new();

    public string Description => "simulated network";

    /// <summary>When the next frame arrives; <see cref="long.MaxValue"/> when none is in flight.</summary>
    internal long NextArrival => Links.Count > 0 ? network.Now : NextFrame();

    public bool TrySend(
        uint peer, Lane lane, in FrameHeader header, ReadOnlySpan<byte> body, ReadOnlySpan<byte> records)
    {
        Invariant.Holds(header.From == replica);
        if (network.Real is { } real)
        {
            return IsLinked(peer) && real.TrySend(lane, header, body, records);
        }

        if (network.IsFull(replica, peer))
        {
            return false;
        }

        network.Carry(peer, header, body, records);
        return true;
    }

    public ulong BulkBytesFrom(uint peer) => network.Real?.BulkBytesSent(peer, replica) ?? 0;

    public void Flush() => network.Real?.Flush(replica);

    public bool TryReceive(out FrameHeader header, out ReadOnlySpan<byte> body)
    {
        header = default;
        body = default;
        LetGo();
        if (NextFrame() > network.Now)
        {
            return false;
        }

        _held = _inbox.Dequeue();
        network.NoteDelivered(_held);
        header = _held.Header;
        body = _held.Body;
        return true;
    }

    public bool TryReceiveEvent(out LinkEvent change) => Links.TryDequeue(out change);

    public void Dispose() => network.Leave(replica);

    /// <summary>Frames in flight to this end.</summary>
    internal int Count => _inbox.Count;

    internal void Arrive(SimulatedFrame frame, long time) => _inbox.Enqueue(frame, (time, _sequence++));

    internal void Forget(Predicate<FrameHeader> isLost)
    {
        (SimulatedFrame Frame, (long Time, long Sequence) At)[] kept = [.. _inbox.UnorderedItems];
        _inbox.Clear();
        foreach ((SimulatedFrame frame, (long Time, long Sequence) at) in kept)
        {
            if (isLost(frame.Header))
            {
                network.Release(frame);
            }
            else
            {
                _inbox.Enqueue(frame, at);
            }
        }
    }

    private long NextFrame() =>
        _inbox.TryPeek(out _, out (long Time, long Sequence) at) ? at.Time : long.MaxValue;

    private void LetGo()
    {
        if (_held is not null)
        {
            network.Release(_held);
            _held = null;
        }
    }
}
