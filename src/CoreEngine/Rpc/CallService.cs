using System;
using System.Collections.Concurrent;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;
using CoreEngine.IO.Transport;
using CoreEngine.Loop;
using CoreEngine.Model;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Rpc;

/// <summary>Carries <see cref="PeerCalls"/> over the connections of one shard.</summary>
/// <remarks>Shard's thread only, unless a member says otherwise.</remarks>
internal sealed class CallService(EngineLoop loop) : IShardService
{
    private const long RetryNs = 1_000_000;

    private readonly ConcurrentDictionary<uint, CallLink> _links = new();

    /// <summary>Starts at random, so that a reply to an earlier process matches no call.</summary>
    private ulong _lastId = Ambient.NextRandom();
    private int _needsFlush;
    private int _keepsPeers;

    public long NextDeadline { get; private set; } = long.MaxValue;

    /// <summary>Any thread.</summary>
    internal CallHandlers Handlers { get; } = new();

    public bool Handles(MessageType type) => type == MessageType.Call;

    public ReceiveResult Receive(in FrameHeader header, ReadOnlySpan<byte> body)
    {
        if (!CallBody.TryRead(body, out CallBody call))
        {
            return ReceiveResult.Malformed;
        }

        if (!_links.TryGetValue(header.From, out CallLink? link))
        {
            return ReceiveResult.Stranger;
        }

        Volatile.Write(ref _needsFlush, 1);
        link.Receive(header, call);
        if (call.Kind == CallKind.Request)
        {
            ulong id = header.Correlation;
            Handlers.Dispatch(header.From, call, result => link.Reply(id, result));
        }

        return ReceiveResult.Accepted;
    }

    public bool Turn()
    {
        if (Volatile.Read(ref _needsFlush) == 0 && loop.Shard.Now < NextDeadline)
        {
            return false;
        }

        _ = Interlocked.Exchange(ref _needsFlush, 0);
        NextDeadline = long.MaxValue;
        foreach ((_, CallLink link) in _links)
        {
            NextDeadline = link.Flush() ? NextDeadline : loop.Shard.Now + RetryNs;
        }

        return true;
    }

    public void LinkChanged(in LinkEvent change)
    {
        if (_links.TryRemove(change.Peer, out CallLink? old))
        {
            old.Close();
        }

        if (change.Connected)
        {
            _links[change.Peer] = new CallLink(loop.Shard, change.Peer, Wake);
        }
    }

    /// <summary>Any thread. Calls also need the peers with which this replica shares no group.</summary>
    internal void KeepPeersConnected()
    {
        if (Volatile.Read(ref _keepsPeers) == 0 && Interlocked.Exchange(ref _keepsPeers, 1) == 0)
        {
            loop.Post(loop.PeerConnections.KeepConfigured);
        }
    }

    /// <summary>Any thread.</summary>
    /// <param name="body">A request made by <see cref="CallBody.Request"/>.</param>
    internal Task<CallResult> CallAsync(uint replica, byte[] body, int timeoutMs, CancellationToken cancellationToken)
    {
        if (_links.TryGetValue(replica, out CallLink? link))
        {
            return link.CallAsync(Interlocked.Increment(ref _lastId), body, timeoutMs, cancellationToken);
        }

        if (Handlers.IsStopped || replica != loop.Shard.Replica)
        {
            string error = Handlers.IsStopped ? "this engine has stopped" : $"replica {replica} is not connected";
            return Task.FromResult(CallResult.Failure(CallStatus.Unreachable, error));
        }

        var call = new PendingCall();
        bool isValid = CallBody.TryRead(body, out CallBody request) && call.TryMarkSent();
        Invariant.Holds(isValid);
        Handlers.Dispatch(replica, request, call.Complete);
        return call.WaitAsync(timeoutMs, cancellationToken);
    }

    /// <summary>The shard has had its last turn.</summary>
    internal void Stop()
    {
        Handlers.Stop();
        foreach (uint peer in _links.Keys)
        {
            LinkChanged(new LinkEvent(peer, false, 0));
        }
    }

    /// <summary>Any thread.</summary>
    private void Wake()
    {
        if (Interlocked.Exchange(ref _needsFlush, 1) == 0)
        {
            loop.Post(static () => { });
        }
    }
}
