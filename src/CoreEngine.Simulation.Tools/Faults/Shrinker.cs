using System;
using System.Collections.Generic;
using System.Diagnostics;
using System.Linq;

namespace CoreEngine.Simulation.Faults;

/// <summary>Limits on shrinking. When either is reached, the best result so far is returned.</summary>
/// <param name="RunsMax">The maximum number of candidate runs.</param>
/// <param name="WallMax">Wall time.</param>
internal readonly record struct ShrinkBudget(int RunsMax, TimeSpan WallMax)
{
    internal static ShrinkBudget Usual { get; } = new(2000, TimeSpan.FromSeconds(90));
}

/// <summary>A minimized failing run.</summary>
/// <param name="Result">The result of the smallest run that still fails.</param>
/// <param name="Original">The plan as it was recorded.</param>
/// <param name="Runs">Candidates tried.</param>
/// <param name="IsExhausted">The budget ended first: a smaller one may exist.</param>
internal sealed record ShrinkResult(SeedResult Result, FaultPlan Original, int Runs, bool IsExhausted)
{
    internal FaultPlan Plan => Result.Plan!;
}

/// <summary>
/// Minimizes a failing run: shorter, fewer replicas, fewer faults and operations, quieter disks and network, as long as
/// the same monitor fires (delta debugging, Zeller and Hildebrandt 2002).
/// </summary>
internal sealed class Shrinker(SimulatorOptions options, SeedResult failed, ShrinkBudget budget)
{
    private const int RoundsMax = 4;
    private const long MarginNs = 1_000_000;

    private readonly string _monitor = failed.Failure!.Monitor.Name;
    private readonly long _start = Stopwatch.GetTimestamp();
    private SeedResult _best = failed;
    private int _runs;

    private FaultPlan Plan => _best.Plan!;

    private bool IsExhausted => _runs >= budget.RunsMax || Stopwatch.GetElapsedTime(_start) >= budget.WallMax;

    /// <summary>Shrinks the failure that these options produce.</summary>
    /// <returns>Null when the seed does not fail.</returns>
    internal static ShrinkResult? Run(SimulatorOptions options, ShrinkBudget budget)
    {
        SeedResult failed = Simulator.Run(options with { IsRecorded = true, Writer = null });
        if (failed.Failure is null)
        {
            return null;
        }

        var shrinker = new Shrinker(options, failed, budget);
        FaultPlan original = failed.Plan!;
        shrinker.Shrink();
        return new ShrinkResult(shrinker._best, original, shrinker._runs, shrinker.IsExhausted);
    }

    private void Shrink()
    {
        int before = int.MaxValue;
        for (int round = 0; round < RoundsMax && Size() < before; round++)
        {
            before = Size();
            CutTime();
            DropReplicas();
            Reduce(static plan => plan.Faults, static (plan, faults) => plan with { Faults = faults });
            Reduce(static plan => plan.Operations, static (plan, kept) => plan with { Operations = kept });
            _ = Fails(Plan with { Network = new NetworkFaults() });
            _ = Fails(Plan with { Disk = new DiskTiming() });
        }

        CutTime();
        RoundTimes();
    }

    private int Size() => Plan.Faults.Count + Plan.Operations.Count + Plan.Replicas;

    /// <summary>Removes everything after the failure, and the idle time after the last fault or operation.</summary>
    private void CutTime()
    {
        if (_best.VirtualNs < Plan.FaultsNs)
        {
            _ = Fails(Until(_best.VirtualNs + MarginNs));
            return;
        }

        long last = Plan.Faults.Select(static fault => fault.At.Ns)
            .Concat(Plan.Operations.Select(static operation => operation.At.Ns)).Append(0).Max();
        if (last + MarginNs < Plan.FaultsNs)
        {
            _ = Fails(Until(last + MarginNs));
        }
    }

    private FaultPlan Until(long end) => Plan with
    {
        FaultsNs = end,
        Faults = [.. Plan.Faults.Where(fault => fault.At.Ns <= end)],
        Operations = [.. Plan.Operations.Where(operation => operation.At.Ns <= end)],
    };

    private void DropReplicas()
    {
        for (int replicas = 3; replicas < Plan.Replicas; replicas++)
        {
            int kept = replicas;
            if (Fails(Plan with
            {
                Replicas = kept,
                Founders = int.Min(kept, Plan.Founders),
                Core = [],
                Faults = [.. Plan.Faults.Where(fault => fault.Replica <= kept && fault.Other <= kept)],
                Operations = [.. Plan.Operations.Where(operation => operation.Replica <= kept)],
            }))
            {
                return;
            }
        }
    }

    /// <summary>Removes chunks, largest first, until none can be removed.</summary>
    private void Reduce<T>(
        Func<FaultPlan, IReadOnlyList<T>> of, Func<FaultPlan, IReadOnlyList<T>, FaultPlan> with)
    {
        int piece = of(Plan).Count;
        while (piece > 0 && !IsExhausted)
        {
            bool any = false;
            for (int end = of(Plan).Count; end > 0; end = int.Min(end - piece, of(Plan).Count))
            {
                var rest = new List<T>(of(Plan));
                int from = int.Max(0, end - piece);
                rest.RemoveRange(from, end - from);
                any |= Fails(with(Plan, rest));
            }

            piece = any && piece == 1 ? 1 : piece / 2;
        }
    }

    /// <summary>Rounds times to milliseconds for readability, if the run still fails.</summary>
    private void RoundTimes()
    {
        List<Fault> faults =
            [.. Plan.Faults.Select(one => one with { At = Rounded(one.At), DurationNs = Rounded(one.DurationNs) })];
        _ = Fails(Plan with { Faults = faults });
        List<Operation> operations = [.. Plan.Operations.Select(static one => one with { At = Rounded(one.At) })];
        _ = Fails(Plan with { Operations = operations });
    }

    private static Instant Rounded(Instant at) => new(Rounded(at.Ns), 0);

    private static long Rounded(long nanoseconds) => nanoseconds / MarginNs * MarginNs;

    /// <summary>Runs a candidate and keeps it when the same monitor fires.</summary>
    private bool Fails(FaultPlan candidate)
    {
        if (IsExhausted)
        {
            return false;
        }

        _runs++;
        SeedResult result = Simulator.Run(options with
        {
            Plan = candidate,
            FaultsNs = candidate.FaultsNs,
            Writer = null,
            IsRecorded = true,
        });
        if (result.Failure?.Monitor.Name != _monitor)
        {
            return false;
        }

        // Keep the recorded plan, which omits faults that had no effect and anything that the shorter run did not
        // reach.
        _best = result;
        return true;
    }
}
