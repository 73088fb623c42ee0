using System;
using System.Buffers.Binary;
using System.Collections.Concurrent;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Hosting.Farm;
using CoreEngine.IO;
using Microsoft.Extensions.Hosting;

namespace CoreEngine.Hosting.SignalR;

/// <summary>Carries the envelopes of all hubs between the instances: at most once, and in each sender's order.
/// </summary>
internal sealed class Backplane(Engine engine, ServiceMonitor monitor) : IHostedService
{
    internal const string Call = "coreengine.signalr.1";

    internal static readonly TimeSpan Timeout = TimeSpan.FromSeconds(10);

    /// <summary>The sender's boot ID and the batch's sequence.</summary>
    private const int HeaderBytes = 12;
    private const int PeersKeptMs = 100;

    private readonly ConcurrentDictionary<uint, PeerOutbox> _outboxes = new();
    private readonly ConcurrentDictionary<uint, Sender> _senders = new();
    private volatile PeerOutbox[] _peers = [];
    private long _peersExpireMs;
    private long _sequence;

    internal ServiceMonitor Monitor => monitor;

    /// <summary>By name. Each takes the sender and an envelope, and returns whether it has the target.</summary>
    internal ConcurrentDictionary<string, Func<uint, HubEnvelope, bool>> Hubs { get; } = new();

    private PeerOutbox[] Peers
    {
        get
        {
            if (Ambient.TickCount >= Volatile.Read(ref _peersExpireMs))
            {
                _peers = [.. Instances().Except([engine.Replica]).Select(OutboxOf)];
                Volatile.Write(ref _peersExpireMs, Ambient.TickCount + PeersKeptMs);
            }

            return _peers;
        }
    }

    public Task StartAsync(CancellationToken cancellationToken)
    {
        _ = engine.Calls.Register(Call, (caller, batch, _) => new(Receive(caller, batch.Span)));
        return Task.CompletedTask;
    }

    /// <summary>Lets the messages about closed connections leave before the engine stops.</summary>
    public async Task StopAsync(CancellationToken cancellationToken) =>
        await Task.WhenAll(_outboxes.Values.Select(static it => it.Sending))
            .WaitAsync(TimeSpan.FromSeconds(1), Ambient.Time, cancellationToken)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

    internal PeerOutbox OutboxOf(uint peer) =>
        _outboxes.GetOrAdd(peer, id => new PeerOutbox(id, batch => SendAsync(id, batch.Span), monitor));

    internal void Broadcast(HubEnvelope envelope)
    {
        byte[] bytes = envelope.Encode();
        foreach (PeerOutbox peer in Peers)
        {
            peer.Add(bytes);
        }
    }

    /// <summary>Waits for a send's local writes, and for healthy peers that have a long backlog.</summary>
    internal async Task PaceAsync(Task writes, CancellationToken token)
    {
        await writes.ConfigureAwait(false);
        foreach (PeerOutbox peer in _peers)
        {
            await peer.PaceAsync().WaitAsync(token).ConfigureAwait(false);
        }
    }

    /// <summary>Sends an envelope to whichever peer has its connection.</summary>
    /// <returns>That peer, as soon as it has answered; null if none has the connection.</returns>
    /// <exception cref="IOException">A peer that may have it did not answer.</exception>
    internal async Task<PeerOutbox?> SendToOwnerAsync(HubEnvelope envelope, CancellationToken token)
    {
        byte[] bytes = envelope.Encode();
        Dictionary<Task<bool?>, PeerOutbox> asked = Peers.ToDictionary(peer => peer.AskAsync(bytes));
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(token);
        Ambient.CancelAfter(timeout, Timeout);
        try
        {
            await foreach (var reply in Task.WhenEach(asked.Keys).WithCancellation(timeout.Token).ConfigureAwait(false))
            {
                if (await reply.ConfigureAwait(false) is { } isOwner && asked.Remove(reply, out var peer) && isOwner)
                {
                    return peer;
                }
            }
        }
        catch (OperationCanceledException) when (!token.IsCancellationRequested)
        {
            // The peers that are left are reported below.
        }

        return asked.Count == 0 ? null : throw new IOException(
            $"The connection is closed, or is on replica {asked.Values.First().Peer}, which did not answer.");
    }

    /// <summary>An engine that has no group, or is still joining, knows of members only from their connections.
    /// </summary>
    private IEnumerable<uint> Instances()
    {
        IEnumerable<uint> members = engine.Members.Select(static it => it.Replica);
        var contacts = engine.Host.Roster.Rows is [] ? engine.Host.Loop.PeerMonitor!.Contacts : [];
        return members.Concat(contacts.Where(static it => it.IsReachable).Select(static it => it.Replica));
    }

    private Task<CallResult> SendAsync(uint peer, ReadOnlySpan<byte> envelopes)
    {
        byte[] batch = [.. new byte[HeaderBytes], .. envelopes];
        BinaryPrimitives.WriteUInt32LittleEndian(batch, engine.Host.Loop.Shard.BootId);
        BinaryPrimitives.WriteInt64LittleEndian(batch.AsSpan(sizeof(uint)), Interlocked.Increment(ref _sequence));
        return engine.Calls.CallAsync(peer, Call, batch, Timeout);
    }

    private byte[] Receive(uint caller, ReadOnlySpan<byte> batch)
    {
        if (batch.Length < HeaderBytes || HubEnvelope.ReadAll(batch[HeaderBytes..]) is not { } envelopes)
        {
            throw new InvalidDataException("the batch is malformed");
        }

        uint bootId = BinaryPrimitives.ReadUInt32LittleEndian(batch);
        long sequence = BinaryPrimitives.ReadInt64LittleEndian(batch[sizeof(uint)..]);
        Sender sender = _senders.GetOrAdd(caller, static _ => new());
        lock (sender)
        {
            // A batch whose call timed out or lost its connection can be handled after the next one.
            if (bootId == sender.BootId && sequence <= sender.Sequence)
            {
                return [];
            }

            sender.BootId = bootId;
            sender.Sequence = sequence;
            return [.. envelopes.Select(Deliver)];
        }

        byte Deliver(HubEnvelope it) => Convert.ToByte(Hubs.TryGetValue(it.Hub, out var hub) && hub(caller, it));
    }

    private sealed class Sender
    {
        internal uint BootId;
        internal long Sequence;
    }
}
