using System;
using CoreEngine.IO;
using CoreEngine.IO.Fabric;
using CoreEngine.IO.Ring;
using CoreEngine.IO.Transport;

namespace CoreEngine;

/// <summary>The network backend. Replicas can use different ones, except for <see cref="Fabric"/>.</summary>
public enum PeerTransport
{
    /// <summary>Use io_uring if possible. Otherwise use <see cref="Pipelines"/> and log the reason.</summary>
    Auto = 0,

    /// <summary>Use sockets with receiver threads and pipes.</summary>
    Pipelines = 1,

    /// <summary>Require io_uring (Linux 6.0 or later). Opening fails if it is unavailable.</summary>
    IoUring = 2,

    /// <summary>Require libfabric, with the same <see cref="EngineOptions.FabricProvider"/> on all replicas. This
    /// backend is experimental. It does not encrypt data, so it needs <see cref="EngineOptions.TrustedNetwork"/>
    /// outside loopback. <see cref="EngineOptions.TransportSecurity"/> authenticates its peers.</summary>
    Fabric = 3,
}

/// <summary>A transport that has not started. It can be disposed without being started.</summary>
/// <param name="Start">Binds, accepts and connects. Call it once.</param>
/// <param name="IsFallback">Whether the preferred backend was unavailable. The reason has been logged.</param>
internal sealed record OpenedTransport(ITransport Transport, Action Start, bool IsFallback);

/// <summary>Creates the transport that the application chose.</summary>
internal static class PeerTransportChoice
{
    /// <param name="listener">Null in a simulation, whose network needs no backend.</param>
    internal static OpenedTransport Open(
        EngineOptions engine, UringIoRing? ring, TransportOptions options, TransportListener? listener)
    {
        if (listener is not null)
        {
            return engine.PeerTransport == PeerTransport.Fabric
                ? OpenFabric(engine, options, listener.Acceptor)
                : Open(engine.PeerTransport, ring, options, listener.Acceptor);
        }

#pragma warning disable CA2000 // The caller owns what is opened.
        var simulated = new PipeTransport(options);
#pragma warning restore CA2000
        return new OpenedTransport(simulated, simulated.Start, IsFallback: false);
    }

    /// <param name="ring">The shard's disk ring; null unless it is io_uring.</param>
    /// <param name="acceptor">The listener that all shards share.</param>
    /// <exception cref="EngineOpenException">io_uring is required but unavailable.</exception>
    internal static OpenedTransport Open(
        PeerTransport kind, UringIoRing? ring, TransportOptions options, Acceptor acceptor)
    {
#pragma warning disable CA2000 // The caller owns what is opened.
        string reason = string.Empty;
        if (kind != PeerTransport.Pipelines)
        {
            UringNetwork? network = OpenNetwork(ring, out reason);
            if (network is not null)
            {
                var onRing = new RingTransport(options, network, acceptor);
                return new OpenedTransport(onRing, onRing.Start, IsFallback: false);
            }

            if (kind == PeerTransport.IoUring)
            {
                throw new EngineOpenException(
                    $"io_uring was requested for the network but is unavailable: {reason}. Set "
                    + $"{nameof(EngineOptions)}.{nameof(EngineOptions.PeerTransport)} to {nameof(PeerTransport.Auto)} "
                    + $"or {nameof(PeerTransport.Pipelines)}");
            }

            options.Log(
                LogEvent.BackendFallback,
                $"network: using pipelines for shard {options.Shard}, io_uring is not used: {reason}");
        }

        var pipes = new PipeTransport(options, acceptor);
        return new OpenedTransport(pipes, pipes.Start, IsFallback: reason.Length > 0);
#pragma warning restore CA2000
    }

    /// <summary>
    /// <exception cref="EngineOpenException">The options are invalid. Starting throws it too, if libfabric or the
    /// provider is unavailable.</exception>
    /// </summary>
    /// <param name="engine">Names the provider and the interface.</param>
    /// <param name="options">Checked by the transport.</param>
    /// <param name="acceptor">Listens for all shards.</param>
    /// <exception cref="EngineOpenException">The settings make no sense; so it is when it starts, and libfabric or the
    /// provider is not to be had.</exception>
    internal static OpenedTransport OpenFabric(EngineOptions engine, TransportOptions options, Acceptor acceptor)
    {
        try
        {
#pragma warning disable CA2000 // The caller owns what is opened.
            var fabric = new FabricTransport(
                options, new FabricOptions(engine.FabricProvider, engine.FabricInterface), acceptor);
#pragma warning restore CA2000
            return new OpenedTransport(fabric, () => Start(fabric), IsFallback: false);
        }
        catch (ArgumentException error)
        {
            throw new EngineOpenException(error.Message, error);
        }
    }

    private static void Start(FabricTransport fabric)
    {
        try
        {
            fabric.Start();
        }
        catch (InvalidOperationException error)
        {
            throw new EngineOpenException(error.Message, error);
        }
    }

    private static UringNetwork? OpenNetwork(UringIoRing? ring, out string reason)
    {
        reason = "sockets share the disk's ring, and the disk does not use io_uring";
        return ring?.TryOpenNetwork(RingTransport.NewBuffers, out reason);
    }
}
