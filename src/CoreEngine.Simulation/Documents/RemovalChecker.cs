using System.Collections.Generic;
using System.Linq;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Simulation.Monitoring;

namespace CoreEngine.Simulation.Documents;

/// <summary>Checks that a removed entry never reappears at a replica.</summary>
internal sealed class RemovalChecker(World world)
{
    private const long PeriodNs = 100_000_000;

    private readonly Look[] _looks = world.PerReplica(static () => new Look());
    private readonly List<ulong> _live = [];

    /// <summary>The number of removals observed.</summary>
    internal long Gone { get; private set; }

    /// <summary>Schedules an immediate check of a replica that has recovered the document.</summary>
    internal void Opened(SimulatedReplica replica) => _looks[replica.Id].NextNs = 0;

    /// <summary>Called after a replica applies changes. Periodically compares all of its entries.</summary>
    internal void Observe(SimulatedReplica replica, DocumentPart part)
    {
        DocumentState state = part.State;
        Look look = _looks[replica.Id];
        if (world.Now < look.NextNs)
        {
            return;
        }

        if (look.Actor != state.Actor || HasGivenUp(look.Vector, state)
            || RetiredActors.EndBefore(world, state.Vector, part.Log.Id))
        {
            // A retired actor's unreplicated removals are reapplied under a new ID and do not count until then. Nor do
            // entries collected at a closed cut while the state held events that will be discarded.
            _looks[replica.Id] = look = new Look { Actor = state.Actor };
        }

        look.NextNs = world.Now + PeriodNs;
        _live.Clear();
        Gather(state.Store, _live);
        bool isHarmed = replica.Disk.Faults.WasHarmed;
        int kept = 0;
        foreach (ulong dot in _live)
        {
            bool wasLive = look.Live.Contains(dot);
            kept += wasLive ? 1 : 0;
            world.Check(
                Monitor.NoResurrection,
                wasLive || isHarmed || !look.Vector.Covers(dot),
                $"replica {replica.Id} knew that {new Dot(dot)} is gone, and shows it again");
        }

        Gone += look.Live.Count - kept;
        look.Live.Clear();
        look.Live.UnionWith(_live);
        look.Vector.CopyFrom(state.Vector);
    }

    /// <summary>Resets the expectations for a replica whose disk was deliberately wiped.</summary>
    internal void Wiped(SimulatedReplica replica) => _looks[replica.Id] = new Look();

    /// <summary>Whether applied events were discarded because they follow a retired actor's last event.</summary>
    private static bool HasGivenUp(VersionVector before, DocumentState state) =>
        state.Ends.Any(end =>
            end.Value.IsFinal && before[end.Key] > end.Value.Last && state.Vector[end.Key] <= end.Value.Last);

    private static void Gather(DotStore store, List<ulong> live)
    {
        foreach (DotColumn? column in store.Columns)
        {
            for (int block = 0; block < (column?.BlockCount ?? 0); block++)
            {
                foreach (int slot in column!.SlotsOf(block))
                {
                    live.Add(store[slot].Dot);
                }
            }
        }
    }

    private sealed class Look
    {
        internal long NextNs { get; set; }

        internal int Actor { get; init; }

        internal HashSet<ulong> Live { get; } = [];

        internal VersionVector Vector { get; } = new();
    }
}
