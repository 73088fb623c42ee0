using System;
using CoreEngine.IO.Ring;
using CoreEngine.IO.Transport;
using CoreEngine.Raft;

namespace CoreEngine;

/// <summary>Decorators for protocol tracing, used by the shard's thread and the thread that opens a group.</summary>
/// <param name="Core">Wraps a group's protocol core.</param>
/// <param name="Transport">Wraps the transport, and owns it.</param>
internal sealed record EngineTaps(RaftCoreTap Core, Func<ITransport, ITransport> Transport)
{
    /// <summary>Wraps a shard's disk ring, and owns it.</summary>
    internal Func<int, IIoRing, IIoRing> Ring { get; init; } = static (_, ring) => ring;
}
