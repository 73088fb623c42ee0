using System;
using System.IO;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO.Ring;

namespace CoreEngine.Backup;

/// <summary>Saves a backup in a file that gets its final name only after verification and fsync.</summary>
internal static class BackupFile
{
    /// <param name="path">A full path.</param>
    /// <param name="temporary">An unused path in the same directory.</param>
    internal static async Task<BackupSummary> WriteAsync(
        string path, string temporary, Func<Stream, Task> write, CancellationToken stop)
    {
        try
        {
            BackupSummary summary;
            using (FileStream file = PrivateFiles.Create(temporary))
            {
                await write(file).ConfigureAwait(false);
                file.Position = 0;
                summary = await Engine.VerifyBackupAsync(file, stop).ConfigureAwait(false);
            }

            DurableFile.Publish(Path.GetDirectoryName(path)!, Path.GetFileName(temporary), Path.GetFileName(path));
            return summary;
        }
        finally
        {
            File.Delete(temporary);
        }
    }
}
