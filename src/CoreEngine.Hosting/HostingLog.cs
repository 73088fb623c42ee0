using System;
using CoreEngine.Model;
using Microsoft.Extensions.Logging;

namespace CoreEngine.Hosting;

/// <summary>The log events of the hosting layer.</summary>
internal static partial class HostingLog
{
    internal const string Category = "CoreEngine.Hosting";

    [LoggerMessage(5000, LogLevel.Information, "Formatted {Directory} for replica {Replica} of cluster {Cluster}. If "
        + "the cluster has run before, this replica cannot vote until it is added as a new member.")]
    internal static partial void Formatted(this ILogger logger, string directory, uint replica, ClusterId cluster);

    [LoggerMessage(5001, LogLevel.Warning, "Restored {Directory} from the backup {Backup}.")]
    internal static partial void Restored(this ILogger logger, string directory, string backup);

    [LoggerMessage(EventId = 5002, Message = "Still opening document '{Document}'. {Reason}")]
    internal static partial void DocumentWaits(this ILogger logger, LogLevel level, string document, string reason);

    [LoggerMessage(5003, LogLevel.Critical, "Cannot open document '{Document}'.")]
    internal static partial void DocumentFailed(this ILogger logger, Exception error, string document);

    [LoggerMessage(5004, LogLevel.Warning, "Did not restore {Backup}, because {Directory} is already formatted. To "
        + "restore it, stop every replica and move its directory away. Otherwise remove RestoreFrom.")]
    internal static partial void RestoreSkipped(this ILogger logger, string backup, string directory);

    [LoggerMessage(5005, LogLevel.Warning, "Replica {Replica} starts no new cluster, because a running one has it as a "
        + "member with an earlier data directory. Add the members to Peers, and run 'coreengine admin replace'.")]
    internal static partial void JoinsInstead(this ILogger logger, uint replica);

    [LoggerMessage(5006, LogLevel.Error, "{Service} failed. It runs again in {Seconds} s if this replica still leads.")]
    internal static partial void LeaderServiceFailed(
        this ILogger logger, Exception error, string service, double seconds);

    [LoggerMessage(5007, LogLevel.Information, "The tool {Tool} has loaded this application, so no replica starts. The "
        + "engine is in memory with temporary files in {Directory}, and runs no leader service, outbox or backup.")]
    internal static partial void LoadedByTool(this ILogger logger, string tool, string directory);

    [LoggerMessage(5008, LogLevel.Error, "{Service} has not ended {Seconds} s after its cancellation. This replica "
        + "hands the leadership over until it has.")]
    internal static partial void LeaderServiceHangs(this ILogger logger, string service, double seconds);

    [LoggerMessage(5009, LogLevel.Warning, "{Service} cannot run here, so replica {Next} was asked to lead: {Result}")]
    internal static partial void LeaderServiceMoves(
        this ILogger logger, string service, uint next, TransferResult result);

    [LoggerMessage(5020, LogLevel.Information, "Running the admin command {Command} for {Caller}.")]
    internal static partial void AdminCommand(this ILogger logger, string command, string caller);

    [LoggerMessage(5021, LogLevel.Error, "Refused an admin request, because AdminTokenFile cannot be used.")]
    internal static partial void AdminTokensUnusable(this ILogger logger, Exception error);

    [LoggerMessage(EventId = 5022, Message = "A backup failed: {Reason}")]
    internal static partial void BackupFailed(this ILogger logger, LogLevel level, string reason);

    [LoggerMessage(5023, LogLevel.Information, "Saved the scheduled backup {Backup} of {Bytes} bytes.")]
    internal static partial void BackedUp(this ILogger logger, string backup, long bytes);

    [LoggerMessage(5025, LogLevel.Warning, "A backup has waited {Seconds} seconds for its destination. Check the "
        + "directory or the service that takes the backups.")]
    internal static partial void BackupHangs(this ILogger logger, long seconds);

    [LoggerMessage(5026, LogLevel.Warning, "The scheduled backup {Backup} has warnings: {Warnings}")]
    internal static partial void BackupHasWarnings(this ILogger logger, string backup, string warnings);

    [LoggerMessage(EventId = 5030, Message = "'{Name}' is stored on this replica, but this release does not add it. "
        + "Its data is kept, and stays in backups. To bring it back, add it again. To delete it for good, list its "
        + "name in {Section}:Delete on every replica.")]
    internal static partial void StoredButNotAdded(this ILogger logger, LogLevel level, string name, string section);

    [LoggerMessage(5040, LogLevel.Warning, "'{Service}' {Problem}")]
    internal static partial void ServiceDegraded(this ILogger logger, Exception? error, string service, string problem);
}
