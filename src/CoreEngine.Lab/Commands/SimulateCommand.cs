using System;
using System.CommandLine;
using System.Diagnostics;
using System.IO;
using CoreEngine.Simulation;
using CoreEngine.Simulation.Faults;
using CoreEngine.Simulation.Monitoring;
using CoreEngine.Simulation.Tracing;

namespace CoreEngine.Cli.Commands;

/// <summary>
/// <c>coreengine-lab simulate</c>: whole clusters in one thread: one seed with its trace, a range, or a soak.
/// </summary>
internal static class SimulateCommand
{
    private const long Second = 1_000_000_000;

    internal static Command Create()
    {
        var arguments = new SimulateArguments();
        var command = new Command("simulate", "Runs clusters in virtual time under faults, and checks every step.");
        arguments.AddTo(command);
        command.SetAction(parsed => Run(arguments, parsed));
        return command;
    }

    /// <summary>The command that replays a seed.</summary>
    internal static string Replay(SimulatorOptions options) =>
        $"coreengine-lab simulate --seed {options.Seed} --seconds {options.FaultsNs / Second}"
        + $"{FlagsOf(options)} --trace";

    /// <summary>The flags that a replay needs besides the seed or plan.</summary>
    internal static string FlagsOf(SimulatorOptions options) =>
        (options.HasDocument ? " --documents" : "") + (options.HasZones ? " --zones" : "");

    /// <summary>Describes a violation and the component at fault.</summary>
    internal static string Complaint(Violation failure) =>
        $"VIOLATION: {failure}{Environment.NewLine}monitor: {failure.Monitor.Name}, component: "
        + failure.Monitor.Component + (failure.Calls.Length > 0 ? Environment.NewLine : "") + failure.Calls;

    /// <exception cref="BadInputException">The file cannot be read or is no plan.</exception>
    internal static SimulatorOptions OptionsOfPlan(string path)
    {
        string text;
        try
        {
            text = File.ReadAllText(path);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            throw new BadInputException($"cannot read the plan: {error.Message}", error);
        }

        return PlanTextReader.TryRead(text, out FaultPlan? plan, out string reason)
            ? new SimulatorOptions { Seed = plan!.Seed, FaultsNs = plan.FaultsNs, Plan = plan }
            : throw new BadInputException($"{path}: {reason}");
    }

    private static int Run(SimulateArguments arguments, ParseResult parsed)
    {
        int faultSeconds = parsed.RequireRange(arguments.Seconds, 1, 1_000_000);
        int jobs = parsed.RequireRange(arguments.Jobs, 1, 1024);
        string directory = parsed.GetValue(arguments.Save)!;
        parsed.RequireRange(arguments.Seeds, 1, int.MaxValue);
        parsed.RequireRange(arguments.Steps, 0, long.MaxValue);
        parsed.RequireRange(arguments.Minutes, 0, OptionRange.MinutesMax);
        parsed.RequireRange(arguments.Hours, 0, 1_000_000);
        Syntax.Check(Directory.Exists(directory), $"there is no directory '{directory}' for --save; make it first");
        if (parsed.GetValue(arguments.Byzantine) || parsed.GetValue(arguments.RealLinks))
        {
            return RunSeries(arguments, parsed, faultSeconds);
        }

        if (parsed.GetValue(arguments.Gate))
        {
            double hours = parsed.GetValue(arguments.Hours);
            Syntax.Check(hours > 0, "--hours must be above 0");
            return new ReleaseGate(parsed.GetValue(arguments.Notes)!, hours, jobs).Run();
        }

        if (OneOf(arguments, parsed, faultSeconds) is { } one)
        {
            string? shrunk = parsed.GetValue(arguments.Shrink) ? directory : null;
            return ProtocolTraceFile.Write(parsed.GetValue(arguments.Protocol), emit =>
                RunOne(
                    one with { Protocol = emit is null ? null : new ProtocolTracer(emit) },
                    parsed.GetValue(arguments.Trace),
                    shrunk));
        }

        Syntax.Check(
            parsed.GetValue(arguments.Protocol) is null,
            "--protocol-trace records a single run: specify --seed S or --plan FILE");

        return RunMany(arguments, parsed, faultSeconds);
    }

    private static int RunSeries(SimulateArguments arguments, ParseResult parsed, int faultSeconds)
    {
        bool hasRealLinks = parsed.GetValue(arguments.RealLinks);
        Option mode = hasRealLinks ? arguments.RealLinks : arguments.Byzantine;
        Option[] excluded =
        [
            arguments.Plan, arguments.Shrink, arguments.Steps, arguments.Protocol, arguments.Documents, arguments.Gate,
            arguments.Zones,
            .. hasRealLinks ? (Option[])[arguments.Byzantine, arguments.Seconds] : [],
        ];
        Option? given = Array.Find(excluded, option => parsed.GetResult(option) is { Implicit: false });
        Syntax.Check(given is null, $"{given?.Name} does not work with {mode.Name}; omit one of them");
        if (OneOf(arguments, parsed, faultSeconds) is not { } one)
        {
            return RunMany(arguments, parsed, faultSeconds);
        }

        one = one with { Writer = parsed.GetValue(arguments.Trace) ? Console.WriteLine : null };
        return new SeedSeries(one, 1, TimeSpan.MaxValue, hasRealLinks).Run(jobs: 1);
    }

    private static int RunMany(SimulateArguments arguments, ParseResult parsed, int faultSeconds)
    {
        double? soak = parsed.GetValue(arguments.Minutes);
        int? count = parsed.GetValue(arguments.Seeds);
        Syntax.Check(
            soak is not null || count is not null,
            "specify --seed S, --plan FILE, --seeds N, --minutes M or --release-gate");
        bool isDrawn = soak is not null && parsed.GetResult(arguments.First) is null or { Implicit: true };
        ulong start = isDrawn ? (ulong)Stopwatch.GetTimestamp() : parsed.GetValue(arguments.First);
        var first = new SimulatorOptions
        {
            Seed = start,
            FaultsNs = faultSeconds * Second,
            HasDocument = parsed.GetValue(arguments.Documents),
            HasZones = parsed.GetValue(arguments.Zones),
        };
        TimeSpan limit = soak is { } minutes ? TimeSpan.FromMinutes(minutes) : TimeSpan.MaxValue;
        int jobs = parsed.GetValue(arguments.Jobs);
        bool hasRealLinks = parsed.GetValue(arguments.RealLinks);
        return hasRealLinks || parsed.GetValue(arguments.Byzantine)
            ? new SeedSeries(first, count ?? int.MaxValue, limit, hasRealLinks).Run(jobs)
            : new SeedRange(first, count ?? int.MaxValue, jobs, parsed.GetValue(arguments.Save)!).Run(limit);
    }

    /// <summary>The one run that is asked for by seed or plan; null when neither is given.</summary>
    private static SimulatorOptions? OneOf(SimulateArguments arguments, ParseResult parsed, int faultSeconds)
    {
        ulong? seed = parsed.GetValue(arguments.Seed);
        string? path = parsed.GetValue(arguments.Plan);
        Syntax.Check(seed is null || path is null, "--plan contains its own seed; omit --seed");
        long hashEvery = parsed.GetValue(arguments.HashEvery) ?? long.MaxValue;
        Syntax.Check(hashEvery > 0, "--hash-every must be at least 1");
        SimulatorOptions? one = path is not null ? OptionsOfPlan(path)
            : seed is { } number ? new SimulatorOptions { Seed = number, FaultsNs = faultSeconds * Second }
            : null;
        return one is null ? null : one with
        {
            HasDocument = parsed.GetValue(arguments.Documents),
            HasZones = parsed.GetValue(arguments.Zones),
            EventsMax = parsed.GetValue(arguments.Steps) ?? long.MaxValue,
            HashEvery = hashEvery,
            HashWriter = static (events, hash) => Console.WriteLine(
                $"after {events} events: hash {hash:x16}"),
        };
    }

    /// <param name="directory">Where to save the script of a shrunk failure; null disables shrinking.</param>
    private static int RunOne(SimulatorOptions options, bool isTraced, string? directory)
    {
        long start = Stopwatch.GetTimestamp();
        SeedResult result = Simulator.Run(options with { Writer = isTraced ? Console.WriteLine : null });
        var totals = new SimulationTotals();
        totals.Add(result);
        Console.WriteLine(totals.Progress(Stopwatch.GetElapsedTime(start), Environment.CpuUsage.TotalTime));
        Console.WriteLine(string.Join(Environment.NewLine, totals.Details()));
        Console.WriteLine($"seed {result.Seed}: hash {result.Hash:x16} after {result.Events} events");
        if (result.Failure is null)
        {
            return ExitCode.Ok;
        }

        Console.WriteLine(Complaint(result.Failure));
        if (directory is not null)
        {
            _ = FailureScript.Write(Console.Out, options, directory);
        }

        return ExitCode.Fault;
    }
}
