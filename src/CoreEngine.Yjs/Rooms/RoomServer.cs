using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Runtime.CompilerServices;
using System.Text;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;
using CoreEngine.Model;
using CoreEngine.Yjs.Format;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace CoreEngine.Yjs.Rooms;

/// <summary>Keeps each room in memory while it has connections. Thread-safe.</summary>
internal sealed class RoomServer : IDisposable
{
    internal const int NameBytesMax = Limits.GroupNameBytesMax - 4;
    private const int RoomConnectionsMax = 1024;
    private const int RevocationSlots = 1024;
    private const string CloseHandler = "coreengine.yjs.close";

    /// <summary>Writes stop at 100% of the memory budget. The rest lets clients read and delete.</summary>
    private const int LoadingPercentMax = 110;

    /// <summary>While the loaded rooms are smaller than this, one more loads however full memory is.</summary>
    private const int LoadedBytesMin = 1 << 20;

    /// <summary>A room of this size awaits the server's next update, unless such rooms are at their limit. So does any
    /// room with OnChange, which would otherwise write and remove its mark for each update.</summary>
    private const int LingeringBytesMin = 64 << 10;
    private const int LingeringBytesMax = 4 << 20;

    private static readonly ConditionalWeakTable<Engine, RoomServer> Servers = [];

    private readonly Lock _gate = new();

    /// <summary>Keeps a burst of connections from passing the memory check all at once.</summary>
    [System.Diagnostics.CodeAnalysis.SuppressMessage("Usage", "CA2213", Justification = "it has no wait handle")]
    private readonly SemaphoreSlim _loading = new(2);

    /// <summary>Includes closed rooms until they have finished.</summary>
    private readonly Dictionary<string, Room> _rooms = [];
    private readonly IDisposable _handler;
    private readonly IDisposable _closeHandler;
    private readonly long _startedMs = Ambient.TickCount;

    /// <summary>When connections were last closed, by the hash of their target. A collision costs a retry.</summary>
    private readonly long[] _revoked = new long[RevocationSlots];
    private int _connections;
    private bool _isStopping;

    internal RoomServer(Engine engine, YjsOptions options, IServiceProvider services)
    {
        Engine = engine;
        Options = options;
        try
        {
            _handler = engine.Calls.Register(PresenceExchange.Handler, AnswerPeerAsync);
            _closeHandler = engine.Calls.Register(CloseHandler, CloseLocalAsync);
        }
        catch (ArgumentException error)
        {
            throw new InvalidOperationException("Call MapYjs once. Use Authorize to treat rooms differently.", error);
        }

        Telemetry = new(
            services.GetRequiredService<ILoggerFactory>(),
            engine.Replica,
            () => (int)SumOfRooms(static room => room.Clients.IsEmpty ? 0 : 1),
            () => _connections);
        Sweeper = RoomSweeper.ForDeletions(this);
        Repeater = options.OnChange is null ? null : RoomSweeper.ForChangeReports(this);
        Servers.AddOrUpdate(engine, this);
    }

    /// <summary>Whether the route lets pages send a slash without encoding it.</summary>
    internal bool AllowsSlashes { get; init; }

    internal RoomSweeper Sweeper { get; }

    /// <summary>It is a second sweeper, so that a hook that hangs does not keep deleted content.</summary>
    internal RoomSweeper? Repeater { get; }

    internal Engine Engine { get; }

    internal YjsOptions Options { get; }

    internal RoomTelemetry Telemetry { get; }

    /// <summary>Closes all connections, which would otherwise delay the host's shutdown.</summary>
    public void Dispose()
    {
        lock (_gate)
        {
            _isStopping = true;
            foreach (Room room in _rooms.Values)
            {
                room.Close(CloseReason.Stopping, "The replica is stopping.");
            }
        }

        _handler.Dispose();
        _closeHandler.Dispose();
        Telemetry.Dispose();
    }

    internal static RoomServer Of(Engine engine) => Servers.TryGetValue(engine, out RoomServer? server)
        ? server
        : throw new InvalidOperationException("Call MapYjs for this engine first: its options apply to the room.");

    /// <summary>Closes a user's connections at every replica, and returns their number.</summary>
    internal async Task<int> CloseAsync(string user, string? room, CancellationToken token)
    {
        uint[] replicas = [.. Engine.Replicas.Union([Engine.Replica])];
        byte[] request = Encoding.UTF8.GetBytes(TargetOf(room, user));
        CallResult[] results = await Task.WhenAll(replicas.Select(
            id => Engine.Calls.CallAsync(id, CloseHandler, request, Options.Timeouts.Peer, token)))
            .ConfigureAwait(false);
        string failures = string.Join(", ", replicas.Zip(results)
            .Where(static it => it.Second is not { Status: CallStatus.Replied, Reply.Length: sizeof(int) })
            .Select(static it => $"replica {it.First} ({it.Second.Status})"));
        return failures.Length == 0
            ? results.Sum(static result => BitConverter.ToInt32(result.Reply.Span))
            : throw new IOException(
                $"The user's connections are closed, except perhaps at {failures}. Call again unless it is down.");
    }

    internal byte[] CopyValid(ReadOnlySpan<byte> update)
    {
        string? error = $"it exceeds {Options.MaxRoomBytes} bytes (MaxRoomBytes)";
        return update.Length <= Options.MaxRoomBytes && YjsUpdate.TryAccept(update, out error)
            ? update.ToArray()
            : throw new ArgumentException($"The Yjs update (format 1) is refused: {error}.", nameof(update));
    }

    /// <summary>Writes as a client does, so that the same seed, limits and compaction apply.</summary>
    internal async Task ApplyAsync(string name, byte[] update, string? user)
    {
        HashSet<long> reused = [];
        await VisitAsync(name, YjsAccess.ReadWrite, room => room.AddAsync(update, user, isAcknowledged: true, reused))
            .ConfigureAwait(false);
        if (reused.Count > 0)
        {
            throw new ArgumentException(
                $"The room has other content under the Yjs client ID {reused.Min()}, and keeps that. Only the rest "
                + "of the update is stored. Make the change again in a Y.Doc with its own random clientID.",
                nameof(update));
        }
    }

    /// <summary>Keeps a room loaded during some work, unless a reader would have to create it.</summary>
    internal async Task VisitAsync(string name, YjsAccess access, Func<Room, Task> work)
    {
        if (await OpenAsync(name, access, revives: true, default).ConfigureAwait(false) is not { } store)
        {
            return;
        }

        using var outbox = new SendQueue(Options.MaxQueuedBytes, Options.Timeouts.Close);
        Room room = Join(name, store, outbox, long.MaxValue);
        try
        {
            await room.Loaded.ConfigureAwait(false);
            await work(outbox.Closure is null ? room : throw outbox.Closure).ConfigureAwait(false);
            if (access == YjsAccess.ReadWrite && (room.Store.StoredBytes >= LingeringBytesMin || Repeater is not null)
                && SumOfRooms(static it => it.Clients.IsEmpty ? it.Store.StoredBytes : 0) < LingeringBytesMax)
            {
                room.Linger();
            }
        }
        finally
        {
            Leave(room, outbox);
            if (access == YjsAccess.ReadWrite)
            {
                Sweeper.Add(name);
            }
        }
    }

    /// <summary>Reads a room's entries. The first time, memory must have space for another decoded room.</summary>
    internal async Task LoadAsync(RoomStore store, CancellationToken token)
    {
        await _loading.WaitAsync(token).ConfigureAwait(false);
        try
        {
            if (store.StoredBytes == 0 && store.Control.CheckMemory(LoadedBytesMin) is var full
                && full.First == Engine.Replica && full.Second >= LoadingPercentMax
                && SumOfRooms(static room => room.Store.StoredBytes) >= LoadedBytesMin)
            {
                throw new CloseException(
                    CloseReason.Unavailable,
                    "The replica has no memory for another room. Try again, or raise the heap limit or "
                    + "MemoryBudgetBytes.");
            }

            _ = await store.LoadAsync(default, token).ConfigureAwait(false);
        }
        finally
        {
            _ = _loading.Release();
        }
    }

    internal bool WantsHistory(string name) => Options.KeepDeleted?.Invoke(name) == true;

    /// <summary>Opens a room's document with what reachable peers have. Null if it may not be created.</summary>
    /// <remarks>A client never revives a deleted room, because it would fill the room from its own copy.</remarks>
    internal async Task<RoomStore?> OpenAsync(string name, YjsAccess access, bool revives, CancellationToken token)
    {
        string path = YjsExtensions.DocumentPrefix + name;
        if (await TryOpenAsync().ConfigureAwait(false) is { } stale)
        {
            await CatchUpAsync(stale, token).ConfigureAwait(false);
        }

        // Peers may have deleted the room and created it again, which ends the first handle.
        if (await TryOpenAsync().ConfigureAwait(false) is not { } document)
        {
            return null;
        }

        // The watch of a loaded room may not have reported its deletion yet.
        if (Find(name) is { } loaded && await loaded.Store.IsDeletedAsync().ConfigureAwait(false))
        {
            loaded.Close(CloseReason.RoomDeleted, "The room was deleted.");
        }

        if (access == YjsAccess.ReadWrite)
        {
            await EncodedSlashes.RecordAsync(document, token).ConfigureAwait(false);
        }

        bool keeps = await RoomStore.KeepsDeletedAsync(document, WantsHistory(name), token).ConfigureAwait(false);
        return new RoomStore(document, () => Telemetry.RewriteDropped(name), keeps);

        async Task<Document?> TryOpenAsync() =>
            access != YjsAccess.ReadWrite ? await Engine.Documents.FindAsync(path, token).ConfigureAwait(false)
            : revives ? await Engine.Documents.OpenAsync(path, token).ConfigureAwait(false)
            : await Engine.Documents.OpenUnlessDeletedAsync(path, token).ConfigureAwait(false);
    }

    /// <summary>Adds a client whose authorization began at a timestamp. An open room keeps its own store.</summary>
    internal Room Join(string name, RoomStore store, SendQueue outbox, long authorized)
    {
        lock (_gate)
        {
            if (_isStopping || _rooms.GetValueOrDefault(name)?.Clients.Count >= RoomConnectionsMax)
            {
                throw new CloseException(
                    CloseReason.Unavailable,
                    $"The replica is stopping, or room '{name}' has {RoomConnectionsMax} connections here.");
            }

            if (TargetsOf(name, outbox).Any(target => _revoked[SlotOf(target)] >= authorized))
            {
                throw new CloseException(CloseReason.Unavailable, "Access changed during the request. Connect again.");
            }

            if (_rooms.TryGetValue(name, out Room? room) && store.KeepsDeleted && !room.Store.KeepsDeleted)
            {
                room.Close(CloseReason.Unavailable, RoomStore.HistoryBegan);
            }

            if (room is null || !room.TryAdd(outbox))
            {
                room = new Room(this, name, store, outbox, room?.Finished ?? Task.CompletedTask);
                _rooms[name] = room;
            }

            _connections++;
            return room;
        }
    }

    internal void Leave(Room room, SendQueue outbox)
    {
        lock (_gate)
        {
            _connections--;
            room.Remove(outbox);
        }
    }

    internal void Forget(Room room)
    {
        lock (_gate)
        {
            if (_rooms.GetValueOrDefault(room.Name) == room)
            {
                _ = _rooms.Remove(room.Name);
            }
        }
    }

    /// <summary>Names a user's connections to one room or to all. It is only compared, never parsed.</summary>
    private static string TargetOf(string? room, string user) =>
        $"{room?.Replace("%2F", "/", StringComparison.Ordinal)}\n{user}";

    private static string[] TargetsOf(string room, SendQueue client) =>
        client.User is { } user ? [TargetOf(null, user), TargetOf(room, user)] : [];

    private static int SlotOf(string target) => target.GetHashCode(StringComparison.Ordinal) & (RevocationSlots - 1);

    private Room? Find(string name)
    {
        lock (_gate)
        {
            return _rooms.GetValueOrDefault(name);
        }
    }

    private long SumOfRooms(Func<Room, long> measure)
    {
        lock (_gate)
        {
            return _rooms.Values.Sum(measure);
        }
    }

    private async Task CatchUpAsync(Document document, CancellationToken token)
    {
        // A replica that has just started does not know yet which peers it can reach.
        bool isStarting = Ambient.TickCount - _startedMs < Options.Timeouts.CatchUp.TotalMilliseconds;
        int members = document.Control.Members.Members.Count;
        int peers = int.Max(Engine.Peers.Count(static peer => peer.IsReachable), isStarting ? members / 2 : 0);
        if (int.Min(1 + peers, members) is > 1 and int replicas)
        {
            // Rooms work offline, so the local state is served if the peers take longer.
            var reached = (Task)document.WaitAsync(DocumentRead.Quorum(replicas), token).AsTask();
            await reached.WaitAsync(Options.Timeouts.CatchUp, Ambient.Time, token)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private ValueTask<ReadOnlyMemory<byte>> CloseLocalAsync(
        uint caller, ReadOnlyMemory<byte> request, CancellationToken cancellationToken)
    {
        string target = Encoding.UTF8.GetString(request.Span);
        lock (_gate)
        {
            _revoked[SlotOf(target)] = Ambient.Time.GetTimestamp();
            List<SendQueue> clients = [.. _rooms.Values.SelectMany(room => room.Clients
                .Where(client => client.Closure is null && TargetsOf(room.Name, client).Contains(target)))];
            clients.ForEach(static client => client.Close(new(CloseReason.Denied, "Access was revoked.")));
            return new(BitConverter.GetBytes(clients.Count));
        }
    }

    private ValueTask<ReadOnlyMemory<byte>> AnswerPeerAsync(
        uint caller, ReadOnlyMemory<byte> request, CancellationToken cancellationToken)
    {
        Room? room = Find(Encoding.UTF8.GetString(request.Span[1..]));
        bool hasChanged = request.Span[0] == PresenceExchange.Changed;
        return new(room?.Exchange.Answer(caller, hasChanged) ?? Presence.NoStates.ToArray());
    }
}
