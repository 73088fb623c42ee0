using System.Data.Common;
using CoreEngine;
using Microsoft.Data.Sqlite;

/// <summary>The engine finds the SQLite driver by reflection and reads its stack traces, and a compiler can break both.
/// Run it outside UTC.</summary>
internal static class SqlChecks
{
    public static async Task RunAsync()
    {
        SQLitePCL.Batteries_V2.Init();
        Expect("0", $"{SQLitePCL.raw.sqlite3_config(SQLitePCL.raw.SQLITE_CONFIG_MEMSTATUS, 0)}");
        foreach (bool usesDriver in (bool[])[false, true])
        {
            await using InMemoryCluster cluster = await InMemoryCluster.StartAsync(1);
            IGroup<Database> group = await OpenAsync(cluster[1], $"first-{usesDriver}", usesDriver);
            async Task CheckAsync(string sql, string expected)
            {
                CommandResult<string> result = await group.ChangeAsync(sql);
                Expect(expected, result.Status == CommandStatus.Applied ? result.Reply : $"{result.Status}", sql);
            }

            await CheckAsync("SELECT total_changes()", "0");
            await CheckAsync("INSERT INTO t VALUES (1, '2020-01-01') RETURNING id", "1");

            // The driver runs the last statement in the reader's Dispose, and discards its error.
            await CheckAsync("INSERT INTO t VALUES (2, 0); SELECT 1; INSERT INTO t VALUES (1, 0)", "Rejected");
            await CheckAsync("INSERT OR ROLLBACK INTO t VALUES (1, 0)", "Rejected");
            await CheckAsync("INSERT INTO t VALUES (3, trim('now'))", "Rejected");
            await CheckAsync("SELECT json('{')", "Rejected");
            await CheckAsync("ATTACH ':memory:' AS other", "Rejected");

            Expect("True", $"{(await group.Group.SnapshotAsync()).IsTaken}");
            group = await OpenAsync(await cluster.RestartAsync(1), $"rebuilt-{usesDriver}", usesDriver);
            await CheckAsync("SELECT count(*) FROM t", "1");
            foreach (string plan in (string[])["INDEXED BY by_time", "NOT INDEXED"])
            {
                string sql = $"SELECT count(*) FROM t {plan} WHERE time(due, 'localtime') = '00:00:00'";
                await CheckAsync(sql, "1");
                Expect("1", (await group.SelectAsync(sql)).Value, sql);
            }

            // SQL that does not compile fails only its command.
            await CheckAsync("SELECT missing FROM t", "Rejected");
        }
    }

    private static async Task<IGroup<Database>> OpenAsync(Engine engine, string file, bool usesDriver)
    {
        Group group = await engine.OpenGroupAsync("sql", new Database(file, usesDriver), GroupOptions.Raft());
        await group.WaitForLeadershipAsync();
        return group.As<Database>();
    }

    private static void Expect(string expected, string? actual, string sql = "")
    {
        if (expected != actual)
        {
            Console.WriteLine($"expected {expected}, but got {actual}: {sql}");
            Environment.ExitCode = 1;
        }
    }
}

[Replicated]
internal sealed partial class Database(string file, [NotStored] bool usesDriver)
    : ReplicatedDatabase(() => new SqliteConnection($"Data Source={file}.db"))
{
    protected override string Schema =>
        "CREATE TABLE t (id INTEGER PRIMARY KEY, due); CREATE INDEX by_time ON t (time(due, 'localtime'))";

    [Command]
    public string Change(string sql) => Run(sql);

    [Query]
    public string Select(string sql) => Run(sql);

    private string Run(string sql)
    {
        if (!usesDriver)
        {
            return string.Concat(Query(sql, row => row[0]));
        }

        using DbCommand command = Connection.CreateCommand();
        command.CommandText = sql;
        using DbDataReader reader = command.ExecuteReader();
        return reader.Read() ? $"{reader[0]}" : "";
    }
}
