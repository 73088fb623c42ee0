using System;
using System.Collections.Generic;
using System.Linq;
using System.Runtime.InteropServices;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Hosting.Farm;
using Microsoft.AspNetCore.SignalR;

namespace CoreEngine.Hosting.SignalR;

/// <summary>A hub's connections on this instance, by ID, group and user. Thread-safe.</summary>
internal sealed class HubClients(ServiceMonitor monitor)
{
    private const long BacklogBytesMax = 16 * 1024 * 1024;
    private const int WriteOverheadBytes = 512;

    private readonly Dictionary<(HubAction Kind, string Name), HashSet<Client>> _sets = [];
    private readonly Lock _gate = new();

    internal void Add(HubConnectionContext connection)
    {
        lock (_gate)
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
        lock (_gate)
        {
            if (ClientOf(id) is { } client)
            {
                Array.ForEach([.. client.Sets], set => Leave(client, set));
            }
        }
    }

    internal HubConnectionContext? Find(string id)
    {
        lock (_gate)
        {
            return ClientOf(id)?.Connection;
        }
    }

    /// <returns>False if the connection is not here.</returns>
    internal bool TryChangeGroup(HubAction action, string id, string group)
    {
        lock (_gate)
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

    /// <summary>Writes this instance's own message. As in the framework, its sender waits for slow clients.</summary>
    internal Task WriteAsync(HubEnvelope envelope, SerializedHubMessage message, CancellationToken token) =>
        Task.WhenAll(ReceiversOf(envelope).Select(it => it.Connection.WriteAsync(message, token).AsTask()));

    /// <summary>Writes a peer's message, and waits for no client. Each connection keeps its writes in order.</summary>
    internal void Deliver(HubEnvelope envelope)
    {
        var message = new SerializedHubMessage(envelope.Payloads);
        int bytes = WriteOverheadBytes + envelope.Payloads.Sum(static it => it.Serialized.Length);
        foreach (Client client in ReceiversOf(envelope))
        {
            string protocol = client.Connection.Protocol.Name;
            if (Array.Exists(envelope.Payloads, it => it.ProtocolName == protocol))
            {
                _ = DeliverAsync(client, message, bytes);
            }
            else
            {
                monitor.Count("dropped");
                monitor.Warn($"drops messages for '{protocol}' clients. Add that protocol on every instance");
            }
        }
    }

    private async Task DeliverAsync(Client client, SerializedHubMessage message, int bytes)
    {
        if (Interlocked.Add(ref client.BacklogBytes, bytes) > BacklogBytesMax)
        {
            monitor.Count("dropped");
            monitor.Warn($"closes a client that is {BacklogBytesMax >> 20} MiB behind", affectsHealth: false);
            client.Connection.Abort();
            return;
        }

        // The framework logs a failed write, and closes its connection.
        await client.Connection.WriteAsync(message).ConfigureAwait(false);
        _ = Interlocked.Add(ref client.BacklogBytes, -bytes);
    }

    private List<Client> ReceiversOf(HubEnvelope envelope)
    {
        List<Client> found = [];
        lock (_gate)
        {
            foreach (string name in envelope.Names)
            {
                if (_sets.TryGetValue((envelope.Action, name), out HashSet<Client>? clients))
                {
                    found.AddRange(clients);
                }
            }
        }

        if (envelope.Excluded.Count > 0)
        {
            IEnumerable<string> excluded = envelope.Excluded is [_] ? envelope.Excluded : envelope.Excluded.ToHashSet();
            _ = found.RemoveAll(it => excluded.Contains(it.Connection.ConnectionId));
        }

        return found;
    }

    private Client? ClientOf(string id) => _sets.GetValueOrDefault((HubAction.SendToConnections, id))?.First();

    private void Join(Client client, (HubAction, string) set)
    {
        _ = client.Sets.Add(set);
        _ = (CollectionsMarshal.GetValueRefOrAddDefault(_sets, set, out _) ??= []).Add(client);
    }

    private void Leave(Client client, (HubAction, string) set)
    {
        if (client.Sets.Remove(set) && _sets[set].Remove(client) && _sets[set].Count == 0)
        {
            _ = _sets.Remove(set);
        }
    }

    private sealed class Client(HubConnectionContext connection)
    {
        internal readonly HubConnectionContext Connection = connection;
        internal readonly HashSet<(HubAction, string)> Sets = [];

        /// <summary>The peers' messages that the connection has not taken yet.</summary>
        internal long BacklogBytes;
    }
}
