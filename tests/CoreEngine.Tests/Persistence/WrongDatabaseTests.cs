using System.IO;
using System.Threading.Tasks;
using CoreEngine.Model;
using Xunit;

namespace CoreEngine.Tests.Persistence;

/// <summary>A database that does not match the log stops its group and is left unchanged.</summary>
public class WrongDatabaseTests
{
    [SimulatedTheory]
    [InlineData(2, "account", false, "belongs to cluster")]
    [InlineData(2, "account", true, "belongs to cluster")]
    [InlineData(1, "other", true, "belongs to another group")]
    [InlineData(1, "account", false, "not in this log")]
    public async Task Foreign_database_is_rejected(uint id, string name, bool hasSnapshot, string expected)
    {
        await using var cluster = new SqliteCluster(1);
        await cluster.StartAsync();
        await cluster.PayAsync(1, 3);
        await cluster.StopAsync(1);
        Directory.Delete(cluster.Directory(1), recursive: true);
        (cluster.ClusterId, cluster.Name) = (cluster.ClusterId with { Low = id }, name);
        if (hasSnapshot)
        {
            await cluster.StartAsync(1, static path => new(path + ".own"));
            await cluster.PayAsync(1, 5);
            _ = await cluster.SnapshotAsync();
            await cluster.StopAsync(1);
        }

        await AssertRejectedAsync(cluster, expected);
    }

    [SimulatedFact]
    public async Task Database_ahead_of_a_rolled_back_log_is_rejected()
    {
        await using var cluster = new SqliteCluster(1);
        string copy = cluster.Directory(1) + ".copy";
        await cluster.StartAsync();
        await cluster.PayAsync(1, 2);
        await cluster.StopAsync(1);
        foreach (string file in Directory.GetFiles(cluster.Directory(1), "*", SearchOption.AllDirectories))
        {
            string target = Path.Combine(copy, Path.GetRelativePath(cluster.Directory(1), file));
            _ = Directory.CreateDirectory(Path.GetDirectoryName(target)!);
            File.Copy(file, target);
        }

        await cluster.StartAsync();
        await cluster.PayAsync(3, 9);
        await cluster.StopAsync(1);
        Directory.Delete(cluster.Directory(1), recursive: true);
        Directory.Move(copy, cluster.Directory(1));
        await AssertRejectedAsync(cluster, "not in this log");
    }

    [SimulatedTheory]
    [InlineData("DELETE FROM progress WHERE idx < (SELECT max(idx) FROM progress)", "has no progress record")]
    [InlineData("UPDATE progress SET record = substr(record, 1, 50)", "corrupt")]
    [InlineData("UPDATE progress SET idx = idx + 100", "reports index")]
    public async Task Altered_records_are_rejected_and_a_rebuild_recovers(string change, string expected)
    {
        await using var cluster = new SqliteCluster(1);
        await cluster.StartAsync();
        await cluster.PayAsync(1, 3);
        cluster.Machine().Run(change);
        await cluster.StopAsync(1);
        await AssertRejectedAsync(cluster, expected);

        File.Delete(cluster.Database());
        await cluster.StartAsync();
        await cluster.PayAsync(1, 3);
        await cluster.AssertRowsAsync(3);
    }

    [SimulatedFact]
    public async Task Database_newer_than_a_restored_backup_is_rejected()
    {
        await using var cluster = new SqliteCluster(1);
        using var backup = new MemoryStream();
        await cluster.StartAsync();
        await cluster.PayAsync(1, 2);
        _ = await cluster.Engine(1).BackupAsync(backup);
        await cluster.PayAsync(3, 9);
        await cluster.StopAsync(1);
        Directory.Delete(cluster.Directory(1), recursive: true);
        backup.Position = 0;
        _ = await Engine.RestoreAsync(backup, cluster.OptionsOf(1) with { Cluster = cluster.ClusterId });
        await AssertRejectedAsync(cluster, "not in this log");

        File.Delete(cluster.Database());
        await cluster.StartAsync();
        await cluster.PayAsync(1, 3);
        await cluster.AssertRowsAsync(3);
    }

    [SimulatedFact]
    public async Task File_that_is_not_a_database_is_reported()
    {
        await using var cluster = new SqliteCluster(1);
        await File.WriteAllTextAsync(cluster.Database(), new string('x', 4096));
        await AssertRejectedAsync(cluster, "cannot be opened");
    }

    [SimulatedFact]
    public async Task Reply_that_is_missing_from_the_record_stops_the_group()
    {
        await using var cluster = new SqliteCluster(1);
        await cluster.StartAsync(1, static path => new(path) { RepliesLate = true });
        await cluster.AssertRowsAsync(0);
        Assert.Equal(Outcome.Unknown, (await cluster[1].ProposeAsync(SqliteCluster.Command(1))).Outcome);
        await cluster.AssertFaultAsync("CreateRecord after its last Reply");
    }

    private static async Task AssertRejectedAsync(SqliteCluster cluster, string expected)
    {
        byte[] before = await File.ReadAllBytesAsync(cluster.Database());
        await cluster.StartAsync();
        Receipt receipt = await cluster[1].ProposeAsync(SqliteCluster.Command(3), SqliteCluster.Key(3));
        Assert.NotEqual(Outcome.Committed, receipt.Outcome);
        await cluster.AssertFaultAsync(expected);
        await cluster.StopAsync(1);
        Assert.Equal(before, await File.ReadAllBytesAsync(cluster.Database()));
    }
}
