// Goal: a replica whose file is gone never passes another file off as its state, and a restart rebuilds the file.
using System;
using System.IO;
using System.IO.Pipelines;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Sqlite;
using Xunit;

namespace CoreEngine.Tests.Sqlite;

public sealed class SqlFileTests : IDisposable
{
    private const string Schema = "CREATE TABLE t (n)";
    private const string Insert = "INSERT INTO t VALUES (1)";

    private readonly SqlReplicas _replicas = new();

    public void Dispose() => _replicas.Dispose();

    [SimulatedTheory]
    [InlineData(1000)]
    [InlineData(0)]
    public async Task A_view_checkpoints_what_it_held_back_unless_the_application_does_that(int pages)
    {
        const string Large = "INSERT INTO t VALUES (zeroblob(8000000))";
        SqlReplica replica = await _replicas.OpenAsync(Schema, "x", prepare: connection =>
        {
            connection.Open();
            _ = connection.Execute($"PRAGMA wal_autocheckpoint = {pages}");
        });
        long RowsInFile() => new FileInfo(PathOf("x.db")).Length / 8_000_000;
        using (var view = (SqliteSnapshot)replica.Capture())
        {
            _ = view.Hash(default);
            _ = await replica.SendAsync(Large);
            Assert.Equal(0, RowsInFile());
        }

        Assert.Equal(pages > 0 ? 1 : 0, RowsInFile());
        _ = await replica.SendAsync(Large);
        Assert.Equal(pages > 0 ? 2 : 0, RowsInFile());
    }

    [SimulatedTheory]
    [InlineData("PRAGMA wal_autocheckpoint = 20", true)]
    [InlineData("PRAGMA wal_autocheckpoint = 20; PRAGMA journal_size_limit = 9000000", false)]
    [InlineData("PRAGMA wal_autocheckpoint = 0", false)]
    public async Task A_grown_WAL_shrinks_in_steps_unless_the_application_manages_it(string settings, bool shrinks)
    {
        const long StepBytes = 8 * 20 * 4096;
        SqlReplica replica = await _replicas.OpenAsync(Schema, "x", prepare: connection =>
        {
            connection.Open();
            _ = connection.Execute(settings);
        });
        long WalBytes() => new FileInfo(PathOf("x.db-wal")).Length;
        using (var view = (SqliteSnapshot)replica.Capture())
        {
            _ = view.Hash(default);
            for (int i = 0; i < 100; i++)
            {
                _ = await replica.SendAsync("INSERT INTO t VALUES (zeroblob(10000))");
            }
        }

        long grown = WalBytes();
        Assert.InRange(grown, 2 * StepBytes, 5 * StepBytes);
        for (int i = 0; i < 100; i++)
        {
            long before = WalBytes();
            _ = await replica.SendAsync(Insert);
            Assert.InRange(before - WalBytes(), long.MinValue, shrinks ? StepBytes : 0);
        }

        Assert.Equal(shrinks, WalBytes() == StepBytes);
    }

    /// <summary>An engine that stops waits for the disposal of its views, but only for CloseTimeout.</summary>
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_slow_checkpoint_holds_a_view_until_it_is_cancelled_and_the_machine_to_the_end(bool hashes)
    {
        var patience = TimeSpan.FromSeconds(30);
        using var disk = new ManualResetEventSlim();
        var started = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        int open = 0;
        SqlReplica replica = await _replicas.OpenAsync(Schema, "x", prepare: connection =>
        {
            connection.StateChange += (_, change) =>
                Interlocked.Add(ref open, change.CurrentState == System.Data.ConnectionState.Open ? 1 : -1);
            connection.Open();
            SQLitePCL.raw.sqlite3_trace(connection.Handle, (SQLitePCL.strdelegate_trace)Trace, null);
        });
        using var stop = new CancellationTokenSource();
        var first = (SqliteSnapshot)replica.Capture();
        await (hashes
            ? Task.FromResult(first.Hash(stop.Token))
            : first.WriteAsync(PipeWriter.Create(Stream.Null), stop.Token).AsTask());
        Task disposal = Task.Run(first.Dispose);
        try
        {
            await started.Task.WaitAsync(patience);
            Assert.NotSame(disposal, await Task.WhenAny(disposal, Ambient.Delay(100)));
            await stop.CancelAsync();
            await disposal.WaitAsync(patience);
            for (int view = 0; view < 5; view++)
            {
                await Task.Run(((IDisposable)replica.Capture()).Dispose).WaitAsync(patience);
                Assert.Equal("", await replica.SendAsync(Insert));
            }

            // The writer, the running checkpoint and the next one.
            Assert.Equal(3, open);
            disposal = Task.Run(replica.Dispose);
            Assert.NotSame(disposal, await Task.WhenAny(disposal, Ambient.Delay(100)));
        }
        finally
        {
            disk.Set();
        }

        await disposal.WaitAsync(patience);
        Assert.Equal(0, open);

        void Trace(object state, string sql)
        {
            if (sql.Contains("wal_checkpoint", StringComparison.Ordinal))
            {
                _ = started.TrySetResult();
                disk.Wait();
            }
        }
    }

    /// <summary>The replacement is at the same index. Windows does not let an open file go.</summary>
    [SimulatedTheory]
    [InlineData("x.db*", null)]
    [InlineData("x.db", null)]
    [InlineData("x.db", "empty")]
    [InlineData("x.db", "other.db")]
    public async Task A_lost_file_stops_captures_and_batches_until_a_restart(string lost, string? replacement)
    {
        SqlReplica replica = await _replicas.OpenAsync(Schema, "x");
        SqlReplica other = await _replicas.OpenAsync(Schema, "other");
        _ = await replica.SendAsync(Insert);
        _ = await other.SendAsync("INSERT INTO t VALUES (2)");
        other.Dispose();
        await File.WriteAllBytesAsync(PathOf("empty"), []);
        if (OperatingSystem.IsWindows())
        {
            _ = Assert.Throws<IOException>(() => File.Delete(PathOf("x.db")));
            return;
        }

        Array.ForEach(Directory.GetFiles(_replicas.Root, lost), File.Delete);
        if (replacement is not null)
        {
            File.Move(PathOf(replacement), PathOf("x.db"));
        }

        await AssertStoppedAsync(replica);
        if (replacement == "other.db")
        {
            File.Delete(PathOf("x.db"));
        }

        Assert.Equal(0UL, await replica.OpenAsync(default));
        _ = await replica.SendAsync(Insert);
        SqlReplica rebuilt = await _replicas.OpenAsync(Schema);
        await rebuilt.RebuildFromAsync(replica);
        Assert.Equal("1", rebuilt.Rows("SELECT n FROM t"));
    }

    [SimulatedTheory]
    [InlineData("missing")]
    [InlineData("behind")]
    public async Task A_capture_that_sees_another_database_stops_the_replica(string other)
    {
        _ = await (await _replicas.OpenAsync(Schema, "behind")).SendAsync(Insert);
        string file = "x";
        SqlReplica replica = await _replicas.OpenAsync(
            Schema, prepare: connection => connection.ConnectionString = $"Data Source={PathOf(file)}.db");
        _ = await replica.BatchAsync(Insert, Insert);
        file = other;
        await AssertStoppedAsync(replica);
    }

    [SimulatedFact]
    public async Task A_snapshot_without_the_engines_tables_replaces_nothing()
    {
        SqlReplica source = await _replicas.OpenAsync(Schema, isStrict: false);
        _ = source.Rows("DROP TABLE t; DROP TABLE coreengine_state");
        SqlReplica replica = await _replicas.OpenAsync(Schema);
        _ = await replica.SendAsync(Insert);
        _ = await Assert.ThrowsAsync<InvalidOperationException>(() => replica.RebuildFromAsync(source));
        Assert.Equal("1", replica.Rows("SELECT n FROM t"));
    }

    private static async Task AssertStoppedAsync(SqlReplica replica)
    {
        const string Expected = "x.db was deleted or replaced.*so that the file is rebuilt";
        Assert.Matches(Expected, Assert.Throws<InvalidOperationException>(replica.Capture).Message);
        Exception error = await Assert.ThrowsAsync<InvalidOperationException>(() => replica.SendAsync(Insert));
        Assert.Matches(Expected, error.Message);
    }

    private string PathOf(string name) => Path.Combine(_replicas.Root, name);
}
