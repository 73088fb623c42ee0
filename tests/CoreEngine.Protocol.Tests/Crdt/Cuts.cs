using System;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Wire;
using Xunit;

namespace CoreEngine.Protocol.Tests.Crdt;

/// <summary>The control group's events for replicas that are all up to date.</summary>
internal static class Cuts
{
    /// <summary>Exchanges everything, then closes and folds all of it.</summary>
    internal static bool Close(params CrdtReplica[] replicas)
    {
        if (replicas.Length > 1)
        {
            CrdtReplica.Settle(replicas);
        }

        for (int round = 0; round < 2; round++)
        {
            var order = new ByteBuffer();
            DocumentState.WriteCut(order, replicas[0].State.Vector, replicas[0].State.Vector);
            var events = new EventWriter();
            events.End(EventFlags.Orders, default, order.Written);
            Order(replicas, 1, 0, events.Written);
        }

        return true;
    }

    /// <summary>Gives every replica the next events of actor 0.</summary>
    internal static void Order(CrdtReplica[] replicas, int count, ulong stamp, ReadOnlySpan<byte> events)
    {
        var delta = new ByteBuffer();
        Interval.WriteHead(delta, 0, replicas[0].State.Vector[0] + 1, count, 0, stamp);
        delta.Raw(events);
        Assert.All(replicas, replica => Assert.Equal(ApplyOutcome.Applied, replica.Take([.. delta.Written]).Outcome));
    }
}
