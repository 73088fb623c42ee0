using System;
using System.Collections.Generic;
using System.Linq;
using System.Text;

namespace CoreEngine.Simulation.Checkers;

/// <summary>The final state of a replica.</summary>
/// <param name="Replica">Its name.</param>
/// <param name="State">Its state: a digest or a canonical text.</param>
/// <param name="Delivered">The updates it received; order and repetition do not matter.</param>
public sealed record ReplicaFinal(string Replica, string State, IReadOnlyList<string> Delivered);

/// <summary>Replicas that received the same updates and ended in different states.</summary>
/// <param name="Delivered">How many distinct deliveries each of them had.</param>
/// <param name="Camps">The replicas, one list per state.</param>
public sealed record Divergence(int Delivered, IReadOnlyList<IReadOnlyList<string>> Camps);

/// <summary>The outcome of a check of convergence.</summary>
public sealed record ConvergenceVerdict
{
    /// <summary>The outcome.</summary>
    public required Judgement Judgement { get; init; }

    /// <summary>An explanation that names the replicas that differ.</summary>
    public required string Explanation { get; init; }

    /// <summary>Every group of replicas that differ.</summary>
    public IReadOnlyList<Divergence> Divergences { get; init; } = Array.Empty<Divergence>();

    /// <summary>Pairs of replicas with equal deliveries. 0 means that nothing was compared.</summary>
    public long Pairs { get; init; }
}

/// <summary>
/// Checks strong convergence (Shapiro et al. 2011): replicas that were delivered the same set have equal states.
/// </summary>
/// <remarks>Replicas with different sets are not compared; see <see cref="ConvergenceVerdict.Pairs"/>.</remarks>
public static class ConvergenceChecker
{
    /// <summary>Checks the final states. Two entries of one name are Undecided.</summary>
    public static ConvergenceVerdict Check(IReadOnlyList<ReplicaFinal> replicas)
    {
        ArgumentNullException.ThrowIfNull(replicas);
        var names = new HashSet<string>(StringComparer.Ordinal);
        foreach (ReplicaFinal replica in replicas)
        {
            if (!names.Add(replica.Replica))
            {
                return new ConvergenceVerdict
                {
                    Judgement = Judgement.Undecided,
                    Explanation = $"Replica {replica.Replica} is listed twice.",
                };
            }
        }

        return Judge(replicas.GroupBy(static one => one.Delivered.ToHashSet(), HashSet<string>.CreateSetComparer()));
    }

    private static ConvergenceVerdict Judge(IEnumerable<IGrouping<HashSet<string>, ReplicaFinal>> groups)
    {
        var divergences = new List<Divergence>();
        var text = new StringBuilder();
        long pairs = 0;
        foreach (IGrouping<HashSet<string>, ReplicaFinal> group in groups)
        {
            pairs += group.Count() * (group.Count() - 1L) / 2;
            List<List<string>> camps =
                [.. group.GroupBy(static one => one.State, static one => one.Replica, static (_, all) => all.ToList())];
            if (camps.Count > 1)
            {
                divergences.Add(new Divergence(group.Key.Count, camps));
                text.Append("With the same ").Append(group.Key.Count)
                    .Append(" deliveries, replicas ended in ").Append(camps.Count).Append(" states:");
                text.AppendJoin("", camps.Select(static camp => $" {{{string.Join(", ", camp)}}}")).Append(". ");
            }
        }

        string holds = pairs > 0
            ? "Replicas that received the same updates have equal states."
            : "No two replicas received the same updates: nothing was compared.";
        return new ConvergenceVerdict
        {
            Judgement = divergences.Count > 0 ? Judgement.Violated : Judgement.Holds,
            Explanation = divergences.Count > 0 ? text.ToString().TrimEnd() : holds,
            Divergences = divergences,
            Pairs = pairs,
        };
    }
}
