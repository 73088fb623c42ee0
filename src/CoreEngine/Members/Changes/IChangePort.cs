using System;
using System.Net.Sockets;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;
using CoreEngine.Lifecycle;

namespace CoreEngine.Members.Changes;

/// <summary>All that a <see cref="ChangeRun"/> waits for, so that a test can delay or alter the replies.</summary>
internal interface IChangePort
{
    Task<CallResult> CallAsync(uint replica, byte[] request, TimeSpan timeout);

    /// <summary>Runs on the first shard's thread. Returns 0 if that has stopped.</summary>
    Task<ulong> InspectAsync(Func<ulong> inspect);

    Task<bool> IsListeningAsync(Peer peer, TimeSpan timeout);
}

/// <summary>The port of a running engine.</summary>
internal sealed class ChangePort(IEngineHost host, CancellationToken cancellationToken) : IChangePort
{
    private readonly PeerCalls _calls = new(host.Shards[0].Rpc!);

    public Task<CallResult> CallAsync(uint replica, byte[] request, TimeSpan timeout) =>
        _calls.CallAsync(replica, ChangeRun.Service, request, timeout, cancellationToken);

    public Task<ulong> InspectAsync(Func<ulong> inspect) =>
        host.Loop.Requests.CallAsync(inspect, static () => 0UL, cancellationToken);

    public async Task<bool> IsListeningAsync(Peer peer, TimeSpan timeout)
    {
        if (host.Options.Memory is not null)
        {
            return true;
        }

        if (Ambient.Network is { } network)
        {
            return network.IsListening(peer.EndPoint);
        }

        using var socket = new Socket(SocketType.Stream, ProtocolType.Tcp);
        Task connecting = socket.ConnectAsync(peer.EndPoint, cancellationToken).AsTask();
        await connecting.WaitAsync(timeout, Ambient.Time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return connecting.IsCompletedSuccessfully;
    }
}
