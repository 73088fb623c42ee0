using System.Collections.Generic;
using CoreEngine.Protocol;
using CoreEngine.Protocol.HotStuff;

namespace CoreEngine.Simulation.Byzantine;

/// <summary>Checks on the wire, and across restarts, that an honest replica never equivocates.</summary>
internal sealed class SignatureMonitor(ByzantineWorld world)
{
    private readonly Dictionary<(uint Replica, uint Group, ulong Epoch, MessageType, View), Statement> _signed = [];

    internal void Sent(ByzantineReplica replica, Frame frame)
    {
        if (!replica.IsHonest || Forger.StatementOf(frame) is not { } statement)
        {
            return;
        }

        (uint, uint, ulong, MessageType, View) slot =
            (replica.Id, frame.Header.Group, frame.Header.Term, frame.Type, statement.View);
        world.Check(
            _signed.TryAdd(slot, statement) || _signed[slot] == statement,
            $"honest equivocation: {slot} was signed as {_signed[slot]} and as {statement}");
    }

    /// <summary>Evidence must name a faulty replica and verify offline.</summary>
    internal void CheckEvidence(ByzantineReplica replica)
    {
        foreach (CoreEngine.Evidence evidence in replica.Group.Evidence)
        {
            world.Count($"evidence of {evidence.Kind}");
            world.Check(
                !world[evidence.Replica].IsHonest
                    && CoreEngine.Evidence.Verify(evidence.ToBytes(), replica.Keys.Trusted, evidence.Key) is not null,
                $"false evidence: replica {replica.Id} reports {evidence}");
        }
    }
}
