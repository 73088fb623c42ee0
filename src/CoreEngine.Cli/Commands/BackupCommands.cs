using System;
using System.Collections.Generic;
using System.CommandLine;
using System.IO;
using System.Linq;
using System.Net;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Backup;
using CoreEngine.Cli.Admin;
using CoreEngine.Cli.Config;
using CoreEngine.Cli.Resp;
using CoreEngine.Context;
using CoreEngine.Model;

namespace CoreEngine.Cli.Commands;

/// <summary><c>coreengine backup</c>, <c>restore</c>, and <c>verify</c> for a backup file.</summary>
internal static class BackupCommands
{
    internal static Command CreateBackup()
    {
        var file = new Argument<string>("FILE") { Description = "The file to create." };
        var stale = Syntax.Option<bool>(
            "--allow-stale", "Saves what the replica has applied, without a quorum. Recent writes may be missing.");
        var command = new Command("backup", "Downloads and verifies a backup of a running replica.") { file, stale };
        command.SetAction((parsed, _) => BackUpAsync(parsed, parsed.GetRequiredValue(file), parsed.GetValue(stale)));
        return AdminConnection.AddUrlOptions(command);
    }

    internal static Command CreateRestore()
    {
        var file = new Argument<string>("FILE") { Description = "The backup, or - for standard input." };
        var config = Syntax.Option<string?>("--config", "The key-value server's configuration.");
        var from = Syntax.Option<string?>(
            "--from-cluster", "The backup's cluster name or ID, if the restored cluster has a new one.");
        var command = new Command(
            "restore", "Creates a data directory from a backup. Run it for every initial member, instead of 'format'.")
        {
            file, config, from,
            Syntax.Option<string?>("--directory", "For a hosted service: the data directory to create.").AsPath(),
            Syntax.Option<uint?>("--replica", "The replica ID, unless --config or the host name gives it."),
            Syntax.Option<string?>("--cluster", "With --directory: the cluster. Default: the backup's."),
            Syntax.Option<int?>("--shards", "With --directory: its Shards, at least the backup's. Default: 1."),
            Syntax.Option<long?>("--segment-bytes", "With --directory: its SegmentBytes, if it sets it."),
        };
        command.SetAction((parsed, _) => RestoreAsync(
            parsed,
            parsed.GetRequiredValue(file),
            parsed.GetValue(config) is { } path
                ? ReplicaConfigReader.Load(path, needsDirectory: false, parsed.GetValue<uint?>("--replica"))
                : null,
            FormatCommand.ReadCluster(from.Name, parsed.GetValue(from))));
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

        using var stop = new StopSignal();
        CancellationToken token = stop.Token;
        string temporary = $"{path}.{Guid.NewGuid():N}.tmp";
        try
        {
            return Print($"saved {path}", await BackupFile.WriteAsync(
                path, temporary, file => DownloadAsync(parsed, file, allowStale, token).WaitAsync(token), token));
        }
        catch (OperationCanceledException error)
        {
            throw new BackupException("interrupted: no backup was saved", error);
        }
    }

    private static async Task DownloadAsync(ParseResult parsed, Stream file, bool allowStale, CancellationToken stop)
    {
        if (AdminConnection.IsUrl(parsed))
        {
            using var service = new HostedService(parsed);
            await service.DownloadAsync(file, allowStale, stop);
            return;
        }

        using RespConnection connection = await AdminConnection.OpenAsync(parsed, stop);
        await CallAsync(connection, allowStale ? ["STALE"] : []);
        while (await CallAsync(connection, "NEXT") is { Type: RespReplyType.Bulk } chunk)
        {
            await file.WriteAsync(chunk.Text, stop);
        }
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

    private static async Task<int> RestoreAsync(
        ParseResult parsed, string path, ReplicaConfig? config, ClusterId? source)
    {
        AdminConnection.Refuse(
            parsed,
            "--config, which has this setting",
            config is null ? [] : ["--directory", "--cluster", "--shards", "--segment-bytes"]);
        Syntax.Check(
            config?.Layout is not { } layout || config.Replica <= layout.Replicas,
            $"replica {config?.Replica} would not be a member; raise replicas, or restore only the lower IDs");
        EngineOptions options = config?.ToEngineOptions(Console.Error.WriteLine) ?? OptionsOf(parsed);
        await using Stream backup = path == "-" ? Console.OpenStandardInput()
            : File.Exists(path) ? File.OpenRead(path)
            : throw new BadInputException($"{path} is not a file; 'coreengine backup' creates one");
        using var stop = new StopSignal { HasDeadline = path == "-" };
        var restore = new DirectoryRestore(options, source, stop.Token)
        {
            Validate = config is null ? null : items => RequireStore(items, config),
        };
        try
        {
            return Print($"restored replica {options.Replica} in {options.Directory}", await restore.RunAsync(backup));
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

    private static EngineOptions OptionsOf(ParseResult parsed) => new()
    {
        Directory = parsed.GetValue<string?>("--directory")
            ?? throw new BadInputException("pass --config for the key-value server, or --directory and --replica"),
        Replica = parsed.GetValue<uint?>("--replica") is > 0 and uint replica ? replica
            : throw new BadInputException("--replica: is required with --directory; replica IDs start at 1"),
        Cluster = FormatCommand.ReadCluster("--cluster", parsed.GetValue<string?>("--cluster")),
        Shards = parsed.GetValue<int?>("--shards") ?? 1,
        SegmentBytes = parsed.GetValue<long?>("--segment-bytes") ?? FormatCommand.SegmentBytesDefault,
        Listen = new(IPAddress.Loopback, 0),
    };

    private static void RequireStore(IReadOnlyList<ItemHeader> items, ReplicaConfig config)
    {
        ItemHeader store = items.FirstOrDefault(static item => item is { Id: 1, Name: RunCommand.GroupName })
            ?? throw new BackupException(
                "The backup is not from the key-value server. Restore it with --directory and --replica.");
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
