using System.Collections.Generic;
using System.Linq;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Simulation.Monitoring;

namespace CoreEngine.Simulation.Documents;

/// <summary>An entry that a replica knew to be gone never comes back there.</summary>
internal sealed class RemovalChecker(World world)
{
    private const long PeriodNs = 100_000_000;

    private readonly Look[] _looks = world.PerReplica(static () => new Look());
    private readonly List<ulong> _live = [];

    /// <summary>Entries that were found gone.</summary>
    internal long Gone { get; private set; }

    /// <summary>A replica has recovered the document: it is looked at now.</summary>
    internal void Opened(SimulatedReplica replica) => _looks[replica.Id].NextNs = 0;

    /// <summary>A replica has taken something in: now and then all that it shows is compared.</summary>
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
            // Removals that nobody had taken under a number that was retired are made again under another one: until
            // then they count for nothing. Nor does what was closed beside events that will never count.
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

    /// <summary>Its directory was formatted anew.</summary>
    internal void Wiped(SimulatedReplica replica) => _looks[replica.Id] = new Look();

    /// <summary>Events behind a retired number's end had been taken in, and do not count any more.</summary>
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
