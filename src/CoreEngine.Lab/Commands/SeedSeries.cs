using System;
using System.Collections.Generic;
using System.Diagnostics;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Simulation;
using CoreEngine.Simulation.Byzantine;
using CoreEngine.Simulation.Efficiency;

namespace CoreEngine.Cli.Commands;

/// <summary><c>coreengine-lab simulate --byzantine</c> or <c>--real-links</c>: runs consecutive seeds and reports those
/// that fail.</summary>
internal sealed class SeedSeries(SimulatorOptions first, int count, TimeSpan limit, bool hasRealLinks)
{
    private const int MaxFailures = 10;
    private const int SeedsPerLine = 100;

    private readonly Lock _lock = new();
    private readonly SortedDictionary<string, long> _counts = new(StringComparer.Ordinal);
    private readonly List<TimeRatio> _ratios = [];
    private readonly Stopwatch _clock = Stopwatch.StartNew();
    private int _started;
    private int _finished;
    private int _failures;

    internal int Run(int jobs)
    {
        _ = Parallel.For(0, jobs, _ => Work());
        Console.WriteLine(string.Join(", ", _counts.Select(static pair => $"{pair.Key} {pair.Value}")));
        PrintRatios();
        PrintProgress();
        return _failures == 0 ? ExitCode.Ok : ExitCode.Fault;
    }

    private void Work()
    {
        using var memory = new SimulationMemory();
        while (NextSeed() is { } seed)
        {
            SimulatorOptions options = first with { Seed = seed, Memory = memory };
            RunResult result = hasRealLinks ? TrialRun.Run(options) : ByzantineSimulator.Run(options);
            lock (_lock)
            {
                Report(result);
            }
        }
    }

    private ulong? NextSeed()
    {
        lock (_lock)
        {
            bool hasNext = _started == 0 || (_started < count && _failures < MaxFailures && _clock.Elapsed < limit);
            return hasNext ? unchecked(first.Seed + (ulong)_started++) : null;
        }
    }

    private void Report(RunResult result)
    {
        _ratios.AddRange(result.Ratios);
        foreach ((string name, long times) in result.Counts)
        {
            _counts[name] = _counts.GetValueOrDefault(name) + times;
        }

        if (result.Failure is not null)
        {
            _failures++;
            Console.WriteLine($"VIOLATION: {result.Failure}");
            Console.WriteLine(hasRealLinks
                ? $"replay: coreengine-lab simulate --real-links --seed {result.Seed} --trace"
                : $"replay: {SimulateCommand.Replay(first with { Seed = result.Seed })} --byzantine");
        }

        if (count == 1)
        {
            Console.WriteLine($"seed {result.Seed}: hash {result.Hash:x16} after {result.Events} events");
        }

        if (++_finished % SeedsPerLine == 0 && _finished < count)
        {
            PrintProgress();
        }
    }

    private void PrintRatios()
    {
        foreach (var monitor in _ratios.GroupBy(static it => it.Monitor).OrderBy(static it => it.Key))
        {
            double[] hardware = [.. monitor.Select(static it => it.OfHardware).Order()];
            double[] limit = [.. monitor.Select(static it => it.OfLimit).Order()];
            var median = new TimeRatio(monitor.Key, hardware[hardware.Length / 2], limit[limit.Length / 2]);
            Console.WriteLine($"{monitor.Key}, median of {limit.Length}: {median}");
            Console.WriteLine($"{monitor.Key}, highest: {new TimeRatio(monitor.Key, hardware[^1], limit[^1])}");
        }
    }

    private void PrintProgress() =>
        Console.WriteLine(
            $"{_finished} seeds from {first.Seed} in {_clock.Elapsed.TotalSeconds:F0} s, {_failures} failed");
}
