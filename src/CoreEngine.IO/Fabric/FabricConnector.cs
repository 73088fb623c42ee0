using System;
using System.Threading;

namespace CoreEngine.IO.Fabric;

/// <summary>Gives each session of a link its channel, without blocking. Shard's thread only.</summary>
/// <remarks>Over shared memory nothing blocks, and all sessions use one channel on the transport's endpoint.</remarks>
internal sealed class FabricConnector(FabricShared shared, int link) : IDisposable
{
    private readonly FabricChannel? _local = shared.Endpoint is { } one ? new(one, shared.Options, link) : null;
    private FabricConnection? _connection;
    private string? _localError;

    /// <summary>Why the session cannot continue, or null.</summary>
    internal string? Error => _connection is { IsStopped: false } ? _connection.Error : _localError;

    /// <summary>The session's own endpoint, once the shard may use it.</summary>
    internal FabricEndpoint? Endpoint => _connection is { IsConnected: true } ? _connection.Channel!.Endpoint : null;

    /// <summary>Repeat this until it returns the new session's channel, or there is an error.</summary>
    internal FabricChannel? TryOpen()
    {
        if (_local is not null)
        {
            _localError = _local.Open();
            return _localError is null ? _local : null;
        }

        // Waiting for the last session's thread bounds threads and pinned memory.
        if (_connection is null || (_connection.IsStopped && _connection.TryJoin(0)))
        {
            _connection = new FabricConnection(shared, link);
            _connection.Start();
        }

        return _connection.IsStopped ? null : _connection.Channel;
    }

    /// <summary>Then repeat this until the channel can be written to, or there is an error.</summary>
    internal bool TryConnect(FabricSetup remote)
    {
        if (_local is not null)
        {
            _localError = _local.AddPeer(remote);
            return _localError is null;
        }

        _connection!.Connect(remote);
        return _connection.IsConnected;
    }

    /// <inheritdoc cref="FabricConnection.Arm"/>
    internal void Arm()
    {
        if (_connection is { IsConnected: true } && !shared.Watcher.IsPolling)
        {
            _connection.Arm();
        }
    }

    internal void EndSession()
    {
        _localError = null;
        _connection?.Stop();
        if (_local?.Inboxes.Close() is { } result and not 0)
        {
            shared.Log(LogEvent.TransportFailed, $"cannot close a fabric inbox: {FabricEndpoint.TextOf(result)}");
        }
    }

    /// <summary>Waits for the last session to end. Call this before the transport's endpoint is closed.</summary>
    internal void Close()
    {
        _ = _connection?.TryJoin(Timeout.Infinite);
        _local?.CloseRegions();
    }

    /// <inheritdoc cref="FabricChannel.Dispose"/>
    public void Dispose() => _local?.Dispose();
}
