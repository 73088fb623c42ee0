using System;
using System.Collections.Generic;
using System.CommandLine;
using System.IO;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Backup;
using CoreEngine.Cli.Admin;
using CoreEngine.Cli.Config;
using CoreEngine.Cli.Workload;
using CoreEngine.Context;
using CoreEngine.IO.Ring;
using CoreEngine.Model;

namespace CoreEngine.Cli.Commands;

/// <summary><c>coreengine backup</c>, <c>restore</c>, and <c>verify</c> for a backup file.</summary>
internal static class BackupCommands
{
    internal static Command CreateBackup()
    {
        var file = new Argument<string>("FILE") { Description = "The file to create." };
        var stale = new Option<bool>("--allow-stale")
        {
            Description = "Saves what the replica has applied, without a quorum. Recent writes may be missing.",
        };
        var command = new Command("backup", "Downloads and verifies a backup of a running replica.") { file, stale };
        command.SetAction((parsed, _) => BackUpAsync(parsed, parsed.GetRequiredValue(file), parsed.GetValue(stale)));
        return AdminConnection.AddOptions(command);
    }

    internal static Command CreateRestore()
    {
        var file = new Argument<string>("FILE") { Description = "The backup, or - for standard input." };
        var config = new Option<string>("--config") { Description = "The replica's configuration.", Required = true };
        var from = new Option<string?>("--from-cluster")
        {
            Description = "The backup's cluster ID, if the configuration has a new one.",
        };
        var command = new Command(
            "restore", "Creates a data directory from a backup. Run it for every initial member, instead of 'format'.")
        {
            file, config, from,
        };
        command.SetAction((parsed, _) =>
            RestoreAsync(parsed.GetRequiredValue(file), parsed.GetRequiredValue(config), parsed.GetValue(from)));
        return command;
    }

    internal static async Task<int> VerifyAsync(string path)
    {
        await using FileStream file = File.OpenRead(path);
        return Print($"{path} is intact", await Engine.VerifyBackupAsync(file));
    }

    private static async Task<int> BackUpAsync(ParseResult parsed, string path, bool allowStale)
    {
        path = Path.GetFullPath(path);
        string folder = Path.GetDirectoryName(path) ?? path;
        if (Path.Exists(path) || !Directory.Exists(folder))
        {
            throw new BadInputException($"cannot create {path}: name a new file in an existing directory");
        }

        using RespConnection connection = await AdminConnection.OpenAsync(parsed, CancellationToken.None);
        using var stop = new StopSignal();
        string temporary = $"{path}.{Guid.NewGuid():N}.tmp";
        try
        {
            BackupSummary info = await DownloadAsync(connection, temporary, allowStale, stop.Token);
            DurableFile.Publish(folder, Path.GetFileName(temporary), Path.GetFileName(path));
            return Print($"saved {path}", info);
        }
        catch (OperationCanceledException error)
        {
            throw new BackupException("interrupted: no backup was saved", error);
        }
        finally
        {
            File.Delete(temporary);
        }
    }

    private static async Task<BackupSummary> DownloadAsync(
        RespConnection connection, string path, bool allowStale, CancellationToken stop)
    {
        var options = new FileStreamOptions { Mode = FileMode.CreateNew, Access = FileAccess.ReadWrite };
        if (!OperatingSystem.IsWindows())
        {
            options.UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite;
        }

        await using var file = new FileStream(path, options);
        await CallAsync(connection, allowStale ? ["STALE"] : []);
        while (await CallAsync(connection, "NEXT") is { Type: RespReplyType.Bulk } chunk)
        {
            await file.WriteAsync(chunk.Text, stop);
        }

        file.Position = 0;
        return await Engine.VerifyBackupAsync(file, stop);
    }

    private static async ValueTask<RespReply> CallAsync(RespConnection connection, params string[] words)
    {
        RespReply reply = await connection.CallAsync(["CE.ADMIN", "BACKUP", .. words]);
        return reply.Type != RespReplyType.Error ? reply
            : reply.IsError("REFUSED"u8) ? throw new BackupException(reply.String!)
            : throw new BadInputException(reply.IsError("ERR unknown"u8)
                ? "this replica's version has no online backup; stop it and copy its data directory"
                : reply.String!);
    }

    private static async Task<int> RestoreAsync(string path, string configPath, string? from)
    {
        ReplicaConfig config = ReplicaConfigReader.Load(configPath, needsDirectory: false);
        ClusterId? source = from is null ? null
            : ClusterId.TryParse(from, out ClusterId cluster) ? cluster
            : throw new BadInputException("--from-cluster: must be 32 hexadecimal digits; see 'coreengine verify'");
        await using Stream backup = path == "-" ? Console.OpenStandardInput()
            : File.Exists(path) ? File.OpenRead(path)
            : throw new BadInputException($"{path} is not a file; 'coreengine backup' creates one");
        using var stop = new StopSignal();
        var restore = new DirectoryRestore(config.ToEngineOptions(Console.Error.WriteLine), source, stop.Token)
        {
            Validate = items => RequireStore(items, config),
        };
        try
        {
            return Print($"restored replica {config.Replica} in {config.Directory}", await restore.RunAsync(backup));
        }
        catch (BackupException error)
        {
            throw new BadInputException(error.Message, error);
        }
        catch (OperationCanceledException error)
        {
            throw new BackupException("interrupted: nothing was restored", error);
        }
    }

    private static void RequireStore(IReadOnlyList<ItemHeader> items, ReplicaConfig config)
    {
        ItemHeader store = items.FirstOrDefault(static item => item is { Id: 1, Name: RunCommand.GroupName })
            ?? throw new BackupException(
                "The backup is not from the key-value server. Restore it with Engine.RestoreAsync.");
        if (store.Kind == ItemKind.HotStuff != config.IsHotStuff)
        {
            throw new BackupException("The backup is from a cluster with the other protocol. Correct \"protocol\".");
        }
    }

    private static int Print(string outcome, BackupSummary info)
    {
        Console.WriteLine(outcome);
        Console.WriteLine($"backup {info.Id}, {info.Bytes} bytes");
        Console.WriteLine($"taken {info.CreatedAt:u} by replica {info.Replica} of cluster {info.Cluster}");
        foreach (BackupItem item in info.Items)
        {
            string position = item.IsDocument ? string.Empty : $", up to index {item.Index}";
            Console.WriteLine(item.OwnedGroups > 0
                ? $"store '{item.Name}', ID {item.Id}, {item.OwnedGroups - 1} range(s) at one timestamp"
                : $"{new GroupIdentity(item.Name, 0, item.IsDocument)}, ID {item.Id}{position}");
        }

        foreach (string warning in info.Warnings)
        {
            Console.WriteLine($"warning: {warning}");
        }

        return ExitCode.Ok;
    }
}
