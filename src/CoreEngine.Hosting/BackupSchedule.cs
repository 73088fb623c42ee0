using System;
using System.IO;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Settings;

namespace CoreEngine.Hosting;

/// <summary>This replica's periodic backups, read from <c>CoreEngine:Backups</c>. Set one of <see cref="Directory"/>,
/// <see cref="UploadAs"/> and <see cref="Upload"/>.</summary>
public sealed record BackupSchedule : IConfigurable
{
    /// <summary>Where the files go. Replicas may share it: each counts and deletes only its own files.</summary>
    public string? Directory { get; init; }

    /// <summary>Stores one backup elsewhere. It opens a stream, awaits its first argument with it, and commits the
    /// stream only if that did not throw. The backup counts as good once this function has returned.</summary>
    public Func<Func<Stream, Task<BackupSummary>>, CancellationToken, Task>? Upload { get; init; }

    /// <summary>Like <see cref="Upload"/>, and is first given a file name to store the backup under. The name has the
    /// time and the data directory's incarnation, so a replica that lost its disk overwrites no backup.</summary>
    public Func<string, Func<Stream, Task<BackupSummary>>, CancellationToken, Task>? UploadAs { get; init; }

    /// <summary>The time from the start of one backup to the next, from one second to 30 days. The default is one
    /// hour. Health is Degraded while the last good backup is older than two intervals.</summary>
    public TimeSpan Interval { get; init; } = TimeSpan.FromHours(1);

    /// <summary>How many files stay in <see cref="Directory"/>, at least 1. The default is 24.</summary>
    public int Keep { get; init; } = 24;

    bool IConfigurable.IsFromHost { get; set; }
}
