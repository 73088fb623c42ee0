using System;
using System.Collections.Generic;
using System.Linq;
using System.Text;
using CoreEngine.Model;
using Xunit;

namespace CoreEngine.Simulation.Tests.Releases;

/// <summary>Deploys and rolls back random releases of a typed application under faults.</summary>
public sealed class ReleaseSimulationTests
{
    private static readonly string[] Events =
    [
        "Applied", "Rejected", "repeat", "read", "garbage rejected", "NotDeployed", "ReplicaPaused", "pause",
        "rollback", "version rise", "snapshot refused", "corruption", "drifting release", "verdict",
        "rebuild", "converged with Raft", "converged with HotStuff",
    ];

    [Fact]
    [Trait("Category", "Slow")]
    public void RandomDeployments_KeepTheReplicasEqual() => AssertPasses(first: 1, seeds: 16);

    // In batches, because the runner takes a test that runs for 40 minutes to be hung.
    public static TheoryData<int> Batches => [.. Enumerable.Range(0, 10).Select(static batch => 1000 + (batch * 100))];

    [Theory]
    [MemberData(nameof(Batches))]
    [Trait("Category", "Long")]
    public void ManyRandomDeployments_KeepTheReplicasEqual(int first) => AssertPasses(first, seeds: 100);

    [Theory]
    [InlineData(1UL)]
    [InlineData(2UL)]
    public void ASeed_ReplaysExactly(ulong seed)
    {
        using var memory = new SimulationMemory();
        ReleaseResult result = ReleaseSimulation.Run(seed, memory);
        Assert.True(result.Failure is null, result.Failure);
        Assert.Equal(result.Hash, ReleaseSimulation.Run(seed, memory).Hash);
    }

    [Fact]
    public void MachineSimulation_RunsATypedStateMachine()
    {
        var simulation = new MachineSimulation<TransferBank>
        {
            Machine = static () => new(new BankSetup(Version: 0, IsInline: true, History: null)),
            Command = static random => random.Chance(1, 20) ? [1, 2, 3] : DrawDeposit(random),
            Seeds = 3,
            Faults = TimeSpan.FromSeconds(3),
        };
        SimulationReport report = simulation.Run();
        Assert.True(report is { IsSound: true, Acknowledged: > 100 }, report.ToString());

        report = (simulation with { Invariant = static bank => bank.Money.Count == 5 ? "five" : null }).Run();
        Assert.Contains("five", report.Failure, StringComparison.Ordinal);
    }

    private static byte[] DrawDeposit(Prng random) => Encoding.UTF8.GetBytes(
        $$"""{"$type":"Deposit","Amount":{{random.Between(1, 100)}},"Account":{{random.Between(0, 5)}},"Id":1}""");

    private static void AssertPasses(int first, int seeds)
    {
        using var memory = new SimulationMemory();
        List<ReleaseResult> results = [];
        foreach (int seed in Enumerable.Range(first, seeds))
        {
            results.Add(ReleaseSimulation.Run((ulong)seed, memory));
            Assert.True(results[^1].Failure is null, $"seed {seed}: {results[^1].Failure}");
        }

        Assert.All(Events, name => Assert.InRange(results.Count(result => result.Counts.ContainsKey(name)), 1, seeds));
    }
}
