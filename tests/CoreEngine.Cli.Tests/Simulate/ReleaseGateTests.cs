using System.IO;
using System.Threading.Tasks;
using CoreEngine.Simulation;
using Xunit;

namespace CoreEngine.Cli.Tests.Simulate;

public sealed class ReleaseGateTests
{
    [Fact]
    public async Task The_gate_stops_at_the_requested_hours_and_fails_without_every_rare_state()
    {
        using var directory = new ScratchDirectory();
        string notes = directory.Sub("gate.txt");
        Assert.Equal(1, await LabProgram.Main(["simulate", "--release-gate", "--hours", "0.01", "--notes", notes]));

        string[] lines = await File.ReadAllLinesAsync(notes);
        Assert.True(TotalsText.TryRead(lines[3..], out SimulationTotals totals, out string reason), reason);
        Assert.Equal(1, totals.Seeds);
    }
}
