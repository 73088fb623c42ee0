using System;
using CoreEngine.IO.Transport;
using CoreEngine.Protocol.Raft;

namespace CoreEngine.Simulation;

/// <summary>Observes the Raft cores of one world and the frames that they send.</summary>
internal interface IProtocolTracer
{
    /// <summary>Wraps a replica's core. A restart of the replica replaces it.</summary>
    IRaftCore Tap(RaftCore core);

    /// <summary>Called when a replica sends a frame.</summary>
    void Sent(in FrameHeader frame, ReadOnlySpan<byte> body);
}
