using System;
using System.Buffers;
using System.Collections.Concurrent;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;
using Microsoft.AspNetCore.SignalR;
using Microsoft.AspNetCore.SignalR.Protocol;

namespace CoreEngine.Hosting.SignalR;

/// <summary>Both ends of a client result whose caller and connection are on different instances.</summary>
internal sealed class RemoteResults(string hub, Backplane backplane, HubClients clients, IHubProtocol[] protocols)
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(2);

    private readonly ConcurrentDictionary<string, TaskCompletionSource<SerializedMessage[]>> _awaited = new();
    private readonly ConcurrentDictionary<string, (uint Caller, HubConnectionContext Connection)> _owed = new();

    internal async Task<T> InvokeAsync<T>(
        string connectionId, string id, SerializedMessage[] call, CancellationToken token)
    {
        var invoke = new HubEnvelope(HubAction.Invoke, hub, [connectionId, id], [], call);
        _awaited[id] = new(TaskCreationOptions.RunContinuationsAsynchronously);
        Task<SerializedMessage[]> result = _awaited[id].Task;
        try
        {
            PeerOutbox owner = await backplane.SendToOwnerAsync(invoke, token).ConfigureAwait(false)
                ?? throw new IOException($"Connection '{connectionId}' does not exist.");
            await WaitAsync(result, owner, invoke with { Action = HubAction.Poll, Payloads = [] }, token)
                .ConfigureAwait(false);
            return await result.ConfigureAwait(false) is [var payload]
                ? Parse<T>(payload)
                : throw new HubException($"Connection '{connectionId}' disconnected, or uses an unknown protocol.");
        }
        catch (OperationCanceledException error)
        {
            // The framework reports a cancellation with this type.
            throw new HubException("The server cancelled the invocation.", error);
        }
        finally
        {
            if (_awaited.TryRemove(id, out _))
            {
                HubEnvelope cancel = invoke with { Action = HubAction.Cancel, Payloads = [] };
                _ = backplane.BroadcastAsync(EnvelopeParts.Split(cancel));
            }
        }
    }

    internal bool Owes(string id) => _owed.ContainsKey(id);

    internal bool Receive(uint caller, HubEnvelope envelope, string connectionId, string id)
    {
        switch (envelope.Action)
        {
            case HubAction.Invoke when clients.Find(connectionId) is { } connection:
                _owed[id] = (caller, connection);
                if (!envelope.HasPayloadFor(connection.Protocol))
                {
                    Complete(connectionId, id, result: null);
                }

                clients.Deliver(envelope with { Action = HubAction.SendToConnections, Names = [connectionId] });
                if (clients.Find(connectionId) is null)
                {
                    Complete(connectionId, id, result: null);
                }

                return true;
            case HubAction.Complete:
                return _awaited.TryRemove(id, out var waiter) && waiter.TrySetResult(envelope.Payloads);
            case HubAction.Cancel:
                return _owed.TryRemove(id, out _);
            default:
                return envelope.Action == HubAction.Poll && Owes(id);
        }
    }

    internal void Disconnected(string connectionId)
    {
        foreach ((string id, _) in _owed)
        {
            Complete(connectionId, id, result: null);
        }
    }

    /// <summary>Sends a result to its caller, if it comes from the client that was asked.</summary>
    internal void Complete(string connectionId, string id, CompletionMessage? result)
    {
        if (!_owed.TryGetValue(id, out var it) || it.Connection.ConnectionId != connectionId
            || !_owed.TryRemove(id, out _))
        {
            return;
        }

        try
        {
            Send(result);
        }
        catch (ArgumentException tooLarge)
        {
            Send(CompletionMessage.WithError(id, tooLarge.Message));
        }

        void Send(CompletionMessage? message)
        {
            IHubProtocol protocol = it.Connection.Protocol;
            SerializedMessage[] bytes = message is null ? [] : [new(protocol.Name, protocol.GetMessageBytes(message))];
            var envelope = new HubEnvelope(HubAction.Complete, hub, [connectionId, id], [], bytes);
            _ = backplane.OutboxOf(it.Caller).SendAsync(EnvelopeParts.Split(envelope));
        }
    }

    /// <summary>A client may take any time, but the wait must end if its instance has gone.</summary>
    private static async Task WaitAsync(Task result, PeerOutbox owner, HubEnvelope poll, CancellationToken token)
    {
        // After a first denial, the result may still be on its way.
        for (int denials = 0; denials < 3;)
        {
            await result.WaitAsync(PollInterval, Ambient.Time, token)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (result.IsCompleted)
            {
                return;
            }

            token.ThrowIfCancellationRequested();
            bool? isOwed = await owner.AskAsync(EnvelopeParts.Split(poll)).WaitAsync(token).ConfigureAwait(false);
            denials = isOwed == true ? 0 : denials + 1;
        }

        if (!result.IsCompleted)
        {
            throw new IOException($"The result is lost: replica {owner.Peer} has restarted or is unreachable.");
        }
    }

    private T Parse<T>(SerializedMessage payload)
    {
        var bytes = new ReadOnlySequence<byte>(payload.Serialized);
        IHubProtocol protocol = protocols.First(it => it.Name == payload.ProtocolName);
        _ = protocol.TryParseMessage(ref bytes, new ResultBinder(typeof(T)), out HubMessage? message);
        return message is CompletionMessage { HasResult: true } completion
            ? (T)completion.Result!
            : throw new HubException((message as CompletionMessage)?.Error);
    }

    private sealed class ResultBinder(Type type) : IInvocationBinder
    {
        public Type GetReturnType(string invocationId) => type;

        public IReadOnlyList<Type> GetParameterTypes(string methodName) => [];

        public Type GetStreamItemType(string streamId) => type;
    }
}
