using System;
using System.Collections.Generic;
using System.Linq;
using System.Net;
using CoreEngine.IO.Transport;
using CoreEngine.Protocol;

namespace CoreEngine.Simulation.Byzantine;

/// <summary>Connects an engine to the simulated network, and lets a faulty replica alter what it sends.</summary>
/// <remarks>The network addresses processes, so twins can share a replica ID. As with TLS, a sender cannot use
/// another replica's ID.</remarks>
internal sealed class ReplicaEndpoint(ByzantineWorld world, ByzantineReplica replica) : ITransport
{
    /// <summary>Marks a dishonest frame in transit. The receiving engine never sees it.</summary>
    private const ushort LieFlag = 0x8000;

    private readonly SimulatedTransport _inner =
        world.Network.Join(replica.Address, replica.Address, static (_, _) => true);

    public string Description => _inner.Description;

    internal long NextArrival => _inner.NextArrival;

    /// <summary>The hash of the group's settings, from the engine's latest status message.</summary>
    internal ulong Settings { get; private set; }

    /// <summary>The addresses that the engine was told to dial, and null for a peer that it dropped.</summary>
    internal Dictionary<uint, EndPoint?> Redirected { get; } = [];

    public ulong BulkBytesFrom(uint peer) => _inner.BulkBytesFrom(peer);

    public bool TrySend(
        uint peer, Lane lane, in FrameHeader header, ReadOnlySpan<byte> body, ReadOnlySpan<byte> records)
    {
        var frame = new Frame(header with { To = peer }, [.. body, .. records]);
        Settings = frame.Type == MessageType.HotStuffStatus ? header.Correlation : Settings;
        world.Signatures.Sent(replica, frame);
        if (world.Network.Real is not null)
        {
            // Real links have no twins and carry no forged frames.
            return _inner.TrySend(peer, lane, header, body, records);
        }

        if ((replica.Outgoing is { } filter ? filter(frame) : frame) is { } sent)
        {
            Send(sent, isLie: sent != frame);
        }

        return true;
    }

    public bool TryReceive(out FrameHeader header, out ReadOnlySpan<byte> body)
    {
        if (!_inner.TryReceive(out header, out body))
        {
            return false;
        }

        if ((header.Flags & LieFlag) != 0 && replica.IsHonest)
        {
            replica.LiesReceived[header.Type]++;
        }

        ushort flags = (ushort)(header.Flags & ~LieFlag);
        header = header with { From = world[header.From].Id, To = replica.Id, Flags = flags };
        replica.Incoming?.Invoke(new Frame(header, body.ToArray()));
        return true;
    }

    public bool TryReceiveEvent(out LinkEvent change)
    {
        while (_inner.TryReceiveEvent(out change))
        {
            ByzantineReplica peer = world[change.Peer];
            bool hasTwin = world.Replicas.Any(other => other != peer && other.Id == peer.Id && other.IsRunning);
            change = change with { Peer = peer.Id };
            if (peer.Id != replica.Id && (change.Connected || !hasTwin))
            {
                return true;
            }
        }

        return false;
    }

    public void SetPeer(uint peer, EndPoint address) => Redirected[peer] = address;

    public void ForgetPeer(uint peer) => Redirected[peer] = null;

    public void Flush() => _inner.Flush();

    public void Dispose() => _inner.Dispose();

    /// <summary>Sends a frame to every process with the recipient's ID.</summary>
    internal void Send(Frame frame, bool isLie = true)
    {
        ushort flags = (ushort)(frame.Header.Flags | (isLie ? LieFlag : 0));
        foreach (ByzantineReplica target in world.Replicas)
        {
            if (target.Id == frame.Header.To && target.Id != replica.Id)
            {
                FrameHeader header = frame.Header with { From = replica.Address, To = target.Address, Flags = flags };
                world.Network.Carry(target.Address, header, frame.Body, default);
            }
        }
    }
}
