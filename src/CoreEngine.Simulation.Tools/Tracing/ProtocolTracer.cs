using System;
using System.Collections.Generic;
using CoreEngine.IO.Transport;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Raft;

namespace CoreEngine.Simulation.Tracing;

/// <summary>Collects the events of a world's replicas into one trace, in the order in which they happen.</summary>
/// <param name="emit">Receives every event.</param>
internal sealed class ProtocolTracer(Action<ProtocolEvent> emit) : IProtocolTracer
{
    private readonly Dictionary<uint, TracedCore> _cores = [];

    public IRaftCore Tap(RaftCore core)
    {
        var traced = new TracedCore(core, emit);
        _cores[core.State.Options.Replica] = traced;
        return traced;
    }

    public void Sent(in FrameHeader frame, ReadOnlySpan<byte> body)
    {
        if (_cores.TryGetValue(frame.From, out TracedCore? core) && core.Group == frame.Group)
        {
            var header = new MessageHeader(
                (MessageType)frame.Type, frame.Group, frame.From, frame.To, frame.Term, frame.Sequence,
                frame.Correlation);
            core.Exchange(header, body, isSent: true);
        }
    }
}
