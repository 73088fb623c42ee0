using System;
using System.CommandLine;
using System.IO;
using CoreEngine.IO.Log;

namespace CoreEngine.Cli.Commands;

/// <summary><c>coreengine verify DIR</c>: verifies every checksum. Read-only.</summary>
internal static class VerifyCommand
{
    internal static Command Create()
    {
        var directory =
            new Argument<string>("DIR") { Description = "The data directory of a stopped replica, or a backup file." };
        var command =
            new Command("verify", "Verifies a backup, or a data directory's checksums and block certificates.")
        {
            directory,
        };
        command.SetAction(async (parsed, _) => parsed.GetRequiredValue(directory) is var path && File.Exists(path)
            ? await BackupCommands.VerifyAsync(path)
            : DataDirectory.ForEachShard(path, Run));
        return command;
    }

    private static int Run(string directory)
    {
        var audit = new LogAudit();
        LogVerdict verdict = audit.Scan(directory);
        Console.WriteLine($"{directory}: {verdict.Report}");
        foreach (string note in verdict.Report.Notes)
        {
            Console.WriteLine($"note: {note}");
        }

        Console.WriteLine(
            $"intact: {verdict.Report.Batches} batches, {verdict.Report.Records} records; "
            + $"torn: {verdict.Torn}; corrupt: {verdict.Corruptions.Count}");
        foreach (LogCorruption damage in verdict.Corruptions)
        {
            Console.WriteLine($"corrupt: {damage}");
        }

        bool isCertified = audit.Report(Console.Out);
        Console.WriteLine(isCertified ? verdict.Message : "The log does not match its signatures.");
        bool areSnapshotsIntact = DataDirectory.ReportSnapshots(directory);
        return verdict.IsIntact && isCertified && areSnapshotsIntact ? ExitCode.Ok : ExitCode.Fault;
    }
}
