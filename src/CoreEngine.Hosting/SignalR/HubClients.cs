using System;
using System.Collections.Generic;
using System.Linq;
using System.Runtime.InteropServices;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Hosting.Farm;
using CoreEngine.IO;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.SignalR;
using Microsoft.AspNetCore.SignalR.Protocol;

namespace CoreEngine.Hosting.SignalR;

/// <summary>A hub's connections on this instance, by ID, group and user. Thread-safe.</summary>
/// <remarks>A connection has one write in flight. Its later messages wait in the <see cref="Backlog"/>.</remarks>
internal sealed class HubClients(ServiceMonitor monitor)
{
    private const ConfigureAwaitOptions OnPool =
        ConfigureAwaitOptions.ForceYielding | ConfigureAwaitOptions.SuppressThrowing;

    private static readonly TimeSpan CloseWait = TimeSpan.FromSeconds(10);
    private static readonly CloseMessage TooSlow =
        new("The server dropped messages, because this connection was too slow for them.", allowReconnect: true);

    private static readonly CloseMessage CutOff =
        new("Messages may have been lost, because this server was cut off from another.", allowReconnect: true);

    private readonly Dictionary<(HubAction Kind, string Name), Receivers> _sets = [];
    private readonly Backlog _backlog = new();

    /// <summary>Orders the hub's messages. A sender also holds it while it queues one for the peers.</summary>
    internal Lock Gate { get; } = new();

    internal long BacklogBytes => _backlog.Bytes;

    internal void Add(HubConnectionContext connection)
    {
        lock (Gate)
        {
            var client = new Client(connection);
            Join(client, (HubAction.SendToAll, ""));
            Join(client, (HubAction.SendToConnections, connection.ConnectionId));
            if (connection.UserIdentifier is { } user)
            {
                Join(client, (HubAction.SendToUsers, user));
            }
        }
    }

    internal void Remove(string id)
    {
        List<Task> turns;
        lock (Gate)
        {
            turns = ClientOf(id) is { } client ? Forget(client) : [];
        }

        turns.ForEach(Run);
    }

    internal HubConnectionContext? Find(string id)
    {
        lock (Gate)
        {
            return ClientOf(id)?.Connection;
        }
    }

    /// <returns>False if the connection is not here.</returns>
    internal bool TryChangeGroup(HubAction action, string id, string group)
    {
        lock (Gate)
        {
            if (ClientOf(id) is not { } client)
            {
                return false;
            }

            if (action == HubAction.JoinGroup)
            {
                Join(client, (HubAction.SendToGroups, group));
            }
            else
            {
                Leave(client, (HubAction.SendToGroups, group));
            }

            return true;
        }
    }

    /// <summary>Starts a call that writes to one connection by itself, after the messages that wait for that.</summary>
    internal Task<T> InTurnAsync<T>(string id, Func<T> call, CancellationToken token)
    {
        lock (Gate)
        {
            if (ClientOf(id) is { Behind: { } reader })
            {
                var turn = new Task<T>(call, TaskCreationOptions.RunContinuationsAsynchronously);
                _backlog.Add(reader, _sets[(HubAction.SendToConnections, id)].Lane, _backlog.NewEntry([], turn));
                DropSlowest();
                return turn.WaitAsync(token);
            }
        }

        return Task.FromResult(call());
    }

    /// <summary>Writes or queues a message for each of its receivers, and waits for none.</summary>
    /// <param name="envelope">A send.</param>
    /// <param name="message">Its message, if the caller has it.</param>
    internal void Deliver(HubEnvelope envelope, SerializedHubMessage? message = null)
    {
        IEnumerable<string> excluded = envelope.Excluded.Count > 1 ? envelope.Excluded.ToHashSet() : envelope.Excluded;
        Backlog.Entry? entry = null;
        string? missing = null;
        lock (Gate)
        {
            for (int i = 0; i < envelope.Names.Count; i++)
            {
                if (_sets.TryGetValue((envelope.Action, envelope.Names[i]), out Receivers? set))
                {
                    DeliverTo(set);
                }
            }

            DropSlowest();
        }

        if (missing is not null)
        {
            monitor.Count("dropped");
            monitor.Warn($"drops messages for '{missing}' clients. Add that protocol on every instance");
        }

        void DeliverTo(Receivers set)
        {
            foreach (Client client in set.Clients)
            {
                if (envelope.Excluded.Count > 0 && excluded.Contains(client.Connection.ConnectionId))
                {
                    continue;
                }

                if (!envelope.HasPayloadFor(client.Connection.Protocol))
                {
                    missing = client.Connection.Protocol.Name;
                }
                else if (client.Behind is { } reader)
                {
                    _backlog.Add(reader, set.Lane, entry ??= _backlog.NewEntry(envelope.Payloads));
                }
                else if (Write(client, message ??= new(envelope.Payloads)) is { IsCompleted: false } write)
                {
                    client.Behind = new();
                    _ = CatchUpAsync(client, write);
                }
            }
        }
    }

    /// <summary>Tells the clients that were connected when a lost message was sent to reconnect, and so to reload.
    /// </summary>
    internal void CloseOlder(long sentAtMs)
    {
        Client[] older;
        lock (Gate)
        {
            Receivers? all = _sets.GetValueOrDefault((HubAction.SendToAll, ""));
            older = [.. all?.Clients.Where(it => it.SinceMs <= sentAtMs) ?? []];
            Array.ForEach(older, client => _ = CloseAsync(client.Connection, CutOff, Forget(client)));
        }

        if (older is not [])
        {
            monitor.Warn(
                "closes a hub's clients, because another instance has dropped messages for them. They may reconnect",
                affectsHealth: false);
        }
    }

    /// <summary>The framework logs a failed write, and closes its connection.</summary>
    private static Task Write(Client client, SerializedHubMessage message) =>
        client.Connection.WriteAsync(message).AsTask();

    private static void Run(Task turn) => turn.RunSynchronously(TaskScheduler.Default);

    /// <summary>Abort would forbid the client to reconnect, so it is only for a transport that has no other way.
    /// </summary>
    private static async Task CloseAsync(HubConnectionContext connection, CloseMessage reason, List<Task> turns)
    {
        await connection.WriteAsync(reason).AsTask().WaitAsync(CloseWait, Ambient.Time).ConfigureAwait(OnPool);
        if (connection.Features.Get<IConnectionLifetimeNotificationFeature>() is { } lifetime)
        {
            lifetime.RequestClose();
        }
        else
        {
            connection.Abort();
        }

        turns.ForEach(Run);
    }

    private async Task CatchUpAsync(Client client, Task write)
    {
        await write.ConfigureAwait(OnPool);
        while (TakeNext(client) is { } entry)
        {
            if (entry.Turn is { } turn)
            {
                Run(turn);
            }
            else
            {
                await Write(client, new(entry.Payloads)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
    }

    private Backlog.Entry? TakeNext(Client client)
    {
        lock (Gate)
        {
            Backlog.Entry? entry = _backlog.Take(client.Behind!);
            client.Behind = entry is null ? null : client.Behind;
            return entry;
        }
    }

    /// <summary>Keeps the backlog within its bound. A dropped client gets no later message, which would hide the gap.
    /// </summary>
    private void DropSlowest()
    {
        if (_backlog.Bytes <= Backlog.BytesMax)
        {
            return;
        }

        Client[] slowest = [.. _sets[(HubAction.SendToAll, "")].Clients
            .Where(static it => it.Behind is not null).OrderByDescending(static it => it.Behind!.Bytes)];
        int dropped = 0;
        for (; _backlog.Bytes > Backlog.BytesMax; dropped++)
        {
            _ = CloseAsync(slowest[dropped].Connection, TooSlow, Forget(slowest[dropped]));
        }

        monitor.Count("dropped", dropped);
        monitor.Warn(
            $"closes a hub's slowest clients, because {Backlog.BytesMax >> 20} MiB wait for them. They may reconnect",
            affectsHealth: false);
    }

    /// <returns>The calls that waited for their turn. They must still run, outside the lock, in order to end.</returns>
    private List<Task> Forget(Client client)
    {
        Array.ForEach([.. client.Sets], set => Leave(client, set));
        List<Task> turns = [];
        while (client.Behind is { } reader && _backlog.Take(reader) is { } entry)
        {
            if (entry.Turn is { } turn)
            {
                turns.Add(turn);
            }
        }

        return turns;
    }

    private Client? ClientOf(string id) => _sets.GetValueOrDefault((HubAction.SendToConnections, id))?.Clients.First();

    private void Join(Client client, (HubAction, string) set)
    {
        _ = client.Sets.Add(set);
        _ = (CollectionsMarshal.GetValueRefOrAddDefault(_sets, set, out _) ??= new()).Clients.Add(client);
    }

    private void Leave(Client client, (HubAction, string) set)
    {
        if (client.Sets.Remove(set) && _sets[set].Clients.Remove(client) && _sets[set].Clients.Count == 0)
        {
            _ = _sets.Remove(set);
        }
    }

    private sealed class Receivers
    {
        internal readonly HashSet<Client> Clients = [];

        internal LinkedList<Backlog.Slot> Lane => field ??= new();
    }

    private sealed class Client(HubConnectionContext connection)
    {
        internal readonly HubConnectionContext Connection = connection;
        internal readonly long SinceMs = Ambient.TickCount;
        internal readonly HashSet<(HubAction, string)> Sets = [];

        /// <summary>Null unless a write is in flight.</summary>
        internal Backlog.Reader? Behind;
    }
}
