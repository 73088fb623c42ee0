using System;

namespace CoreEngine.Protocol.Crdt.Sync;

/// <summary>The outputs of <see cref="AntiEntropy"/>.</summary>
/// <remarks>False means backpressure: nothing is lost, and the call is retried.</remarks>
internal interface ISyncPort
{
    /// <summary>Sends a message to a replica. The body is copied.</summary>
    bool TrySend(uint peer, SyncMessage type, ReadOnlySpan<byte> body);

    /// <summary>The round trip to a replica; 0 if unknown. Any thread.</summary>
    long RoundTripNs(uint peer) => 0;

    /// <summary>Proposes a command to the document's local log, after all earlier ones. The bytes are copied.</summary>
    bool TryPropose(ReadOnlySpan<byte> command);

    /// <summary>Reports to the operator or control group that an actor's events from a peer were rejected.</summary>
    void Refused(RejectReason reason, int actor, uint peer);

    /// <summary>Reports that the state that should replace ours lacks valid events of an actor that we have.</summary>
    void Lacks(int actor);

    /// <summary>
    /// Reports that a peer has the same events but different entries, so one side is corrupt. The repair gives both the
    /// union.
    /// </summary>
    void Differs(uint peer);
}
