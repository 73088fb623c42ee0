using System;
using System.Security.Cryptography;
using CoreEngine.IO.Transport;

namespace CoreEngine.IO.Fabric;

/// <summary>What the links of one transport share.</summary>
internal sealed class FabricShared(
    FabricOptions options,
    TransportOptions transport,
    FabricEndpoint endpoint,
    FabricWatcher watcher,
    PipeTransport control)
{
    internal FabricOptions Options { get; } = options;

    internal FabricEndpoint Endpoint { get; } = endpoint;

    internal FabricWatcher Watcher { get; } = watcher;

    /// <summary>Carries hellos, setups and the news that a peer is gone.</summary>
    internal PipeTransport Control { get; } = control;

    /// <summary>The endpoint's own.</summary>
    internal byte[] Address { get; } = endpoint.Address();

    internal uint Replica => transport.Replica;

    internal ulong ClusterHash { get; } = FrameCodec.HashOf(transport.Cluster);

    internal FrameRules Rules { get; } = FrameRules.ForMessages(FrameCodec.HashOf(transport.Cluster));

    /// <summary>Writes that came for a life that is over. They counted for nothing.</summary>
    internal long StaleWrites { get; set; }

    internal void Log(LogEvent kind, string line) => transport.Log(kind, line);

    /// <summary>Never zero, and not to be guessed.</summary>
    internal ulong NextEpoch() => BitConverter.ToUInt64(RandomNumberGenerator.GetBytes(sizeof(ulong))) | 1;
}
