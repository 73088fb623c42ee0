using System.Collections.Generic;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Simulation.Monitoring;

namespace CoreEngine.Simulation.Documents;

/// <summary>Nobody shows an event without what its writer had seen before it.</summary>
/// <remarks>Judged by what the writer itself showed before the turn in which it wrote: the events' own word for what
/// they need is not asked. Each life has its own: a document that was lost begins again under the same number, until
/// others tell its writer that they know another one.</remarks>
internal sealed class CausalityChecker(World world)
{
    private readonly Dictionary<(int Actor, ulong BootId), List<Written>> _written = [];

    /// <param name="replica">Who has moved.</param>
    /// <param name="state">What it shows.</param>
    /// <param name="before">What it showed at the last look.</param>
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
                // The state of others has taken the place of this one since the last look.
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

    /// <param name="Last">Of the events that were written in a turn, or in several.</param>
    /// <param name="Saw">What their writer had shown before.</param>
    private readonly record struct Written(ulong Last, VersionVector Saw);
}
