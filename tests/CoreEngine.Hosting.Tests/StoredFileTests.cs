using System;
using System.Collections.Concurrent;
using System.IO;
using System.Linq;
using System.Runtime.Versioning;
using System.Threading.Tasks;
using Xunit;

namespace CoreEngine.Hosting.Tests;

/// <summary>Checks who can read and overwrite the files that a host writes.</summary>
[SupportedOSPlatform("linux")]
public sealed class StoredFileTests
{
    private const UnixFileMode Owner = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute;

    [Fact]
    public async Task New_data_is_private_and_readable_data_becomes_private()
    {
        await using var cluster = new HostCluster(1, static engine => engine.AddGroup<Tally>("a"));
        cluster.Settings["Shards"] = "2";
        await cluster.StartAllAsync();
        _ = await cluster.Group<Tally>().Group.SnapshotAsync();
        await cluster.StopAsync(1);
        string root = cluster.DirectoryOf(1);
        string[] paths = [root, .. Directory.GetFileSystemEntries(root, "*", SearchOption.AllDirectories)];
        Assert.All(paths, static path => Assert.Equal(Owner, File.GetUnixFileMode(path) | Owner));
        Assert.DoesNotContain(cluster.Log, IsWarning);

        const UnixFileMode Open = Owner | UnixFileMode.OtherRead | UnixFileMode.OtherExecute;
        Array.ForEach(paths, static path => File.SetUnixFileMode(path, Open));
        await cluster.StartAllAsync();
        Assert.All([root, Path.Combine(root, "shard-1")], static it => Assert.Equal(Owner, File.GetUnixFileMode(it)));
        Assert.DoesNotContain(cluster.Log, IsWarning);

        static bool IsWarning(string line) => line.Contains("chmod", StringComparison.Ordinal);
    }

    [Fact]
    public async Task An_upload_from_an_empty_disk_has_another_name()
    {
        ConcurrentQueue<string> names = [];
        await using var cluster = new HostCluster(1, engine => engine.AddGroup<Tally>("a").ScheduleBackups(
            schedule => schedule with { UploadAs = (name, write, _) => UploadAsync(name, write) }));
        for (int start = 1; start <= 2; start++)
        {
            await cluster.StartAsync(1);
            await Polling.UntilAsync(() => names.Select(static name => name.Split('-')[2]).Distinct().Count() == start);
            await cluster.StopAsync(1);
            Directory.Delete(cluster.DirectoryOf(1), recursive: true);
        }

        Assert.All(names, static name => Assert.Matches(@"^\d{8}T\d{6}Z-r1-[0-9a-f]{16}\.backup$", name));

        Task UploadAsync(string name, Func<Stream, Task<BackupSummary>> write)
        {
            names.Enqueue(name);
            return write(Stream.Null);
        }
    }
}
