using System;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;
using Microsoft.AspNetCore.SignalR;
using Microsoft.AspNetCore.SignalR.Protocol;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Names = System.Collections.Generic.IReadOnlyList<string>;

namespace CoreEngine.Hosting.SignalR;

/// <summary>Sends a hub's messages to the clients of all instances.</summary>
/// <remarks>The framework's manager still handles the calls to one connection of this instance.</remarks>
[SuppressMessage("Performance", "CA1812", Justification = "the container creates it")]
internal sealed class BackplaneHubManager<THub> : DefaultHubLifetimeManager<THub>
    where THub : Hub
{
    private readonly string _hub = typeof(THub).ToString();
    private readonly Backplane _backplane;
    private readonly IHubProtocol[] _protocols;
    private readonly HubClients _clients;
    private readonly RemoteResults _results;

    public BackplaneHubManager(
        Backplane backplane,
        IHubProtocolResolver resolver,
        IOptions<HubOptions> all,
        IOptions<HubOptions<THub>> own,
        ILogger<DefaultHubLifetimeManager<THub>> logger)
        : base(logger)
    {
        IList<string>? supported = own.Value.SupportedProtocols ?? all.Value.SupportedProtocols;
        _protocols = [.. resolver.AllProtocols
            .Where(it => supported?.Contains(it.Name, StringComparer.OrdinalIgnoreCase) ?? true)];
        _backplane = backplane;
        _clients = new(backplane.Monitor);
        _results = new(_hub, backplane, _clients, _protocols);
        backplane.Hubs[_hub] = Receive;
        backplane.Lost += _clients.CloseOlder;
    }

    public override async Task OnConnectedAsync(HubConnectionContext connection)
    {
        await base.OnConnectedAsync(connection).ConfigureAwait(false);
        _clients.Add(connection);
    }

    public override Task OnDisconnectedAsync(HubConnectionContext connection)
    {
        _clients.Remove(connection.ConnectionId);
        _results.Disconnected(connection.ConnectionId);
        return base.OnDisconnectedAsync(connection);
    }

    public override Task AddToGroupAsync(string connectionId, string groupName, CancellationToken cancellationToken) =>
        ChangeGroupAsync(HubAction.JoinGroup, connectionId, groupName, cancellationToken);

    public override Task RemoveFromGroupAsync(
        string connectionId, string groupName, CancellationToken cancellationToken) =>
        ChangeGroupAsync(HubAction.LeaveGroup, connectionId, groupName, cancellationToken);

    public override Task SendAllAsync(string methodName, object?[] args, CancellationToken cancellationToken) =>
        SendAllExceptAsync(methodName, args, [], cancellationToken);

    public override Task SendAllExceptAsync(
        string methodName, object?[] args, Names excludedConnectionIds, CancellationToken cancellationToken) =>
        SendAsync(HubAction.SendToAll, [""], excludedConnectionIds, new(methodName, args));

    public override Task SendConnectionAsync(
        string connectionId, string methodName, object?[] args, CancellationToken cancellationToken)
    {
        return IsLocal(connectionId)
            ? _clients.InTurnAsync(connectionId, Send, cancellationToken).Unwrap()
            : SendConnectionsAsync([connectionId], methodName, args, cancellationToken);

        Task Send() => base.SendConnectionAsync(connectionId, methodName, args, cancellationToken);
    }

    public override Task SendConnectionsAsync(
        Names connectionIds, string methodName, object?[] args, CancellationToken cancellationToken) =>
        SendAsync(HubAction.SendToConnections, Distinct(connectionIds), [], new(methodName, args));

    public override Task SendGroupAsync(
        string groupName, string methodName, object?[] args, CancellationToken cancellationToken) =>
        SendGroupExceptAsync(groupName, methodName, args, [], cancellationToken);

    public override Task SendGroupExceptAsync(
        string groupName,
        string methodName,
        object?[] args,
        Names excludedConnectionIds,
        CancellationToken cancellationToken) =>
        SendAsync(HubAction.SendToGroups, [groupName], excludedConnectionIds, new(methodName, args));

    public override Task SendGroupsAsync(
        Names groupNames, string methodName, object?[] args, CancellationToken cancellationToken) =>
        SendAsync(HubAction.SendToGroups, groupNames, [], new(methodName, args));

    public override Task SendUserAsync(
        string userId, string methodName, object?[] args, CancellationToken cancellationToken) =>
        SendUsersAsync([userId], methodName, args, cancellationToken);

    public override Task SendUsersAsync(
        Names userIds, string methodName, object?[] args, CancellationToken cancellationToken) =>
        SendAsync(HubAction.SendToUsers, Distinct(userIds), [], new(methodName, args));

    public override Task<T> InvokeConnectionAsync<T>(
        string connectionId, string methodName, object?[] args, CancellationToken cancellationToken)
    {
        if (IsLocal(connectionId))
        {
            return _clients.InTurnAsync(connectionId, Invoke, cancellationToken).Unwrap();
        }

        string id = $"{Ambient.NewGuid():n}";
        SerializedMessage[] payloads = Serialize(new(new InvocationMessage(id, methodName, args)));
        return _results.InvokeAsync<T>(connectionId, id, payloads, cancellationToken);

        Task<T> Invoke() => base.InvokeConnectionAsync<T>(connectionId, methodName, args, cancellationToken);
    }

    public override Task SetConnectionResultAsync(string connectionId, CompletionMessage result)
    {
        _results.Complete(connectionId, result.InvocationId!, result);
        return base.SetConnectionResultAsync(connectionId, result);
    }

    public override bool TryGetReturnType(string invocationId, [NotNullWhen(true)] out Type? type)
    {
        type = typeof(RawResult);
        return _results.Owes(invocationId) || base.TryGetReturnType(invocationId, out type);
    }

    private static Names Distinct(Names names) =>
        names is [] or [not null] ? names : [.. names.OfType<string>().Distinct()];

    private bool IsLocal(string connectionId)
    {
        ArgumentNullException.ThrowIfNull(connectionId);
        return _clients.Find(connectionId) is not null;
    }

    private SerializedMessage[] Serialize(SerializedHubMessage message)
    {
        var payloads = new SerializedMessage[_protocols.Length];
        for (int i = 0; i < payloads.Length; i++)
        {
            payloads[i] = new(_protocols[i].Name, message.GetSerializedMessage(_protocols[i]));
        }

        return payloads;
    }

    /// <summary>Takes no token, as on Redis: a hub may send with that of a connection that has just closed.</summary>
    private Task SendAsync(HubAction kind, Names names, Names excluded, InvocationMessage call)
    {
        var message = new SerializedHubMessage(call);
        var envelope = new HubEnvelope(kind, _hub, names, Distinct(excluded), Serialize(message));
        byte[][] parts = EnvelopeParts.Split(envelope);
        lock (_clients.Gate)
        {
            Task accepted = _backplane.BroadcastAsync(parts);
            _clients.Deliver(envelope, message);
            return accepted;
        }
    }

    private Task ChangeGroupAsync(HubAction action, string connectionId, string groupName, CancellationToken token)
    {
        ArgumentNullException.ThrowIfNull(connectionId);
        ArgumentNullException.ThrowIfNull(groupName);
        return _clients.TryChangeGroup(action, connectionId, groupName)
            ? Task.CompletedTask
            : _backplane.SendToOwnerAsync(new(action, _hub, [connectionId, groupName], [], []), token);
    }

    private bool Receive(uint caller, HubEnvelope envelope)
    {
        switch (envelope)
        {
            case { Action: <= HubAction.SendToUsers }:
                _clients.Deliver(envelope);
                return true;
            case { Action: HubAction.JoinGroup or HubAction.LeaveGroup, Names: [var connection, var group] }:
                return _clients.TryChangeGroup(envelope.Action, connection, group);
            case { Names: [var connection, var invocation] }:
                return _results.Receive(caller, envelope, connection, invocation);
            default:
                return false;
        }
    }
}
