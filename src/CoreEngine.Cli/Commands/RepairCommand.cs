using System;
using System.CommandLine;
using System.IO;
using CoreEngine.IO.Ring;
using CoreEngine.Members.Standings;

namespace CoreEngine.Cli.Commands;

/// <summary><c>coreengine repair</c>: the remedies that change a stopped replica's files.</summary>
/// <remarks>Each holds the directory's lock, so it fails while the replica runs.</remarks>
internal static class RepairCommand
{
    private static ReadOnlySpan<byte> SqliteMagic => "SQLite format 3\0"u8;

    internal static Command Create()
    {
        var directory = new Argument<string>("DIR") { Description = "The data directory of a stopped replica." };
        var database = new Argument<string>("FILE") { Description = "The database of one of its groups." };
        var keep = new Command(
            "keep-cluster", "Lets a replica start that has led a second cluster. Stop the other cluster first.")
        {
            directory,
        };
        keep.SetAction(parsed => KeepCluster(parsed.GetRequiredValue(directory)));
        var discard = new Command("discard-database", "Deletes a SQLite database, which the next start rebuilds.")
        {
            directory, database,
        };
        discard.SetAction(
            parsed => DiscardDatabase(parsed.GetRequiredValue(directory), parsed.GetRequiredValue(database)));
        return new Command("repair", "Repairs a stopped replica, as its error message advises.") { keep, discard };
    }

    private static int KeepCluster(string directory)
    {
        using DirectoryLock held = Lock(directory);
        Console.WriteLine(ReplicaStanding.TryKeepCluster(directory)
            ? $"{directory} may start again. Empty the other cluster's directories before its replicas start"
            : $"{directory} has not led a second cluster, so nothing was changed");
        return ExitCode.Ok;
    }

    private static int DiscardDatabase(string directory, string database)
    {
        using DirectoryLock held = Lock(directory);
        Syntax.Check(!File.Exists(database) || IsDatabase(database), $"FILE: {database} is not a SQLite database");
        Syntax.Check(!IsInUse(database), $"FILE: a process has {database} open. Name the stopped replica's file");

        // The database goes first: SQLite ignores a log without one, but would use one that has lost its log.
        string[] files = Array.FindAll([database, $"{database}-wal", $"{database}-shm"], File.Exists);
        Array.ForEach(files, File.Delete);
        Console.WriteLine(files is []
            ? $"{database} does not exist, so nothing was changed"
            : $"deleted {string.Join(", ", files)}. The next start rebuilds the database");
        return ExitCode.Ok;
    }

    private static DirectoryLock Lock(string directory)
    {
        Syntax.Check(
            File.Exists(Path.Combine(directory, DirectoryLock.FileName)),
            $"DIR: no replica has used {directory}; name its data directory");
        return DirectoryLock.Acquire(directory);
    }

    /// <summary>Every connection to a database in WAL mode holds a shared lock on these bytes.</summary>
    private static bool IsInUse(string path)
    {
        if (!File.Exists(path) || OperatingSystem.IsMacOS())
        {
            return false;
        }

        using var file = new FileStream(path, FileMode.Open, FileAccess.ReadWrite, FileShare.ReadWrite);
        try
        {
            file.Lock(0x4000_0000, 512);
            return false;
        }
        catch (IOException)
        {
            return true;
        }
    }

    /// <summary>A corrupt database may have lost its header, so its name counts too.</summary>
    private static bool IsDatabase(string path)
    {
        if (Path.GetExtension(path) is ".db" or ".sqlite" or ".sqlite3" || File.Exists($"{path}-wal"))
        {
            return true;
        }

        using FileStream file = File.OpenRead(path);
        Span<byte> start = stackalloc byte[16];
        _ = file.ReadAtLeast(start, start.Length, throwOnEndOfStream: false);
        return start.SequenceEqual(SqliteMagic);
    }
}
