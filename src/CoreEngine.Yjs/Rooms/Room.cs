using System;
using System.Collections.Generic;
using System.Collections.Immutable;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;

namespace CoreEngine.Yjs.Rooms;

/// <summary>A room at one replica, from its first connection until its last has left. Thread-safe.</summary>
[System.Diagnostics.CodeAnalysis.SuppressMessage("Design", "CA1001", Justification = "the source has no timer")]
internal sealed class Room
{
    /// <summary>y-websocket reconnects after 30 s without a message. This is at most 15 s.</summary>
    private const int KeepAliveTicks = 5;

    /// <summary>A room that stays open drops all deleted content about every ten minutes.</summary>
    private const int PurgeTicks = 240;

    private const int LingerMs = 2000;

    private readonly Lock _gate = new();
    private readonly CancellationTokenSource _closed = new();
    private readonly TaskCompletionSource _loaded = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private long _lingersUntilMs;
    private volatile ImmutableList<SendQueue> _clients;

    /// <summary>The latest compaction. They never overlap, or each would write a copy of the room.</summary>
    private Task _compaction = Task.CompletedTask;

    internal Room(RoomServer server, string name, RoomStore store, SendQueue first, Task previous)
    {
        Server = server;
        Name = name;
        _clients = [first];
        Store = store;
        Mark = new RoomMark(store);
        Reports = server.Options.OnChange is null ? null : new(server, name, store);
        Presence = new Presence(Broadcast, server.Options.Timeouts.Renewal);
        Exchange = new PresenceExchange(server.Engine, name, Presence, server.Options.Timeouts.Peer);
        _ = Task.Run(() => RunAsync(() => FollowAsync(previous)));
        Finished = Task.Run(async () =>
        {
            await Task.WhenAll(previous, RunAsync(MaintainAsync)).ConfigureAwait(false);
            server.Forget(this);
        });
    }

    internal RoomServer Server { get; }

    internal string Name { get; }

    internal RoomStore Store { get; }

    internal RoomMark Mark { get; }

    internal ChangeReports? Reports { get; }

    internal Presence Presence { get; }

    internal PresenceExchange Exchange { get; }

    internal ImmutableList<SendQueue> Clients => _clients;

    /// <summary>Completes when the stored updates have been read, or the room has closed.</summary>
    internal Task Loaded => _loaded.Task;

    /// <summary>Completes after the last compaction.</summary>
    internal Task Finished { get; }

    /// <summary>Whether to drop all deleted content on closing. That costs too much for each server update.</summary>
    internal bool HadConnection { get; set; }

    internal bool TryAdd(SendQueue client)
    {
        lock (_gate)
        {
            if (_closed.IsCancellationRequested)
            {
                return false;
            }

            _clients = _clients.Add(client);
            return true;
        }
    }

    /// <summary>The room closes with its last client.</summary>
    internal void Remove(SendQueue client)
    {
        lock (_gate)
        {
            _clients = _clients.Remove(client);
            CloseIfUnused();
        }
    }

    /// <summary>Keeps the room loaded for a few seconds, even without a client.</summary>
    internal void Linger() => Volatile.Write(ref _lingersUntilMs, Ambient.TickCount + LingerMs);

    internal void Close(CloseReason reason, string detail)
    {
        lock (_gate)
        {
            foreach (SendQueue client in _clients)
            {
                client.Close(new(reason, detail));
            }

            _ = _closed.CancelAsync();
            _ = _loaded.TrySetResult();
        }
    }

    /// <summary>Stores a valid update, and notifies the application if it was new.</summary>
    /// <param name="reused">Receives the client IDs under which the room keeps other content.</param>
    internal Task AddAsync(byte[] update, string? user, bool isAcknowledged, HashSet<long> reused)
    {
        return Reports?.AddAsync(update, user, WriteAsync) ?? WriteAsync(null);

        Task WriteAsync(Action<byte[]>? onStored) =>
            Store.AddAsync(update, Server.Options, onStored, isAcknowledged, reused);
    }

    internal Task PurgeAsync() => CompactNextAsync(purges: true);

    private void CloseIfUnused()
    {
        lock (_gate)
        {
            if (_clients.IsEmpty && Ambient.TickCount >= _lingersUntilMs)
            {
                _ = _closed.CancelAsync();
            }
        }
    }

    private async Task FollowAsync(Task previous)
    {
        // The room's last compaction may still run. It can wait for a replica that is down.
        await previous.WaitAsync(Server.Options.Timeouts.Peer, Ambient.Time)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await Server.LoadAsync(Store, _closed.Token).ConfigureAwait(false);
        if (Server.Options.Seed is not null)
        {
            await Store.SeedAsync(CreateSeedAsync, _closed.Token).ConfigureAwait(false);
        }

        await Store.FollowAsync(_loaded, update => Broadcast(Messages.Update(update)), _closed.Token)
            .ConfigureAwait(false);
    }

    private async Task<byte[]?> CreateSeedAsync()
    {
        byte[]? seed = await Server.Options.Seed!(Name, _closed.Token).AsTask()
            .WaitAsync(Server.Options.Timeouts.Callback, Ambient.Time).ConfigureAwait(false);
        return seed is null ? null : Server.CopyValid(seed);
    }

    private void Broadcast(byte[] message)
    {
        foreach (SendQueue client in _clients)
        {
            client.Add(message);
        }
    }

    private async Task RunAsync(Func<Task> work)
    {
        try
        {
            await work().ConfigureAwait(false);
        }
        catch (CloseException closure)
        {
            Close(closure.Reason, closure.Message);
        }
        catch (Exception error)
        {
            // Nobody awaits a room. Whatever stops it must disconnect its clients, or they would miss edits.
            if (error is not OperationCanceledException || !_closed.IsCancellationRequested)
            {
                Server.Telemetry.RoomFailed(error, Name);
            }

            Close(CloseReason.RoomFailed, "The room failed. The replica's log has the cause.");
        }
    }

    private async Task MaintainAsync()
    {
        Exchange.Notify(hasChanged: false);
        Task settling = Task.CompletedTask;
        for (long tick = 1; !_closed.IsCancellationRequested; tick++)
        {
            // The period is random so that replicas seldom compact at the same time.
            await Ambient.Delay(Ambient.Random.Next(2000, 3000), _closed.Token)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            CloseIfUnused();
            Exchange.Tick();
            if (_compaction.IsCompleted && !_closed.IsCancellationRequested)
            {
                _ = CompactNextAsync(purges: tick % PurgeTicks == 0);
            }

            if (Reports is not null && settling.IsCompleted && Loaded.IsCompleted && !_closed.IsCancellationRequested)
            {
                // The hook may block its thread.
                settling = Task.Run(() => RunAsync(Reports.SettleAsync));
            }

            if (tick % KeepAliveTicks == 0)
            {
                Broadcast(Messages.Awareness(Presence.NoStates));
            }
        }

        await (Reports?.CloseAsync() ?? Task.CompletedTask).ConfigureAwait(false);

        // A room that memory had no space for must not load now.
        if (Store.StoredBytes > 0)
        {
            await CompactNextAsync(purges: HadConnection).ConfigureAwait(false);
        }
    }

    private Task CompactNextAsync(bool purges)
    {
        lock (_gate)
        {
            return _compaction =
                _compaction.ContinueWith(_ => RunAsync(() => CompactAsync(purges)), TaskScheduler.Default).Unwrap();
        }
    }

    private async Task CompactAsync(bool purges)
    {
        try
        {
            // The watch ends with the last connection, and may not have reported the latest changes.
            if (_closed.IsCancellationRequested)
            {
                await Server.LoadAsync(Store, default).ConfigureAwait(false);
            }

            await Store.CompactAsync(purges, () => Server.WantsHistory(Name)).ConfigureAwait(false);
        }
        catch (CloseException error) when (error.Reason == CloseReason.Unavailable)
        {
            Server.Telemetry.CompactionFailed(Name, error.Message);
            Server.Sweeper.Add(Name);
            await Ambient.Delay(TimeSpan.FromMinutes(1), _closed.Token).ConfigureAwait(false);
        }
    }
}
