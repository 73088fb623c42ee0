using System;
using System.Collections.Generic;
using System.Globalization;
using System.Linq;
using CoreEngine.Simulation.Faults;
using CoreEngine.Simulation.Monitoring;

namespace CoreEngine.Simulation;

/// <summary>Totals over a range of seeds. Not thread-safe.</summary>
internal sealed class SimulationTotals
{
    private readonly long[] _faults = new long[FaultDriver.Kinds];

    internal long Seeds { get; private set; }

    internal long Events { get; private set; }

    internal long VirtualNs { get; private set; }

    internal long Operations { get; private set; }

    internal long Acknowledged { get; private set; }

    internal long Reads { get; private set; }

    internal RareStates Rare { get; } = new();

    /// <summary>The failed seed with the lowest number; null while there is none.</summary>
    internal SeedResult? Failed { get; private set; }

    internal long FaultsOf(FaultKind kind) => _faults[(int)kind];

    internal void Add(SeedResult result) => Add(result, 1);

    /// <summary>Adds the totals of another range.</summary>
    internal void Add(SimulationTotals other)
    {
        var sum = new SeedResult(
            Seed: 0, Failure: null, Hash: 0, other.Events, other.VirtualNs, other.Operations, other.Acknowledged,
            other.Reads, other._faults, other.Rare);
        Add(sum, other.Seeds);
        Failed ??= other.Failed;
    }

    /// <summary>Adds the sum of several seeds.</summary>
    internal void Add(SeedResult result, long seeds)
    {
        Seeds += seeds;
        Events += result.Events;
        VirtualNs += result.VirtualNs;
        Operations += result.Operations;
        Acknowledged += result.Acknowledged;
        Reads += result.Reads;
        Rare.Add(result.Rare);
        for (int i = 0; i < _faults.Length; i++)
        {
            _faults[i] += result.Faults[i];
        }

        if (result.Failure is not null && (Failed is null || result.Seed < Failed.Seed))
        {
            Failed = result;
        }
    }

    /// <summary>A range with at least this many seeds must reach every declared rare state.</summary>
    internal const int SuiteSeeds = 500;

    /// <summary>About one seed in 450 reaches <see cref="RareState.SlowLeaderYields"/>, so it needs more.</summary>
    private const int SlowLeaderSeeds = 5000;

    /// <summary>The rare states that were not reached. Empty for fewer than <see cref="SuiteSeeds"/> seeds.</summary>
    internal IReadOnlyList<RareState> MissingOfSuite() =>
    [
        .. Rare.Missing().Where(state => Seeds >= (state == RareState.SlowLeaderYields ? SlowLeaderSeeds : SuiteSeeds)),
    ];

    /// <summary>One line that summarizes coverage.</summary>
    internal string Coverage()
    {
        int states = Enum.GetValues<RareState>().Length;
        int kinds = _faults.Count(static count => count > 0);
        long faults = _faults.Sum();
        return string.Create(
            CultureInfo.InvariantCulture,
            $"{faults} faults of {kinds} of {_faults.Length} kinds, "
            + $"{states - Rare.Missing().Count} of {states} rare states reached");
    }

    /// <summary>One line with progress and speed.</summary>
    /// <param name="cpu">CPU time of all cores, which is more meaningful than wall time on a shared machine.</param>
    internal string Progress(TimeSpan wall, TimeSpan cpu) => string.Create(
        CultureInfo.InvariantCulture,
        $"{Seeds} seeds, {VirtualNs / 3.6e12:F2} simulated hours, {Events} events, {Operations} operations "
        + $"({Acknowledged} acknowledged, {Reads} reads); {VirtualNs / 1e9 / wall.TotalSeconds:F0} x real time, "
        + $"{Events / wall.TotalSeconds:F0} events/s, {Seeds / wall.TotalSeconds:F1} seeds/s; "
        + $"per core {VirtualNs / 1e9 / cpu.TotalSeconds:F0} x, {Events / cpu.TotalSeconds:F0} events/s");

    /// <summary>Faults by kind, and rare states reached.</summary>
    internal IEnumerable<string> Details()
    {
        IEnumerable<string> faults = Enum.GetValues<FaultKind>().Select(kind => $"{kind} {FaultsOf(kind)}");
        IEnumerable<string> rare = Enum.GetValues<RareState>().Select(state => $"{state} {Rare[state]}");
        yield return $"faults: {string.Join(", ", faults)}";
        yield return $"sometimes: {string.Join(", ", rare)}";
    }
}
