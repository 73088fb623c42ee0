// Goal: a database is safe with an old SQLite library, and works without a temporary directory.
using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Sqlite;
using Xunit;

namespace CoreEngine.Tests.Sqlite;

public sealed class SqlDeploymentTests
{
    private const string Schema = "CREATE TABLE t (n)";
    private const string Fill = "WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c WHERE i < 6000) "
        + "INSERT INTO t SELECT randomblob(1000) FROM c";

    [SimulatedTheory]
    [InlineData("3.37.0", false)]
    [InlineData("3.44.5", false)]
    [InlineData("3.44.6", true)]
    [InlineData("3.45.0", false)]
    [InlineData("3.49.1", false)]
    [InlineData("3.50.6", false)]
    [InlineData("3.50.7", true)]
    [InlineData("3.51.2", false)]
    [InlineData("3.51.3", true)]
    public async Task Only_the_writer_checkpoints_if_SQLite_has_the_WAL_reset_bug(string version, bool isFixed)
    {
        using var replicas = new SqlReplicas();
        HashSet<object> checkpointing = [];
        SqlReplica replica = await replicas.OpenAsync(Schema, "x", prepare: connection =>
        {
            connection.Open();
            connection.CreateFunction("sqlite_version", () => version);
            SQLitePCL.raw.sqlite3_trace(connection.Handle, (SQLitePCL.strdelegate_trace)Trace, connection);
        });
        for (int round = 0; round < 3; round++)
        {
            using var view = (SqliteSnapshot)replica.Capture();
            _ = view.Hash(default);
            Assert.Equal("", await replica.SendAsync($"DELETE FROM t; {Fill}"));
        }

        Assert.Equal(isFixed, checkpointing.Any(connection => connection != replica.Database));

        // Although each commit had a reader, the WAL never held more than one round.
        Assert.InRange(new FileInfo($"{replicas.Root}/x.db-wal").Length, 1, 10_000_000);

        void Trace(object connection, string sql) =>
            _ = sql.Contains("wal_checkpoint", StringComparison.Ordinal) && checkpointing.Add(connection);
    }
}
