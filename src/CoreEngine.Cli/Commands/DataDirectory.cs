using System;
using System.Collections.Generic;
using System.IO;
using CoreEngine.IO.Snapshots;

namespace CoreEngine.Cli.Commands;

/// <summary>The argument of the commands that look at a data directory.</summary>
internal static class DataDirectory
{
    /// <summary>Runs an action on each shard's log: the directory itself, then its subdirectories.</summary>
    /// <returns>The worst of the results.</returns>
    internal static int ForEachShard(string directory, Func<string, int> look)
    {
        Require(directory);
        int worst = look(directory);
        for (int shard = 1; Directory.Exists(HomeOf(directory, shard)); shard++)
        {
            Console.WriteLine();
            worst = int.Max(worst, look(HomeOf(directory, shard)));
        }

        return worst;
    }

    /// <exception cref="BadInputException">There is no such directory.</exception>
    internal static void Require(string directory)
    {
        if (!Directory.Exists(directory))
        {
            throw new BadInputException(
                $"{directory} does not exist; name a replica's data directory (\"directory\" in its configuration)");
        }
    }

    /// <summary>Prints a line for each snapshot, and returns whether all are intact.</summary>
    internal static bool ReportSnapshots(string directory)
    {
        List<SnapshotVerdict> verdicts = [.. SnapshotInspector.Verify(directory)];
        verdicts.ForEach(static verdict => Console.WriteLine(SnapshotInspector.Describe(verdict)));
        return verdicts.TrueForAll(static verdict => verdict.IsIntact);
    }

    private static string HomeOf(string directory, int shard) =>
        Path.Combine(directory, $"shard-{shard}");
}
