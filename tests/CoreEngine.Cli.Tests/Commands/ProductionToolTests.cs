using System;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Cli.Commands;
using Xunit;

namespace CoreEngine.Cli.Tests.Commands;

/// <summary><c>coreengine</c> has none of the lab's commands, and runs every replica that needs none.</summary>
public sealed class ProductionToolTests
{
    [Fact]
    public async Task ACommandOfTheLab_IsRefusedInOneLineThatNamesTheLab()
    {
        string[] names = [.. LabProgram.Root.Subcommands.Where(one => !one.Hidden).Select(one => one.Name)];
        Assert.Contains("demo", names);
        foreach (string name in names)
        {
            ChildResult result = await RunProductionAsync(name, name == "run" ? "--protocol-trace" : "--help");
            Assert.Equal(ExitCode.BadInput, result.ExitCode);
            string line = Assert.Single(result.Errors.TrimEnd().Split('\n'));
            Assert.Contains($"'coreengine-lab {name}'", line, StringComparison.Ordinal);
        }
    }

    [Fact]
    public void OnlyAReplicaWithAnOptionOfTheLab_RunsInTheLab()
    {
        string[] run = ["run", "--config", "replica.json", "--join", "--stop-with-parent"];
        Assert.Empty(RunCommand.Create().Parse(run[1..]).Errors);
        Assert.EndsWith("CoreEngine.Cli.dll", ToolProcess.Command(run)[1], StringComparison.Ordinal);
        Assert.All(LabRunCommand.Options, option =>
        {
            string[] faulty = [.. run, option.Name];
            Assert.Contains(option.Name, RunCommand.Create().Parse(faulty[1..]).UnmatchedTokens);
            Assert.EndsWith("CoreEngine.Lab.dll", ToolProcess.Command(faulty)[1], StringComparison.Ordinal);
        });
    }

    private static Task<ChildResult> RunProductionAsync(params string[] arguments) =>
        ChildProcess.RunAsync([.. ToolProcess.Command([]), .. arguments]);
}
