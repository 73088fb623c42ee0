using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Protocol.Wire;
using CoreEngine.Scenarios;
using CoreEngine.Simulation.Faults;
using Xunit;

namespace CoreEngine.Simulation.Tests;

/// <summary>Injects each application mistake at three replicas, restarts one, and lets the monitors check.</summary>
public sealed class ApplicationFaultTests
{
    private const long Second = SimulatorOptions.Second;

    public static TheoryData<int> Mistakes() => [.. Enumerable.Range(0, ApplicationFaults.Mistakes)];

    [Fact]
    public async Task A_session_proposal_that_can_still_commit_is_not_reported_as_refused()
    {
        using Script script = Script.Started(new WorldOptions { Seed = 1 });
        Task<Receipt> open = SimulatedSessions.ControlAsync(script[1], SessionControl.Open, 0, 600_000);
        script.Until(() => open.IsCompleted, "the session opens");
        script.World.Network.Isolate(1);
        script.OnlyCandidate(1);
        ulong value = script.World.NextValue();
        Task<Receipt> proposal =
            script.World.Sessions.ProposeAsync(script[1], (await open).Coordinate.Index, 1, value, isRetried: true);
        script.Until(() => proposal.IsCompleted, "the retry finds no leader", 60 * Second);

        script.World.Network.Heal();
        script.Until(() => script[1].Machine.Entries.Any(entry => entry.Value == value), "the first try commits");
        Assert.Equal(Outcome.Unknown, (await proposal).Outcome);
    }

    [Theory]
    [MemberData(nameof(Mistakes))]
    public void A_mistake_loses_no_command_and_stops_no_group(int mistake)
    {
        var options = new SimulatorOptions { Seed = 4, FaultsNs = 3 * Second, IsRecorded = true };
        Fault At(uint replica) =>
            new(new Instant(2 * Second, 0), FaultKind.MisbehavingApplication, replica, 0) { Amount = mistake };
        FaultPlan plan = Simulator.Run(options).Plan! with
        {
            Faults = [At(1), At(2), At(3), new(new Instant(5 * Second / 2, 0), FaultKind.FastRestart, 2, 0)],
            Network = new NetworkFaults(),
            Disk = new DiskTiming(),
        };

        SeedResult result = Simulator.Run(options with { Plan = plan });

        Assert.True(result.Failure is null, result.Failure?.ToString());
        Assert.Equal(3, result.Faults[(int)FaultKind.MisbehavingApplication]);
        Assert.True(result.Acknowledged > 5, $"only {result.Acknowledged} acknowledged");
    }
}
