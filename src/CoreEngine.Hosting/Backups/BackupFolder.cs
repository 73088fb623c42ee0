using System;
using System.Collections.Generic;
using System.Globalization;
using System.IO;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Backup;

namespace CoreEngine.Hosting.Backups;

/// <summary>The backups that one data directory has written into a folder.</summary>
/// <remarks>The names include the incarnation, so a replica that was wiped cannot rotate out the backups of the data
/// that it lost.</remarks>
internal sealed class BackupFolder(Engine engine, string path)
{
    private const string TimeFormat = "yyyyMMdd'T'HHmmss'Z'";

    private readonly string _suffix = SuffixOf(engine);
    private readonly HashSet<string> _damaged = [];

    internal static string NameOf(Engine engine, DateTimeOffset time) =>
        time.ToString(TimeFormat, CultureInfo.InvariantCulture) + SuffixOf(engine);

    /// <summary>The time of the newest intact backup. A file from the future says nothing about the present.</summary>
    internal async Task<DateTimeOffset?> FindGoodAsync(DateTimeOffset now, Action<string> warn, CancellationToken stop)
    {
        foreach ((string file, DateTimeOffset time) in (Directory.Exists(path) ? Find(_suffix) : [])
            .Where(file => file.Time <= now).OrderByDescending(static file => file.Time))
        {
            try
            {
                using FileStream stream = File.OpenRead(file);
                _ = await Engine.VerifyBackupAsync(stream, stop).ConfigureAwait(false);
                return time;
            }
            catch (BackupException error)
            {
                _ = _damaged.Add(file);
                warn($"{file} cannot be restored. {error.Message}");
            }
        }

        return null;
    }

    internal Task<BackupSummary> WriteAsync(DateTimeOffset now, Func<Stream, Task> write, CancellationToken stop)
    {
        _ = Directory.CreateDirectory(path);
        Delete(Find($"{_suffix}.tmp"));
        string file = PathOf(now);
        return BackupFile.WriteAsync(file, $"{file}.tmp", write, stop);
    }

    /// <summary>Keeps the backup that was just written, even if the clock has been set back. Files from the
    /// future and damaged ones go first.</summary>
    internal void Prune(DateTimeOffset written, int keep) => Delete(Find(_suffix)
        .Where(file => file.Path != PathOf(written))
        .OrderByDescending(file => (!_damaged.Contains(file.Path), file.Time <= written, file.Time)).Skip(keep - 1));

    private static void Delete(IEnumerable<(string Path, DateTimeOffset)> files) =>
        files.ToList().ForEach(static file => File.Delete(file.Path));

    private static string SuffixOf(Engine engine) => $"-r{engine.Replica}-{engine.Incarnation:x16}.backup";

    private string PathOf(DateTimeOffset time) => Path.Combine(path, NameOf(engine, time));

    private IEnumerable<(string Path, DateTimeOffset Time)> Find(string suffix)
    {
        foreach (string file in Directory.EnumerateFiles(path, $"*{suffix}"))
        {
            string stamp = Path.GetFileName(file)[..^suffix.Length];
            if (DateTimeOffset.TryParseExact(
                stamp, TimeFormat, CultureInfo.InvariantCulture, DateTimeStyles.AssumeUniversal, out var time))
            {
                yield return (file, time);
            }
        }
    }
}
