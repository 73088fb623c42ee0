using System;
using System.Threading;
using CoreEngine.IO.Ring;
using NativeMethods = CoreEngine.IO.Ring.NativeMethods;

namespace CoreEngine.IO.Fabric;

/// <summary>A thread that opens, connects, watches and closes the endpoint of one session over a network.</summary>
/// <remarks>
/// Closing an endpoint is the only defined way to end a stuck connection and its writes, and verbs locks an endpoint
/// for seconds while it resolves an unreachable address. So no two sessions share one, and the shard uses it only from
/// <see cref="IsConnected"/> until <see cref="Stop"/>.
/// </remarks>
internal sealed class FabricConnection(FabricShared shared, int link)
{
    private readonly Futex _armed = new();
    private Thread? _thread;
    private int _stopFile = -1;
    private volatile FabricChannel? _channel;
    private volatile FabricSetup? _remote;
    private volatile string? _error;
    private volatile bool _isConnected;
    private volatile bool _isStopped;

    /// <summary>Null until its memory is registered.</summary>
    internal FabricChannel? Channel => _channel;

    internal bool IsConnected => _isConnected && !_isStopped;

    internal bool IsStopped => _isStopped;

    internal string? Error => _error;

    internal void Start()
    {
        _stopFile = NativeMethods.EventOpen();
        if (_stopFile < 0)
        {
            _error = $"no eventfd can be created ({Errno.Text(-_stopFile)}); raise the open file limit";
            return;
        }

        var thread = new Thread(Run) { IsBackground = true, Name = "coreengine-link" };
        try
        {
            thread.Start();
            _thread = thread;
        }
        catch (OutOfMemoryException)
        {
            _error = "no thread can be started; raise the limit on processes";
        }
    }

    internal void Connect(FabricSetup remote)
    {
        _remote = remote;
        Arm();
    }

    /// <summary>Enables the next wake-up. The shard must poll once more before it parks.</summary>
    internal void Arm()
    {
        if (Volatile.Read(ref _armed.Word) == 0 && Interlocked.Exchange(ref _armed.Word, 1) == 0)
        {
            _armed.Wake(1);
        }
    }

    /// <summary>The shard gives the channel up, and the thread frees it.</summary>
    internal void Stop()
    {
        _isStopped = true;
        _ = NativeMethods.EventSignal(_stopFile);
        _ = Interlocked.Exchange(ref _armed.Word, 1);
        _armed.Wake(1);
    }

    /// <summary>After <see cref="Stop"/>: returns true, once, when everything has been released.</summary>
    internal bool TryJoin(int timeoutMs)
    {
        if (_thread?.Join(timeoutMs) == false)
        {
            return false;
        }

        _ = NativeMethods.Close(_stopFile);
        return true;
    }

    private void Run()
    {
        FabricEndpoint? endpoint = null;
        FabricChannel? channel = null;
        try
        {
            endpoint = FabricEndpoint.Open(shared.Options.Provider, shared.Source, isFirst: false);
            channel = new FabricChannel(endpoint, shared.Options, link);
            _error = channel.Open() ?? Greet(channel) ?? Watch(endpoint);
        }
        catch (Exception error) when (error is InvalidOperationException or OutOfMemoryException)
        {
            _error = error.Message;
        }
        finally
        {
            shared.Wake();
            while (AwaitArming())
            {
                _ = Interlocked.Exchange(ref _armed.Word, 0);
            }

            channel?.CloseRegions();
            endpoint?.Dispose();
            channel?.Dispose();
        }
    }

    /// <summary>A provider takes no write until it has connected.</summary>
    private string? Greet(FabricChannel channel)
    {
        _channel = channel;
        shared.Wake();
        if (!AwaitArming() || _remote is not { } remote)
        {
            return null;
        }

        if (channel.AddPeer(remote) is { } error)
        {
            return error;
        }

        // The peer repeats a hello that is dropped here.
        var dropped = new NativeMethods.FabricEvent[1];
        while (!_isStopped)
        {
            int result = channel.Write(remote, 0, InboxLayout.HelloAt, FabricCell.Bytes, WriteKind.Hello);
            if (result != -Errno.WouldBlock)
            {
                _isConnected = result == 0;
                return FabricChannel.ExplainConnect(result);
            }

            Thread.Sleep(1);
            _ = channel.Endpoint.Poll(dropped);
        }

        return null;
    }

    private string? Watch(FabricEndpoint endpoint)
    {
        while (!shared.Watcher.IsPolling && AwaitArming())
        {
            int result = endpoint.Wait(_stopFile, -1);
            if (result < 0)
            {
                return $"its endpoint cannot be waited for: {FabricEndpoint.TextOf(result)}";
            }

            // Disarm before waking, because the shard rearms after it has polled.
            _ = Interlocked.Exchange(ref _armed.Word, 0);
            shared.Wake();
        }

        return null;
    }

    /// <returns>False once it has been stopped.</returns>
    private bool AwaitArming()
    {
        while (!_isStopped && Volatile.Read(ref _armed.Word) == 0)
        {
            _armed.Wait(0, -1);
        }

        return !_isStopped;
    }
}
