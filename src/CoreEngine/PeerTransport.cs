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

/// <summary>A transport that has not started.</summary>
/// <param name="Transport">Disposing it before it was started is allowed.</param>
/// <param name="Start">Binds, accepts and dials; once.</param>
/// <param name="IsFallback">It is not what would be best, and the log has said why.</param>
internal sealed record OpenedTransport(ITransport Transport, Action Start, bool IsFallback);

/// <summary>Makes the transport that the host chose.</summary>
internal static class PeerTransportChoice
{
    /// <param name="kind">What the host chose.</param>
    /// <param name="ring">The shard's way to its disk; null when that is not io_uring.</param>
    /// <param name="options">Checked by the transport.</param>
    /// <param name="acceptor">Listens for all shards.</param>
    /// <exception cref="EngineOpenException">io_uring is demanded and refused.</exception>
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
