using System.Collections.Generic;
using System.Globalization;
using System.IO;
using System.Linq;

namespace CoreEngine.Members.Records;

/// <summary>Reads the files in which releases up to 0.6.0 kept what is now the <see cref="ReplicaRecord"/>.</summary>
internal static class MarkerFiles
{
    /// <summary>A later one overrides an earlier one.</summary>
    private static readonly string[] Names =
        ["joins.txt", "incomplete.txt", "outside.txt", "second-cluster.txt", "retired.txt", "retiring.txt"];

    internal static IEnumerable<string> In(string directory) =>
        Names.Where(name => File.Exists(Path.Combine(directory, name)));

    internal static ReplicaRecord Import(string directory, ReplicaRecord record) =>
        In(directory).Aggregate(record, (before, name) => Import(before, Path.Combine(directory, name)));

    private static ReplicaRecord Import(ReplicaRecord record, string path)
    {
        // A full disk had no block for the explanation.
        string? text = File.ReadAllText(path) is { Length: > 0 } written ? written : null;
        return Path.GetFileNameWithoutExtension(path) switch
        {
            "joins" => record with { Entry = EntryPhase.Waiting, WasWhole = false },
            "incomplete" => record with { Entry = EntryPhase.Joining, WasWhole = false },
            "outside" => record.Next(new RecordEvent.Excluded(text)),
            "second-cluster" => record.Next(new RecordEvent.LedSecondCluster(text)),
            "retiring" => record.Next(new RecordEvent.Handover(IsRunning: true)),
            _ => ulong.TryParse(text, CultureInfo.InvariantCulture, out ulong epoch)
                ? record.Next(new RecordEvent.Retired(epoch))
                : throw new EngineOpenException(
                    $"{path} is corrupt. This replica was retired; empty its data directory"),
        };
    }
}
