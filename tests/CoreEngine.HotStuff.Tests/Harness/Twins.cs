using System;
using System.Linq;
using CoreEngine.Model;
using CoreEngine.Model.Signing;
using CoreEngine.Protocol;
using CoreEngine.Protocol.HotStuff;

namespace CoreEngine.HotStuff.Tests;

/// <summary>Twins (Bano and others 2021): two correct cores with one key act as a Byzantine member.</summary>
/// <remarks>A scenario gives each term a leader and a partition. Afterwards the network heals, and every honest node
/// must commit a new batch. Honest nodes read throughout, and no read may miss a commit.</remarks>
internal sealed class Twins
{
    /// <summary>Four terms, each with one of four leaders and one of six partitions.</summary>
    internal const int Scenarios = 24 * 24 * 24 * 24;

    /// <summary>Each node's side, for every split in two up to renaming. Nodes 0 and 4 are the twins.</summary>
    private static readonly int[][] Partitions =
        [[0, 0, 0, 0, 0], [0, 0, 0, 0, 1], [0, 0, 0, 1, 0], [0, 0, 0, 1, 1], [0, 0, 1, 1, 0], [1, 0, 0, 0, 1]];

    private static readonly KeyRing Four = Cluster.RingOf(4);
    private static readonly KeyRing Seven = Cluster.RingOf(7);

    private readonly Cluster _cluster;
    private readonly Step[] _steps;
    private readonly long[] _firstTimeoutAt;

    private Twins(KeyRing ring, bool rotates, Step[] steps)
    {
        int[] leaders = [.. steps.Select(step => step.Leader), .. Enumerable.Range(0, ring.Count).Reverse()];
        _cluster = new Cluster(rounds: rotates ? 1 : 0, twins: ring.Faults, leaders: leaders, ring: ring);
        (_steps, _firstTimeoutAt) = (steps, new long[steps.Length]);
    }

    /// <summary>Runs one of the exhaustive scenarios.</summary>
    /// <param name="rotates">Whether a term is one view. Otherwise its leader fails after one to three rounds.</param>
    /// <returns>The number of blocks committed before the network healed.</returns>
    internal static int Run(int scenario, bool rotates)
    {
        var random = new Prng((ulong)scenario);
        var steps = new Step[4];
        for (int i = 0; i < steps.Length; i++, scenario /= 24)
        {
            steps[i] = new Step(scenario % 4, Partitions[scenario % 24 / 4], (ulong)random.Between(1, 4));
        }

        return new Twins(Four, rotates, steps).Execute();
    }

    /// <summary>Runs eight random terms: four members in three parts, or seven with two twins in two.</summary>
    internal static int RunRandom(int seed, bool isLarge)
    {
        var random = new Prng((ulong)seed);
        KeyRing ring = isLarge ? Seven : Four;
        int Side(int node) => random.Chance(1, 3) ? 0 : (int)random.Between(0, isLarge ? 2 : 3);
        Step Next(int term) => new(
            (int)random.Between(0, ring.Count),
            [.. Enumerable.Range(0, ring.Count + ring.Faults).Select(Side)],
            (ulong)random.Between(1, 4));
        return new Twins(ring, seed % 2 == 0, [.. Enumerable.Range(0, 8).Select(Next)]).Execute();
    }

    private int Execute()
    {
        (_cluster.Filter, _cluster.Busy) = (Passes, _cluster.Nodes);
        _cluster.Readers = Array.FindAll(_cluster.Nodes, static node => node.IsHonest);
        Predicate<Node> isPast = node => node.Core.Term > (ulong)_steps.Length;
        _cluster.RunUntil(() => Array.Exists(_cluster.Nodes, isPast));
        int committed = _cluster.Monitor.History.Count;
        (_cluster.Filter, _cluster.Busy) = (null, []);
        _cluster.Commit(_cluster[_cluster.Ring.Count - 1].Submit());
        _cluster.RunUntil(() => !Array.Exists(_cluster.Readers, static node => node.IsReading));
        return committed;
    }

    private bool Passes(Node from, Node to, MessageType type, ReadOnlySpan<byte> body)
    {
        int term = (int)from.Core.Term - 1;
        if (term >= _steps.Length)
        {
            return true;
        }

        // The proposal starts with its QC, whose round is one less than its own.
        if (type == MessageType.HotStuffProposal
            && View.Read(body) >= new View(from.Core.Term, _steps[term].Rounds - 1))
        {
            return false;
        }

        if (type == MessageType.HotStuffTimeout && _firstTimeoutAt[term] == 0)
        {
            _firstTimeoutAt[term] = _cluster.Now;
        }

        // If no side can end the term alone, retransmitted timeouts cross, so that the later terms run too.
        bool isStuck = _firstTimeoutAt[term] != 0 && _cluster.Now >= _firstTimeoutAt[term] + Cluster.Timeout;
        return _steps[term].Sides[from.Index] == _steps[term].Sides[to.Index]
            || (isStuck && type is MessageType.HotStuffTimeout or 0);
    }

    private sealed record Step(int Leader, int[] Sides, ulong Rounds);
}
