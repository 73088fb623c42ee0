using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Bench;

namespace CoreEngine.Load;

/// <summary>Measures named variants in interleaved rounds, so that the machine's drift affects all alike.</summary>
/// <typeparam name="T">What one variant measures in one round.</typeparam>
internal sealed class Runner<T>(int rounds)
{
    private readonly OrderedDictionary<string, (Func<Task<T>> Measure, List<T> Results)> _variants = [];

    /// <summary>Rounds that come first and are discarded.</summary>
    internal int WarmUpRounds { get; init; }

    /// <summary>By default each round starts one variant later than the round before.</summary>
    internal bool IsOrderFixed { get; init; }

    /// <summary>Is told when a round starts.</summary>
    internal Action<string>? Progress { get; init; }

    internal IEnumerable<string> Names => _variants.Keys;

    /// <summary>A variant's result in each round.</summary>
    internal IReadOnlyList<T> this[string name] => _variants[name].Results;

    internal void Add(string name, Func<Task<T>> measure) => _variants.Add(name, (measure, []));

    internal async Task RunAsync(CancellationToken cancellationToken)
    {
        for (int round = 0; round < WarmUpRounds + rounds; round++)
        {
            Progress?.Invoke($"repetition {round + 1} of {WarmUpRounds + rounds}");
            for (int turn = 0; turn < _variants.Count; turn++)
            {
                cancellationToken.ThrowIfCancellationRequested();
                var (measure, results) = _variants.GetAt(IsOrderFixed ? turn : (round + turn) % _variants.Count).Value;
                T result = await measure();
                if (round >= WarmUpRounds)
                {
                    results.Add(result);
                }
            }
        }
    }

    internal Series Of(string name, Func<T, double> figure) => new(this[name].Select(figure));

    /// <summary>A variant's figure divided by the baseline's, within each round.</summary>
    internal Series Ratio(string name, string baseline, Func<T, double> figure) =>
        Of(name, figure).Over(Of(baseline, figure));
}

/// <summary>The word that follows a target in the output.</summary>
internal static class Verdict
{
    internal static string Of(bool isMet) => isMet ? "met" : "MISSED";
}

/// <summary>The rate of some work in this process, and what each operation costs the whole process.</summary>
internal readonly record struct Throughput(double Rate, double CpuUs, double Bytes)
{
    /// <param name="work">Returns the number of operations that it did.</param>
    internal static async Task<Throughput> OfAsync(Func<Task<long>> work)
    {
        Counters before = ProcessCounters.AtStart();
        double count = await work();
        Usage usage = ProcessCounters.AtEnd().Since(before);
        return new Throughput(count / usage.Seconds, usage.CpuUs / count, usage.AllocatedBytes / count);
    }
}
