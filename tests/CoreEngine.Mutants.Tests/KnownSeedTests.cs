using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using Xunit;

// One mutant is active at a time in a process.
[assembly: Xunit.v3.Parallelization(Mode = Xunit.Sdk.ParallelMode.None)]
[assembly: Trait("Category", "Slow")]

namespace CoreEngine.Mutants.Tests;

/// <summary>
/// Goal: no planted bug survives, and each is found by the monitor that names the broken component. Method: the known
/// seed of each mutant is run; when it no longer kills, because the world has changed, a bounded number of others.
/// </summary>
public sealed class KnownSeedTests
{
    private const int OtherSeedsMax = 400;

    public static TheoryData<string> Names { get; } =
        [.. Mutation.JudgedByMonitor.Select(static mutant => mutant.Name)];

    [Theory]
    [MemberData(nameof(Names))]
    public void AMutant_IsFoundByItsMonitor(string name)
    {
        Mutant mutant = Mutation.All.Single(one => one.Name == name);
        TrialResult result = MutantTrial.Run(mutant, SeedsOf(name));
        string others = string.Join(", ", result.Others.Select(static other => $"{other.Key} in {other.Value} seeds"));
        Assert.True(
            result.Kill is not null,
            $"{name} ({mutant.About}) survived {result.Seeds} seeds: \"{mutant.Monitor}\" ({mutant.Component}) did not "
            + $"fire; others did: [{others}]. If the simulator has changed and the monitor is correct, find new seeds "
            + $"by ./build.sh mutants --search --only {name}");
        if (result.Seed != KnownSeeds.Read().GetValueOrDefault(name))
        {
            // The runner hides the output of a test that passes; ./build.sh prints this file.
            File.AppendAllText(
                Path.Combine(AppContext.BaseDirectory, "report.txt"),
                $"stale seed: {name} took {result.Seeds} simulations; run ./build.sh mutants --search\n");
        }
    }

    [Fact]
    public void EveryKnownSeed_BelongsToAMutant()
    {
        IEnumerable<string> names = Mutation.JudgedByMonitor.Select(static mutant => mutant.Name);
        Assert.Empty(KnownSeeds.Read().Keys.Except(names));
    }

    /// <summary>The nine bug classes, as far as the engine has their parts: trim and reconfiguration come
    /// later.</summary>
    [Theory]
    [InlineData("Phantom commit", "commit rule")]
    [InlineData("Split brain", "leadership")]
    [InlineData("Resurrected history", "committed prefix")]
    [InlineData("Zombie side effects", "receipts")]
    [InlineData("Read anomaly", "read guarantees")]
    [InlineData("Data loss after durable ack", "durability")]
    [InlineData("No progress", "liveness")]
    public void ABugClass_HasAMutantThatItsComponentAnswersFor(string bugClass, string component) =>
        Assert.Contains(
            Mutation.All,
            mutant => mutant.BugClass.StartsWith(bugClass, StringComparison.Ordinal)
                && mutant.Component == component);

    private static IEnumerable<ulong> SeedsOf(string name)
    {
        ulong first = KnownSeeds.Read().GetValueOrDefault(name);
        if (first != 0)
        {
            yield return first;
        }

        for (ulong seed = 1; seed <= OtherSeedsMax; seed++)
        {
            if (seed != first)
            {
                yield return seed;
            }
        }
    }
}
