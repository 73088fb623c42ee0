using System.Collections.Generic;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Simulation.Monitoring;

namespace CoreEngine.Simulation.Documents;

/// <summary>Checks that no replica exposes an event without its causal predecessors.</summary>
/// <remarks>Predecessors come from the writer's state before the turn in which it wrote, not from the event's declared
/// dependencies. They are tracked per actor generation, because a lost document restarts under the same actor ID until
/// peers report the conflict.</remarks>
internal sealed class CausalityChecker(World world)
{
    private readonly Dictionary<(int Actor, ulong BootId), List<Written>> _written = [];

    /// <param name="replica">The replica whose state changed.</param>
    /// <param name="state">Its current state.</param>
    /// <param name="before">Its version vector at the previous check.</param>
    internal void Observe(SimulatedReplica replica, DocumentState state, VersionVector before)
    {
        for (int actor = 1; actor < state.Vector.Length; actor++)
        {
            ulong shown = state.Vector[actor];
            if (shown > before[actor] && actor != state.Actor)
            {
                Check(replica, state, actor, shown);
            }
        }

        if (state.Actor != 0)
        {
            if (!state.Vector.Includes(before))
            {
                // A peer's state has replaced this one since the previous check.
                before = new VersionVector(before);
                before.Meet(state.Vector);
            }

            Note((state.Actor, state.BootId), state.Vector[state.Actor], before);
        }
    }

    private void Note((int Actor, ulong BootId) writer, ulong last, VersionVector before)
    {
        List<Written> written = _written.GetOrAddNew(writer);
        if (written.Count > 0 && written[^1].Last >= last)
        {
            return;
        }

        if (written.Count > 0 && written[^1].Saw.Equals(before))
        {
            written[^1] = written[^1] with { Last = last };
        }
        else
        {
            written.Add(new Written(last, new VersionVector(before)));
        }
    }

    private void Check(SimulatedReplica replica, DocumentState state, int actor, ulong shown)
    {
        if (!_written.TryGetValue((actor, state.BootIdOf(actor)), out List<Written>? written))
        {
            return;
        }

        int low = 0;
        int high = written.Count;
        while (low < high)
        {
            int middle = (low + high) / 2;
            (low, high) = written[middle].Last < shown ? (middle + 1, high) : (low, middle);
        }

        if (low < written.Count)
        {
            world.Check(
                Monitor.CausalDelivery,
                state.Vector.Includes(written[low].Saw),
                $"replica {replica.Id} shows event {shown} of actor {actor}, whose writer had seen "
                + $"{written[low].Saw}; it shows {state.Vector}");
        }
    }

    /// <param name="Last">The last of the events written in one or more turns.</param>
    /// <param name="Saw">The writer's version vector before those events.</param>
    private readonly record struct Written(ulong Last, VersionVector Saw);
}
