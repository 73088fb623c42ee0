using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Simulation.Histories;

namespace CoreEngine.Simulation.Checkers;

/// <summary>
/// Checks whether a history of register operations is linearizable (Herlihy and Wing 1990), key by key.
/// </summary>
/// <remarks>
/// Keys are absent at the start, and nobody but the recorded clients touches them. A history is linearizable when each
/// key's part is (locality), so each key is searched alone. Deterministic; bounded by <see cref="CheckerLimits"/>.
/// </remarks>
internal static class LinearizabilityChecker
{
    /// <summary>Operations placed last that a report shows.</summary>
    internal const int ReportedMax = 6;

    /// <summary>Checks a merged history. A malformed history is Undecided, with the reason.</summary>
    public static LinearizabilityVerdict Check(IReadOnlyList<HistoryEvent> events, CheckerLimits? limits = null)
    {
        return HistoryOperation.TryPair(events, out IReadOnlyList<HistoryOperation>? operations, out string? reason)
            ? Check(operations, limits)
            : new LinearizabilityVerdict { Verdict = Verdict.Undecided, Explanation = $"Not a history: {reason}." };
    }

    /// <summary>Checks paired operations.</summary>
    public static LinearizabilityVerdict Check(IReadOnlyList<HistoryOperation> operations, CheckerLimits? limits = null)
    {
        ArgumentNullException.ThrowIfNull(operations);
        limits ??= new CheckerLimits();
        var states = new RegisterStates();
        var cache = new ConfigurationCache();
        List<List<HistoryOperation>> keys = Partition(operations);
        LinearizabilityVerdict? worst = null;
        long steps = 0;
        foreach (List<HistoryOperation> key in keys)
        {
            LinearizabilityVerdict? verdict = CheckKey(key, states, cache, limits, ref steps);
            if (verdict is not null && (worst is null || verdict.Verdict == Verdict.Violation))
            {
                worst = verdict;
            }

            if (verdict is { Verdict: Verdict.Violation })
            {
                break;
            }
        }

        worst ??= new LinearizabilityVerdict
        {
            Verdict = Verdict.Linearizable,
            Explanation = "Every key has an order of its operations that respects real time and explains every reply.",
        };
        return worst with
        {
            Operations = operations.Count,
            Unknowns = operations.Count(static operation => operation.IsUnknown),
            Keys = keys.Count,
            Steps = steps,
        };
    }

    /// <summary>Groups operations by key, in the order of first appearance, each in the order of invocation.</summary>
    private static List<List<HistoryOperation>> Partition(IReadOnlyList<HistoryOperation> operations) =>
    [
        .. operations.GroupBy(static operation => operation.Key)
            .Select(static key => key.OrderBy(static operation => operation.Invoked).ToList()),
    ];

    /// <summary>Null when the key is linearizable.</summary>
    private static LinearizabilityVerdict? CheckKey(
        List<HistoryOperation> operations,
        RegisterStates states,
        ConfigurationCache cache,
        CheckerLimits limits,
        ref long steps)
    {
        string key = operations[0].Key;
        var problem = KeyProblem.TryBuild(operations, states, limits);
        if (problem is null)
        {
            return GiveUp(key, $"its values exceed {limits.ValueCharsMax} characters");
        }

        var search = new KeySearch(problem, cache, limits);
        bool isLinearizable = search.Run();
        steps += search.Steps;
        return search.GaveUp is not null ? GiveUp(key, search.GaveUp)
            : isLinearizable ? null
            : Explain(key, problem, search);
    }

    private static LinearizabilityVerdict GiveUp(string key, string why) =>
        new() { Verdict = Verdict.Undecided, Key = key, Explanation = $"Gave up on key \"{key}\": {why}." };

    private static LinearizabilityVerdict Explain(string key, KeyProblem problem, KeySearch search)
    {
        HistoryOperation stuck = problem.Known[search.Stuck];
        List<HistoryOperation> involved = [.. search.StuckWindow.Prepend(stuck).Distinct()];
        string value = problem.States.ValueOf(search.StuckState) is { } last ? $"\"{last}\"" : "absent";
        string text = $"Key \"{key}\" is not linearizable: no order of its operations explains the first "
            + $"{stuck.Returned + 1} events. This operation cannot be linearized: {stuck}. One of the longest orders "
            + $"ends with the value {value}. Nearby operations:\n  {string.Join("\n  ", involved)}";
        return new LinearizabilityVerdict
        {
            Verdict = Verdict.Violation,
            Key = key,
            Explanation = text,
            PrefixEvents = stuck.Returned + 1,
            Involved = involved,
        };
    }
}
