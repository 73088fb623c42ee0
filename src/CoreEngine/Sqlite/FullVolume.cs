using System;
using System.IO;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;

namespace CoreEngine.Sqlite;

/// <summary>Lets an open, a batch, a migration or a restore wait until the database's volume has space, so that
/// enlarging it needs no restart.</summary>
internal sealed class FullVolume(Action<string> warn)
{
    private const int IoError = 10;
    private const int Full = 13;
    private const int CannotOpen = 14;
    private const long AmpleBytes = 16 << 20;

    private static readonly TimeSpan Pause = TimeSpan.FromSeconds(1);

    private volatile string? _wait;
    private bool _wasAmple;

    /// <summary>The free bytes of the volume that holds a file.</summary>
    internal Func<string, long> Measure { get; set; } = static file =>
        new DriveInfo(Path.GetDirectoryName(Path.GetFullPath(file))!).AvailableFreeSpace;

    /// <summary>The database's path. Until the application has made a connection, the likeliest directory.</summary>
    internal string File { get; set; } = "";

    /// <summary>Why the current operation waits, or null. Any thread may read it.</summary>
    internal string? Wait => _wait;

    /// <summary>The operation has succeeded.</summary>
    internal void Reset() => (_wait, _wasAmple) = (null, false);

    /// <summary>SQLite has the same error for <c>max_page_count</c>, exhausted row IDs and a full temporary directory.
    /// Waiting does not cure those. One attempt with ample space may still have come just before the space.</summary>
    /// <remarks>If the shared-memory file cannot grow or a journal cannot be created, SQLite reports the errors of a
    /// broken disk or a wrong path. Those begin a wait only if the volume is full.</remarks>
    /// <param name="isBulk">The failure may have freed temporary files as large as the database.</param>
    internal bool MayCure(Exception error, bool isBulk = false)
    {
        int code = SqlErrors.CodeOf(error is InvalidOperationException { InnerException: { } cause } ? cause : error);
        if (code is not (Full or IoError or CannotOpen) || IsAmple(isBulk && code == Full) is not { } isAmple)
        {
            return false;
        }

        (bool wasAmple, _wasAmple) = (_wasAmple, isAmple);
        return !isAmple || (!wasAmple && (code == Full || _wait is not null));
    }

    internal Task WaitAsync(CancellationToken cancellationToken)
    {
        if (!_wasAmple && _wait is null)
        {
            _wait = $"the database waits because the volume of {File} is full. Free space on it or enlarge it";
            warn(_wait);
        }

        return Ambient.Delay(Pause, cancellationToken);
    }

    private static long SizeOf(string path) => new FileInfo(path) is { Exists: true } file ? file.Length : 0;

    /// <returns>Null if the path names no volume, so that SQLite's error is the one to report.</returns>
    private bool? IsAmple(bool isBulk)
    {
        try
        {
            return Measure(File) >= AmpleBytes + (isBulk ? SizeOf(File) + SizeOf($"{File}-wal") : 0);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException or ArgumentException)
        {
            return null;
        }
    }
}
