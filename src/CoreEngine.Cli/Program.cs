using System;
using System.CommandLine;
using System.CommandLine.Help;
using System.Globalization;
using System.IO;
using System.Threading.Tasks;
using CoreEngine.Cli.Admin;
using CoreEngine.Cli.Commands;
using CoreEngine.Cli.Inspection;
using CoreEngine.Cli.Keys;
using CoreEngine.Cli.Locking;

namespace CoreEngine.Cli;

/// <summary>The command-line tool: each command is in its own file.</summary>
internal static class Program
{
    internal static async Task<int> Main(string[] arguments)
    {
        if (arguments is ["demo" or "client" or "check" or "bench" or "simulate" or "explore" or "replay-trace"
            or "show", ..] || (arguments is ["run", ..] && arguments.Contains("--protocol-trace")))
        {
            await Console.Error.WriteLineAsync(
                $"this is in the tool for demos and tests: use 'coreengine-lab {arguments[0]}', from the package "
                + "CoreEngine.Lab");
            return ExitCode.BadInput;
        }

        // A RootCommand would take its name from the assembly.
        var root = new Command("coreengine", "Runs and administers CoreEngine clusters, and its key-value server.")
        {
            new HelpOption(),
            new VersionOption(),
            FormatCommand.Create(),
            CertificatesCommand.Create(),
            KeysCommand.Create(),
            RunCommand.Create(),
            AdminTool.Create(),
            LockTool.Create(),
            BackupCommands.CreateBackup(),
            BackupCommands.CreateRestore(),
            FeedCommand.Create(),
            RowsCommand.Create(),
            InspectCommand.Create(),
            VerifyCommand.Create(),
            RepairCommand.Create(),
            VerifyCertificateCommand.Create(),
        };
        return await RunAsync(root, arguments);
    }

    /// <summary>Runs one of a tool's commands, and turns expected failures into a message and an exit code.</summary>
    internal static async Task<int> RunAsync(Command root, string[] arguments)
    {
        // The tool's output is the same in every locale, also if the environment turns InvariantGlobalization off.
        CultureInfo.DefaultThreadCurrentCulture = CultureInfo.InvariantCulture;
        ParseResult parsed = root.Parse(arguments);
        if (parsed.Errors.Count > 0)
        {
            foreach (System.CommandLine.Parsing.ParseError error in parsed.Errors)
            {
                await Console.Error.WriteLineAsync(error.Message);
            }

            await Console.Error.WriteLineAsync(
                $"see '{root.Name} --help' or '{root.Name} COMMAND --help' for usage");
            return ExitCode.BadInput;
        }

        try
        {
            // Commands handle signals and shut down by themselves, so disable the default handler that would kill them
            // after a timeout.
            var invocation =
                new InvocationConfiguration { EnableDefaultExceptionHandler = false, ProcessTerminationTimeout = null };
            return await parsed.InvokeAsync(invocation);
        }
        catch (BadInputException error)
        {
            await Console.Error.WriteLineAsync(error.Message);
            return ExitCode.BadInput;
        }
        catch (Exception error) when (error is EngineOpenException or ArgumentException)
        {
            await Console.Error.WriteLineAsync(error.Message);
            return ExitCode.BadInput;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException or BackupException)
        {
            await Console.Error.WriteLineAsync(error.Message);
            return ExitCode.Fault;
        }
    }
}
