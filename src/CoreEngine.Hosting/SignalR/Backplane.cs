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
internal sealed class Backplane : IHostedLifecycleService
{
    internal const string Call = "coreengine.signalr.1";

    internal static readonly TimeSpan Timeout = TimeSpan.FromSeconds(10);

    private const int PeersKeptMs = 100;

    /// <summary>A peer that has been dialling this instance in vain pauses for up to a second between attempts.
    /// </summary>
    private const int FirstDialMs = 3000;

    private readonly Engine _engine;
    private readonly ConcurrentDictionary<uint, PeerOutbox> _outboxes = new();
    private readonly ConcurrentDictionary<uint, Sender> _senders = new();
    private volatile PeerOutbox[] _peers = [];
    private long _peersExpireMs;

    /// <summary>Consecutive messages mostly share their batches, and so the task that waits for those.</summary>
    private volatile Wait _lastWait = new([], Task.CompletedTask);

    internal Backplane(Engine engine, ServiceMonitor monitor)
    {
        (_engine, Monitor) = (engine, monitor);
        _ = engine.Calls.Register(Call, (caller, batch, _) => new(Receive(caller, batch.Span)));
        _ = engine.Calls.Register(LossNotice.Call, (_, notice, _) =>
        {
            Lost?.Invoke(LossNotice.Read(notice.Span));
            return default;
        });
    }

    /// <summary>A peer has dropped messages for this instance, the last of which it sent at this time.</summary>
    internal event Action<long>? Lost;

    internal ServiceMonitor Monitor { get; }

    /// <summary>By name. Each takes the sender and an envelope, and returns whether it has the target.</summary>
    internal ConcurrentDictionary<string, Func<uint, HubEnvelope, bool>> Hubs { get; } = new();

    private PeerOutbox[] Peers
    {
        get
        {
            if (Ambient.TickCount >= Volatile.Read(ref _peersExpireMs))
            {
                _peers = [.. Instances().Except([_engine.Replica]).Select(OutboxOf)];
                Volatile.Write(ref _peersExpireMs, Ambient.TickCount + PeersKeptMs);
            }

            return _peers;
        }
    }

    /// <summary>Holds the start back until the running peers are connected, before any service sends or serves.
    /// </summary>
    public Task StartingAsync(CancellationToken cancellationToken) =>
        Task.WhenAll(Peers.Select(static it => it.FlushAsync(FirstDialMs))).WaitAsync(cancellationToken);

    public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StartedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StoppingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    /// <summary>Lets the messages that nobody awaited leave, after all services and before the engine have stopped.
    /// </summary>
    public async Task StoppedAsync(CancellationToken cancellationToken) =>
        await Task.WhenAll(_outboxes.Values.Where(static it => it.IsSending).Select(static it => it.FlushAsync()))
            .WaitAsync(cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

    internal PeerOutbox OutboxOf(uint peer) => _outboxes.GetOrAdd(peer, id => new PeerOutbox(
        id, _engine.Host.Loop.Shard.BootId, batch => _engine.Calls.CallAsync(id, Call, batch, Timeout), Monitor)
    {
        OnLoss = new LossNotice(
            notice => _engine.Calls.CallAsync(id, LossNotice.Call, notice, Timeout), () => MayReturn(id)).Add,
    });

    /// <summary>Queues a message for every peer before it returns.</summary>
    /// <returns>Completes once the reachable ones have accepted it.</returns>
    internal Task BroadcastAsync(byte[][] parts)
    {
        PeerOutbox[] peers = Peers;
        var batches = new Task[peers.Length];
        for (int i = 0; i < peers.Length; i++)
        {
            batches[i] = peers[i].SendAsync(parts);
        }

        Wait wait = _lastWait;
        if (!batches.AsSpan().SequenceEqual(wait.Batches, ReferenceEqualityComparer.Instance))
        {
            _lastWait = wait = new(batches, Task.WhenAll(batches));
        }

        return wait.All;
    }

    /// <summary>Sends an envelope to whichever peer has its connection.</summary>
    /// <returns>That peer, as soon as it has answered; null if none has the connection.</returns>
    /// <exception cref="IOException">A peer that may have it did not answer.</exception>
    internal async Task<PeerOutbox?> SendToOwnerAsync(HubEnvelope envelope, CancellationToken token)
    {
        byte[][] parts = EnvelopeParts.Split(envelope);
        Dictionary<Task<bool?>, PeerOutbox> asked = Peers.ToDictionary(peer => peer.AskAsync(parts));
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
        IEnumerable<uint> members = _engine.Members.Select(static it => it.Replica);
        var contacts = _engine.Host.Roster.Rows is [] ? _engine.Host.Loop.PeerMonitor!.Contacts : [];
        return members.Concat(contacts.Where(static it => it.IsReachable).Select(static it => it.Replica));
    }

    private bool MayReturn(uint peer) =>
        !_engine.Host.Housekeeping.IsStopped && (_engine.Host.Roster.Rows is [] || Instances().Contains(peer));

    private byte[] Receive(uint caller, ReadOnlySpan<byte> batch)
    {
        const int HeaderBytes = PeerOutbox.HeaderBytes;
        if (batch.Length < HeaderBytes || HubEnvelope.ReadAll(batch[HeaderBytes..]) is not { } envelopes)
        {
            throw new InvalidDataException("the batch is malformed");
        }

        uint bootId = BinaryPrimitives.ReadUInt32LittleEndian(batch);
        long sequence = BinaryPrimitives.ReadInt64LittleEndian(batch[sizeof(uint)..]);
        Sender sender = _senders.GetOrAdd(caller, static _ => new());
        lock (sender)
        {
            // A batch whose call timed out or lost its connection can be handled after its repeat or the next one.
            if (bootId == sender.BootId && sequence <= sender.Sequence)
            {
                return [];
            }

            if (bootId != sender.BootId)
            {
                // The peer has just started, and may be a new one.
                Volatile.Write(ref _peersExpireMs, 0);
            }

            sender.BootId = bootId;
            sender.Sequence = sequence;
            return [.. envelopes.Select(it => Convert.ToByte(Deliver(it)))];
        }

        bool Deliver(HubEnvelope next) => sender.Parts.TryJoin(next, out HubEnvelope? whole)
            && (whole is null || (Hubs.TryGetValue(whole.Hub, out var hub) && hub(caller, whole)));
    }

    private sealed record Wait(Task[] Batches, Task All);

    private sealed class Sender
    {
        internal readonly EnvelopeParts Parts = new();
        internal uint BootId;
        internal long Sequence;
    }
}
