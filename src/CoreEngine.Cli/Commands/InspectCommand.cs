using System;
using System.CommandLine;
using CoreEngine.IO.Log;

namespace CoreEngine.Cli.Commands;

/// <summary><c>coreengine inspect DIR</c>: prints the contents of a data directory. Read-only.</summary>
internal static class InspectCommand
{
    internal static Command Create()
    {
        var directory =
            new Argument<string>("DIR") { Description = "The data directory of a replica; it may be in use." };
        var command = new Command(
            "inspect", "Prints superblock, segments, batches, records and snapshots of a data directory.")
        {
            directory,
        };
        command.SetAction(parsed => DataDirectory.ForEachShard(parsed.GetRequiredValue(directory), Run));
        return command;
    }

    private static int Run(string directory)
    {
        bool isSound = LogInspector.Dump(directory, Console.Out).IsIntact;
        var audit = new LogAudit();
        _ = audit.Scan(directory);
        isSound &= audit.Report(Console.Out);
        isSound &= DataDirectory.ReportSnapshots(directory);
        return isSound ? ExitCode.Ok : ExitCode.Fault;
    }
}
