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
    private readonly Dictionary<string, string> _failures = [];

    /// <summary>Rounds that come first and are discarded.</summary>
    internal int WarmUpRounds { get; init; }

    /// <summary>By default each round starts one variant later than the round before.</summary>
    internal bool IsOrderFixed { get; init; }

    /// <summary>Is told when a round starts.</summary>
    internal Action<string>? Progress { get; init; }

    /// <summary>Ends the measurements of <see cref="AddFallible"/>.</summary>
    internal CancellationToken Stop { get; init; }

    internal IEnumerable<string> Names => _variants.Keys;

    /// <summary>A variant's result in each round.</summary>
    internal IReadOnlyList<T> this[string name] => _variants[name].Results;

    internal void Add(string name, Func<Task<T>> measure) => _variants.Add(name, (measure, []));

    /// <summary>Adds a variant, such as another system, whose failure or hang ends only its own rounds.</summary>
    /// <param name="patience">The longest time of one measurement. Its token is then cancelled.</param>
    internal void AddFallible(string name, Func<CancellationToken, Task<T>> measure, TimeSpan patience) =>
        Add(name, async () =>
        {
            if (_failures.ContainsKey(name))
            {
                return default!;
            }

            (T? result, string? failure) = await Attempt.RunAsync(measure, patience, Stop);
            _ = failure is not null && _failures.TryAdd(name, failure);
            return result!;
        });

    /// <summary>Null unless the variant has failed. The results of one that has are not valid.</summary>
    internal string? FailureOf(string name) => _failures.GetValueOrDefault(name);

    /// <summary>Runs one round, and discards its results.</summary>
    internal async Task WarmAsync()
    {
        foreach ((Func<Task<T>> measure, _) in _variants.Values)
        {
            _ = await measure();
        }
    }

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

/// <summary>Runs work that may fail or hang.</summary>
internal static class Attempt
{
    private static readonly TimeSpan CleanUpMax = TimeSpan.FromSeconds(10);

    /// <returns>The result, or one line that says why there is none.</returns>
    internal static async Task<(T? Result, string? Failure)> RunAsync<T>(
        Func<CancellationToken, Task<T>> work, TimeSpan patience, CancellationToken stop)
    {
        using var end = CancellationTokenSource.CreateLinkedTokenSource(stop);
        Task<T> running = Task.Run(() => work(end.Token), CancellationToken.None);
        await ((Task)running.WaitAsync(patience, stop)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (running.IsCompleted)
        {
            stop.ThrowIfCancellationRequested();
            return running.IsCompletedSuccessfully
                ? (await running, null)
                : (default, running.Exception?.InnerException?.Message.ReplaceLineEndings(" ") ?? "it was cancelled");
        }

        // Its processes should be gone before anything else is measured.
        await end.CancelAsync();
        await ((Task)running.WaitAsync(patience < CleanUpMax ? patience : CleanUpMax, CancellationToken.None))
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        stop.ThrowIfCancellationRequested();
        return (default, $"no result within {patience.TotalSeconds:0.###} s");
    }
}

/// <summary>The word that follows a target in the output.</summary>
internal static class Verdict
{
    internal static string Of(bool isMet) => isMet ? "met" : "MISSED";
}

/// <summary>The rate of some work in this process, and what each operation costs the whole process.</summary>
internal readonly record struct Throughput(double Rate, double CpuUs, double Bytes)
{
    /// <summary>A time without costs, as the rate of one caller whose calls all take that long.</summary>
    internal static Throughput OfTime(double seconds) => new(1 / seconds, -1, -1);

    /// <param name="work">Returns the number of operations that it did.</param>
    internal static async Task<Throughput> OfAsync(Func<Task<long>> work)
    {
        Counters before = ProcessCounters.AtStart();
        double count = await work();
        Usage usage = ProcessCounters.AtEnd().Since(before);
        return new Throughput(count / usage.Seconds, usage.CpuUs / count, usage.AllocatedBytes / count);
    }
}
