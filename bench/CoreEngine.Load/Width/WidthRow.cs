using System;
using System.Collections.Generic;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;

namespace CoreEngine.Load.Width;

/// <summary>What the ratio of a row compares. For the time and the CPU time of a call, less is better.</summary>
internal enum Figure
{
    Rate,
    Time,
    Cpu,
}

/// <summary>One way to do a row's work.</summary>
/// <param name="Measure">Runs one round.</param>
internal sealed record Side(string Name, Func<Task<Throughput>> Measure)
{
    internal const string Ours = "CoreEngine";

    /// <summary>Other .NET processes whose JIT the warm-up waits for.</summary>
    internal Func<IEnumerable<ChildProcess>> Processes { get; init; } = static () => [];
}

/// <param name="Name">The feature, the interface and the input, with slashes between them.</param>
/// <param name="Open">Returns the measured side, and then its floors or peers.</param>
/// <param name="Target">For the ratio to the second side.</param>
internal sealed record WidthRow(string Name, Figure Figure, Func<Stage, Task<Side[]>> Open, double? Target = null)
{
    /// <summary>Rows with the same value share their replicas. By default, those of a feature do.</summary>
    internal string Stage { get; init; } = Name.Split('/')[0];

    /// <summary>A count as names have it, such as 10k.</summary>
    internal static string Short(int count) => count switch
    {
        >= 1_000_000 => $"{count / 1_000_000}M",
        >= 1000 => $"{count / 1000}k",
        _ => $"{count}",
    };

    internal double FigureOf(Throughput round) => Figure switch
    {
        Figure.Rate => round.Rate,
        Figure.Time => 1 / round.Rate,
        _ => round.CpuUs,
    };
}
