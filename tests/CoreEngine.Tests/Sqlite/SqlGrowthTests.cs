using System;
using System.IO;
using System.Linq;
using System.Text;
using System.Threading.Tasks;
using CoreEngine.Backup;
using CoreEngine.Model;
using CoreEngine.Sqlite;
using CoreEngine.Tests.Support;
using Microsoft.Data.Sqlite;
using Xunit;

namespace CoreEngine.Tests.Sqlite;

/// <summary>The work for a database of 6 MB follows its changes, not its size.</summary>
[Trait("Category", "Slow")]
public sealed class SqlGrowthTests : IAsyncLifetime
{
    private const string Schema = "CREATE TABLE t (n)";
    private const string Fill = "WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c WHERE i < 600) "
        + "INSERT INTO t SELECT randomblob(10000) FROM c";

    private readonly Cluster _cluster = Cluster.Unformatted(3, static it => it with { ScrubBytesPerSecond = 0 });
    private readonly SqlReplica?[] _databases = new SqlReplica?[4];
    private SnapshotOptions _snapshots = new() { KeptLogBytes = 1 };

    public ValueTask InitializeAsync() => ValueTask.CompletedTask;

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(_cluster.Running.ToArray().Select(StopAsync));
        await _cluster.DisposeAsync();
    }

    [SimulatedTheory]
    [InlineData("SELECT 1")]
    [InlineData("PRAGMA journal_mode = WAL")]
    public async Task A_purge_shrinks_the_file(string factory)
    {
        using var replicas = new SqlReplicas();
        SqlReplica replica = await replicas.OpenAsync(Schema, "x", prepare: connection =>
        {
            connection.Open();
            _ = connection.Execute(factory);
        });
        _ = await replica.BatchAsync(Fill, Fill, Fill);
        _ = await replica.SendAsync("DELETE FROM t WHERE rowid < 1800");
        Assert.Equal("10000", await replica.SendAsync("SELECT length(n) FROM t"));
        replica.Dispose();
        Assert.InRange(new FileInfo($"{replicas.Root}/x.db").Length, 1, 5_000_000);
    }

    [SimulatedFact]
    public async Task Dropping_old_data_moves_the_rest_through_a_small_WAL()
    {
        using var replicas = new SqlReplicas();
        SqlReplica replica = await replicas.OpenAsync(Schema, "x");
        for (int i = 0; i < 10; i++)
        {
            _ = await replica.SendAsync(i == 5 ? $"ALTER TABLE t RENAME TO old; {Schema}; {Fill}" : Fill);
        }

        Assert.Equal("", await replica.SendAsync("DROP TABLE old"));
        Assert.InRange(new FileInfo($"{replicas.Root}/x.db-wal").Length, 1, 12_000_000);
        Assert.InRange(new FileInfo($"{replicas.Root}/x.db").Length, 30_000_000, 42_000_000);
    }

    [SimulatedFact]
    public async Task A_small_write_and_backups_take_no_snapshot_and_a_lagging_member_gets_entries()
    {
        _snapshots = _snapshots with { Age = TimeSpan.FromSeconds(2) };
        await FillAsync();
        uint leader = _cluster.Group(1).Status.Leader;
        uint lagging = (leader % 3) + 1;
        await StopAsync(lagging);
        long taken = _cluster.Runtime(leader).Snapshots.Taken;
        await SendAsync(leader, "INSERT INTO t VALUES (1)");
        _ = await Task.WhenAll(
            Enumerable.Range(0, 3).Select(_ => _cluster.Engine(leader).BackupAsync(Stream.Null).AsTask()));
        await Ambient.Delay(1.5 * _snapshots.Age);
        Assert.Equal(taken, _cluster.Runtime(leader).Snapshots.Taken);

        for (int i = 0; i < 10; i++)
        {
            await SendAsync(leader, "INSERT INTO t VALUES (2)");
        }

        ulong needed = _cluster.Group(leader).Frontiers.Applied - 10;
        Assert.InRange((await _cluster.Group(leader).SnapshotAsync()).Certificate.Index, 0UL, needed);
    }

    [SimulatedFact]
    public async Task A_clean_start_leaves_the_snapshot_unread_and_never_restores_a_corrupt_one()
    {
        await FillAsync();
        await StopAsync(3);
        string path = Directory.GetFiles(_cluster.Directory(3), "snap-*", SearchOption.AllDirectories)
            .MaxBy(static it => new FileInfo(it).Length)!;
        byte[] bytes = await File.ReadAllBytesAsync(path);
        bytes[^1_000_001] ^= 1;
        await File.WriteAllBytesAsync(path, bytes);
        await StartAsync(3);
        Assert.Equal("600", await CountAsync(3));
        Assert.Equal(0, _cluster.Runtime(3).Snapshots.Installed);

        await StopAsync(3);
        File.Delete(_cluster.Root.Sub("3.db"));
        await StartAsync(3);
        await UntilAsync(() => _cluster.Group(3).Fault is not null);
        Assert.Contains("restart this replica", _cluster.Group(3).Fault!.Reason, StringComparison.Ordinal);
        await StopAsync(3);
        await StartAsync(3);
        Assert.Equal("600", await CountAsync(3));
    }

    [SimulatedFact]
    public async Task A_view_that_costs_too_much_is_read_to_its_end_while_the_backup_waits()
    {
        using var view = new MemoryStream([1, 2, 3, 4, 5]);
        using var reader = new ViewReader(view);
        byte[] copy = new byte[6];
        Assert.Equal(2, await reader.FillAsync(copy.AsMemory(0, 2), default));
        reader.SpoolWhen(static () => true, Directory.CreateDirectory(_cluster.Directory(1)).FullName, view.Dispose);
        await UntilAsync(() => !view.CanRead);
        Assert.Equal(3, await reader.FillAsync(copy.AsMemory(2), default));
        Assert.Equal([1, 2, 3, 4, 5, 0], copy);
    }

    private async Task FillAsync()
    {
        await Task.WhenAll(_cluster.Replicas.Select(StartAsync));
        _ = await CountAsync(1);
        await SendAsync(1, Fill);
        foreach (uint replica in _cluster.Replicas)
        {
            Assert.Equal("600", await CountAsync(replica));
            Assert.True((await _cluster.Group(replica).SnapshotAsync()).Bytes > 5_000_000);
        }
    }

    private async Task SendAsync(uint replica, string sql) => Assert.Equal(
        Outcome.Committed, (await _cluster.Group(replica).ProposeAsync(Encoding.UTF8.GetBytes(sql))).Outcome);

    private async Task<string?> CountAsync(uint replica) => (await _cluster.RetryAsync(
        () => _cluster.Group(replica).QueryAsync(
            static (SqlReplica it, int _) => it.Rows("SELECT count(*) FROM t"), 0, Read.Linearizable),
        static result => result.Point.IsGranted)).Value;

    private async Task StartAsync(uint replica)
    {
        _ = await _cluster.StartEngineAsync(replica);
        string source = $"Data Source={_cluster.Root.Sub($"{replica}.db")}";
        SqlReplica database = _databases[replica] = new(Schema, () => new SqliteConnection(source));
        _ = await _cluster.StartGroupAsync(replica, database, new() { Snapshots = _snapshots });
    }

    private async Task StopAsync(uint replica)
    {
        await _cluster.StopAsync(replica);
        _databases[replica]?.Dispose();
    }
}
