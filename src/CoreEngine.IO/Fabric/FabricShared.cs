using System;
using System.Security.Cryptography;
using CoreEngine.IO.Transport;

namespace CoreEngine.IO.Fabric;

/// <summary>State shared by the links of one fabric transport.</summary>
internal sealed class FabricShared(
    FabricOptions options,
    TransportOptions transport,
    FabricSource source,
    FabricEndpoint? endpoint,
    FabricWatcher watcher,
    PipeTransport control)
{
    internal FabricOptions Options { get; } = options;

    internal FabricSource Source { get; } = source;

    /// <summary>The endpoint of all links over shared memory. Null over a network.</summary>
    internal FabricEndpoint? Endpoint { get; } = endpoint;

    internal FabricWatcher Watcher { get; } = watcher;

    /// <summary>The TCP transport that carries hellos and setup messages, and detects disconnection.</summary>
    internal PipeTransport Control { get; } = control;

    internal Action Wake => transport.Wake;

    internal uint Replica => transport.Replica;

    internal ulong ClusterHash { get; } = FrameCodec.HashOf(transport.Cluster);

    internal FrameRules Rules { get; } = FrameRules.ForMessages(FrameCodec.HashOf(transport.Cluster));

    /// <summary>Writes that were ignored because their session had ended.</summary>
    internal long StaleWrites { get; set; }

    internal void Log(LogEvent kind, string line) => transport.Log(kind, line);

    /// <summary>Returns an unpredictable, nonzero epoch.</summary>
    internal ulong NextEpoch() => BitConverter.ToUInt64(RandomNumberGenerator.GetBytes(sizeof(ulong))) | 1;
}
