using System.IO;
using System.Threading.Tasks;
using CoreEngine.Cli.Commands;
using Xunit;

namespace CoreEngine.Cli.Tests.Commands;

/// <summary>Bad options and files are reported as bad input, not as a crash or a success.</summary>
public sealed class BadInputTests
{
    [Theory]
    [InlineData("simulate --minutes 1e300")]
    [InlineData("simulate --minutes NaN")]
    [InlineData("simulate --seeds -1")]
    [InlineData("simulate --seeds 1 --jobs 2147483647")]
    [InlineData("simulate --real-links --seed 1 --byzantine")]
    [InlineData("simulate --real-links --seed 1 --seconds 5")]
    [InlineData("explore --minutes 1e300")]
    [InlineData("check /dev/null")]
    [InlineData("demo --bank --crdt")]
    [InlineData("demo --regions --bank")]
    [InlineData("demo --bank --seconds 601")]
    public async Task Exits_with_the_code_for_bad_input(string line) =>
        Assert.Equal(ExitCode.BadInput, await LabProgram.Main(line.Split(' ')));

    [Fact]
    public void A_plan_may_use_any_white_space_but_not_any_percentage()
    {
        using var directory = new ScratchDirectory();
        string path = Path.Combine(directory.Path, "edited.plan");
        static string Plan(long loss) => $"\r{Simulation.Faults.PlanText.Title}\rseed\t7\rreplicas  3\rfaults-for 1\r"
            + $"network loss {loss} duplicate 0 delay-min 0 delay-max 1 slow 0 slow-max 1\r"
            + "disk write-min 0 write-max 1 read 1";
        File.WriteAllText(path, Plan(1));
        Assert.Equal(7ul, SimulateCommand.OptionsOfPlan(path).Seed);
        File.WriteAllText(path, Plan(long.MaxValue));
        Assert.Throws<BadInputException>(() => SimulateCommand.OptionsOfPlan(path));
    }
}
