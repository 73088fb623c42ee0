using System;
using System.Collections.Generic;
using System.Linq;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp.Syntax;

namespace CoreEngine.Tidy;

/// <summary>
/// The engine measures by one clock, which counts suspended time and which nobody sets: leases,
/// ages and timeouts by any other would be wrong after a night, or after an operator's correction.
/// </summary>
internal static class ClockRules
{
    private static readonly string[] OtherClocks =
    [
        "DateTime", "DateTimeOffset", "UtcNow", "Stopwatch", "TickCount", "TickCount64", "GetTimestamp", "TimeProvider",
        "PeriodicTimer",
    ];

    /// <summary>Where the wall clock is wanted: hybrid timestamps begin with it, lags are shown against it, and alarms
    /// are due by it.</summary>
    private static readonly string[] WallPlaces =
    [
        "src/CoreEngine/Shards/EngineShard.cs", "src/CoreEngine/Diagnostics/EngineMeter.cs",
        "src/CoreEngine/CommandContext.cs", "src/CoreEngine/Telemetry/SamplePublisher.cs",
        "src/CoreEngine/BackupSummary.cs", "src/CoreEngine/Backup/BackupReader.cs",
        "src/CoreEngine/Backup/EngineBackup.cs", "src/CoreEngine/FeedItem.cs",
        "src/CoreEngine/Generated/Alarm.cs", "src/CoreEngine/Generated/AlarmAttempts.cs",
        "src/CoreEngine/Generated/RowAlarm.cs", "src/CoreEngine/Administration/KeyText.cs",
        "src/CoreEngine/Generated/ReplicatedModel.Alarms.cs", "src/CoreEngine/Typed/Rows/RowKeys.cs",
    ];

    /// <summary>Where a test's time of day reaches transactions and alarms.</summary>
    private static readonly string[] TestTimePlaces =
        ["src/CoreEngine/InMemoryClock.cs", "src/CoreEngine/EngineOptions.cs", "src/CoreEngine/Generated/Alarm.cs"];

    /// <summary>No file of the engine itself names another clock.</summary>
    internal static IEnumerable<Finding> OneClock(SourceFile file)
    {
        if (!file.Path.StartsWith("src/CoreEngine/", StringComparison.Ordinal))
        {
            yield break;
        }

        IEnumerable<IdentifierNameSyntax> names = file.Syntax.DescendantNodes().OfType<IdentifierNameSyntax>();
        foreach (IdentifierNameSyntax name in names.Where(name => IsOther(name.Identifier.Text, file.Path)))
        {
            yield return new Finding(
                "one-clock",
                file.Path,
                SourceFile.MemberAround(name),
                SourceFile.LineOf(name),
                $"{name.Identifier.Text} is another clock than MonotonicClock, which leases and ages are measured by");
        }
    }

    private static bool IsOther(string name, string path) =>
        OtherClocks.Contains(name)
        && !(name is "DateTime" or "DateTimeOffset" or "UtcNow" && WallPlaces.Contains(path))
        && !(name is "DateTimeOffset" or "TimeProvider" && TestTimePlaces.Contains(path));
}
