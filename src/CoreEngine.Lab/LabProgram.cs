using System;
using System.CommandLine;
using System.CommandLine.Help;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Cli.Commands;
using CoreEngine.Cli.Demo.Bank;
using CoreEngine.IO.Transport;

namespace CoreEngine.Cli;

/// <summary><c>coreengine-lab</c>: the commands that demonstrate, measure and test the engine.</summary>
internal static class LabProgram
{
    internal static Command Root { get; } = new("coreengine-lab", "Demonstrates, measures and tests CoreEngine.")
    {
        new HelpOption(),
        new VersionOption(),
        DemoCommand.Create(),
        BankServer.CreateCommand(),
        LabRunCommand.Create(),
        ClientCommand.Create(),
        CheckCommand.Create(),
        BenchCommand.Create(),
        SimulateCommand.Create(),
        ExploreCommand.Create(),
        ShowCommand.Create(),
        ReplayTraceCommand.Create(),
    };

    internal static Task<int> Main(string[] arguments)
    {
        // Its clusters hold only test data. Their processes inherit the variable.
        if (LocalUserRule.Obstacle is not null)
        {
            Environment.SetEnvironmentVariable(LocalUserRule.EnvironmentVariable, LocalUserRule.Development);
        }

        return Program.RunAsync(Root, arguments);
    }

    /// <summary>Whether a command line needs this tool, and cannot run in <c>coreengine</c>.</summary>
    internal static bool IsNeededFor(string[] arguments) => arguments is ["run", ..]
        ? LabRunCommand.Options.Any(option => arguments.Contains(option.Name))
        : Root.Subcommands.Any(command => command.Name == arguments.FirstOrDefault());
}
