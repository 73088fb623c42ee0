using System;
using System.Buffers;
using System.Collections.Generic;
using System.Threading.Tasks;
using CoreEngine.Context;
using CoreEngine.IO.Transport;
using CoreEngine.Protocol.Crdt.Sync;

namespace CoreEngine.Documents;

/// <summary>Queues a large document's work while a worker owns its state, and offloads full-state scans.</summary>
/// <remarks>Shard's thread, except that the handler of an offloaded frame emits its effects.</remarks>
internal sealed class DocumentBacklog(DocumentReplication document)
{
    internal const int RequestsMax = 65_536;

    /// <summary>Further frames are dropped, and replication sends them again.</summary>
    private const int FrameBytesMax = 16 * 1024 * 1024;

    /// <summary>What a queued frame costs beside its body.</summary>
    private const int FrameOverheadBytes = 128;

    private readonly Queue<(FrameHeader Header, byte[] Body, int Length)> _frames = new();

    /// <summary>Requests for version vectors, and replies. They need no log, so they pass frames that wait for it.
    /// </summary>
    private readonly Queue<(FrameHeader Header, byte[] Body)> _vectors = new();
    private readonly Queue<(Action Request, Action Lost)> _requests = new();

    /// <summary>For each changed link: whether it was down at any time, and whether it is up now.</summary>
    private readonly Dictionary<uint, (bool WasDown, bool IsUp)> _links = [];

    /// <summary>
    /// Actions that an offloaded frame defers to the shard, in order. False means that the log is full.
    /// </summary>
    private readonly Queue<Func<bool>> _effects = new();
    private int _frameBytes;
    private int _vectorBytes;

    /// <summary>A frame is being handled by a query, which owns the replication state until it ends.</summary>
    internal bool IsOffloaded { get; private set; }

    internal bool IsEmpty =>
        !IsOffloaded && _frames.Count + _vectors.Count + _requests.Count + _links.Count + _effects.Count == 0;

    internal bool HasSpaceForRequest => _requests.Count < RequestsMax;

    /// <summary>Whether handling a frame takes time in proportion to the state.</summary>
    internal static bool ScansState(in FrameHeader header) =>
        header.DocumentMessage < DocumentWaits.FirstMessage && (SyncMessage)header.DocumentMessage
            is SyncMessage.Open or SyncMessage.Opened or SyncMessage.Symbols or SyncMessage.More
            or SyncMessage.Ranges or SyncMessage.Pages or SyncMessage.Select;

    /// <summary>Data takes the bulk lane, and so does every message that must not overtake it.</summary>
    internal static Lane LaneOf(SyncMessage type) =>
        type is SyncMessage.Interval or SyncMessage.Served or SyncMessage.Opened or SyncMessage.Entries
            or SyncMessage.Symbols or SyncMessage.Pages or SyncMessage.Probe or SyncMessage.ProbeReply
            ? Lane.Bulk
            : Lane.Control;

    internal void Add(in FrameHeader header, ReadOnlySpan<byte> body)
    {
        bool isVector = header.DocumentMessage >= DocumentWaits.FirstMessage;
        if (isVector && _vectorBytes < FrameBytesMax)
        {
            _vectors.Enqueue((header, body.ToArray()));
            _vectorBytes += body.Length + FrameOverheadBytes;
        }
        else if (!isVector && _frameBytes < FrameBytesMax)
        {
            byte[] copy = ArrayPool<byte>.Shared.Rent(body.Length);
            body.CopyTo(copy);
            _frames.Enqueue((header, copy, body.Length));
            _frameBytes += copy.Length + FrameOverheadBytes;
        }
    }

    internal void Add(Action request, Action lost) => _requests.Enqueue((request, lost));

    internal void AddLinkChange(uint peer, bool isUp) =>
        _links[peer] = (!isUp || _links.GetValueOrDefault(peer).WasDown, isUp);

    internal void Emit(Action effect) => _effects.Enqueue(() =>
    {
        effect();
        return true;
    });

    /// <returns>Always true. If the send fails later, the frame is lost and the peer requests it again.</returns>
    internal bool EmitFrame(uint peer, SyncMessage type, byte[] body)
    {
        Emit(() => ((ISyncPort)document).TrySend(peer, type, body));
        return true;
    }

    /// <returns>True: the command is retried until the log takes it, and nothing overtakes it.</returns>
    internal bool EmitCommand(byte[] command)
    {
        _effects.Enqueue(() => document.TryPropose(command));
        return true;
    }

    /// <summary>Runs the queued work. No worker may be in the state machine.</summary>
    /// <returns>False if a frame is offloaded or the log is full.</returns>
    internal bool TryDrain()
    {
        if (IsOffloaded)
        {
            return false;
        }

        while (_effects.TryPeek(out Func<bool>? effect) && effect())
        {
            _ = _effects.Dequeue();
        }

        foreach ((uint peer, (bool wasDown, bool isUp)) in _links)
        {
            document.DeliverLinkChange(peer, !wasDown);
            document.DeliverLinkChange(peer, isUp);
        }

        _links.Clear();
        while (_vectors.TryDequeue(out (FrameHeader Header, byte[] Body) vector))
        {
            _vectorBytes -= vector.Body.Length + FrameOverheadBytes;
            document.Deliver(vector.Header, vector.Body);
        }

        while (_requests.TryDequeue(out (Action Request, Action Lost) next))
        {
            next.Request();
        }

        while (_effects.Count == 0 && _frames.TryDequeue(out (FrameHeader Header, byte[] Body, int Length) frame))
        {
            _frameBytes -= frame.Body.Length + FrameOverheadBytes;
            if (ScansState(frame.Header) && document.Machine.NeedsWorker)
            {
                IsOffloaded = true;
                _ = OffloadAsync(frame.Header, frame.Body.AsMemory(0, frame.Length));
                return false;
            }

            document.Deliver(frame.Header, frame.Body.AsSpan(0, frame.Length));
            ArrayPool<byte>.Shared.Return(frame.Body);
        }

        return _effects.Count == 0;
    }

    /// <summary>The document has stopped.</summary>
    internal void Abandon()
    {
        _frames.Clear();
        _vectors.Clear();
        _links.Clear();
        while (_requests.TryDequeue(out (Action Request, Action Lost) next))
        {
            next.Lost();
        }
    }

    /// <summary>A refused query loses the frame, as the network might.</summary>
    private async Task OffloadAsync(FrameHeader header, ReadOnlyMemory<byte> body)
    {
        var handling = (Task)new Group(document.Log).QueryAsync(
            (DocumentMachine _, ReadOnlyMemory<byte> bytes) =>
            {
                document.Deliver(header, bytes.Span);
                return true;
            },
            body,
            Read.Local).AsTask();
        await handling.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        document.Loop.Post(() =>
        {
            IsOffloaded = false;
            document.OnMoved();
            if (handling.Exception?.InnerException is { } error)
            {
                string reason = $"{document.Identity}: replication failed: {error.Message}";
                document.Loop.Fail(document.Log, new EngineFault(reason, error) { IsTransient = true });
            }
        });
    }
}
