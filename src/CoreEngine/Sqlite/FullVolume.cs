using System;
using System.Data.Common;
using System.IO;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;

namespace CoreEngine.Sqlite;

/// <summary>Lets a batch wait until the database's volume has space, so that enlarging it needs no restart.</summary>
internal sealed class FullVolume(Action<string> warn)
{
    private const int Full = 13;
    private const long AmpleBytes = 16 << 20;

    private static readonly TimeSpan Pause = TimeSpan.FromSeconds(1);

    private volatile string? _wait;
    private bool _wasAmple;

    /// <summary>The free bytes of the volume that holds a file.</summary>
    internal Func<string, long> Measure { get; set; } = static file =>
        new DriveInfo(Path.GetDirectoryName(Path.GetFullPath(file))!).AvailableFreeSpace;

    /// <summary>Why the current batch waits, or null. Any thread may read it.</summary>
    internal string? Wait => _wait;

    /// <summary>The batch has been committed.</summary>
    internal void Reset() => (_wait, _wasAmple) = (null, false);

    /// <summary>SQLite has the same error for <c>max_page_count</c>, exhausted row IDs and a full temporary directory.
    /// Waiting does not cure those. One attempt with ample space may still have come just before the space.</summary>
    internal bool MayCure(DbException error, string file)
    {
        if (SqlErrors.CodeOf(error) != Full)
        {
            return false;
        }

        bool wasAmple = _wasAmple;
        _wasAmple = Measure(file) >= AmpleBytes;
        return !(wasAmple && _wasAmple);
    }

    internal Task WaitAsync(string file, CancellationToken cancellationToken)
    {
        if (!_wasAmple && _wait is null)
        {
            _wait = $"the database waits because the volume of {file} is full. Free space on it or enlarge it";
            warn(_wait);
        }

        return Ambient.Delay(Pause, cancellationToken);
    }
}
