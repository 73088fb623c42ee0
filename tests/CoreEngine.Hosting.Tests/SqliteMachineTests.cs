using System;
using System.Collections.Generic;
using System.IO;
using System.IO.Pipelines;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Hosting.Tests.Machines;
using CoreEngine.Model;
using Microsoft.Data.Sqlite;
using Microsoft.Extensions.DependencyInjection;
using Xunit;

namespace CoreEngine.Hosting.Tests;

public class SqliteMachineTests
{
    private const string Tokens = "CREATE TABLE t (token DEFAULT (lower(hex(randomblob(16)))))";
    private const string NewToken = "INSERT INTO t DEFAULT VALUES RETURNING token";

    [SimulatedFact]
    public async Task Rejections_roll_back_and_a_restart_resumes_without_applying_again()
    {
        await using var cluster = new HostCluster(1, static engine => engine.AddGroup<SqlRunner>("sql"));
        await cluster.StartAllAsync();
        IGroup<SqlRunner> sql = cluster.Group<SqlRunner>();
        var key = IdempotencyKey.Of("first"u8, TimeSpan.FromHours(1));
        CommandResult<string>[] results = await Task.WhenAll(
            sql.ProposeAsync("INSERT INTO t VALUES (1) RETURNING n", key).AsTask(),
            sql.ProposeAsync("INSERT INTO t VALUES (2); SELECT 'reject'").AsTask(),
            sql.ProposeAsync("INSERT INTO t VALUES (3); INSERT INTO t VALUES (1)").AsTask(),
            sql.ProposeAsync("INSERT INTO t VALUES (4)").AsTask());
        Assert.Equal("Applied Rejected Rejected Applied", string.Join(' ', results.Select(static one => one.Status)));
        Assert.Equal(Outcome.Committed, (await sql.Group.ProposeAsync([0xff])).Outcome);
        ulong digest = sql.Machine.StateDigest;

        await cluster.StopAsync(1);
        await cluster.StartAllAsync();
        sql = cluster.Group<SqlRunner>();
        Assert.Equal("1", (await sql.ProposeAsync("INSERT INTO t VALUES (1) RETURNING n", key)).Reply);
        Assert.Equal("1|4", (await sql.QueryAsync(static machine => machine.Run("SELECT n FROM t"))).Value);
        Assert.Equal((0, digest), (sql.Machine.Calls, sql.Machine.StateDigest));

        Assert.True((await sql.Group.SnapshotAsync()).IsTaken);
        Assert.Equal("", (await sql.ProposeAsync("INSERT INTO t VALUES (5)")).Reply);
        await cluster.StopAsync(1);
        File.Delete(Path.Combine(cluster.DirectoryOf(1), "state.db"));
        await cluster.StartAllAsync();
        sql = cluster.Group<SqlRunner>();
        Assert.Equal("1|4|5", (await sql.QueryAsync(static machine => machine.Run("SELECT n FROM t"))).Value);
        Assert.Equal((1, digest), (sql.Machine.Calls, sql.Machine.StateDigest));

        CommandResult<string> failed = await sql.ProposeAsync("INSERT INTO t VALUES (6); SELECT * FROM missing");
        Assert.True(failed.IsRejectedWith<SqliteException>());
        Assert.Equal("1|4|5", (await sql.QueryAsync(static machine => machine.Run("SELECT n FROM t"))).Value);
    }

    [SimulatedTheory]
    [InlineData(1, "INSERT INTO t DEFAULT VALUES")]
    [InlineData(3, "INSERT INTO t DEFAULT VALUES")]
    [InlineData(1, "CREATE TABLE trials AS SELECT datetime('now', '+30 days') ends")]
    [InlineData(1, "CREATE TABLE u (made DEFAULT CURRENT_TIMESTAMP); INSERT INTO u DEFAULT VALUES")]
    [InlineData(1, "PRAGMA recursive_triggers = ON")]
    public async Task A_new_group_refuses_a_schema_with_a_wrong_result_until_it_is_corrected(int replicas, string sql)
    {
        var script = new SqlScript($"{Tokens}; {sql}");
        await using HostCluster cluster = ClusterOf(replicas, script);
        int[] ids = [.. Enumerable.Range(1, replicas)];
        await Task.WhenAll(ids.Select(id => Task.Run(() => cluster.StartAsync(id))));
        EngineFault? fault = await await Task.WhenAny(ids.Select(id => cluster.Group<ScriptedSql>(id).Group.Stopped));
        Assert.Matches("Schema draws from random.*SchemaMigrations", fault!.Reason);

        await Task.WhenAll(ids.Select(cluster.StopAsync));
        Exception again = await Assert.ThrowsAnyAsync<Exception>(() => Task.WhenAll(ids.Select(cluster.StartAsync)));
        Assert.Contains("Schema draws from random", again.Message, StringComparison.Ordinal);

        await Task.WhenAll(ids.Select(cluster.StopAsync));
        script.Schema = Tokens;
        await cluster.StartAllAsync();
        CommandResult<string> row = await cluster.Group<ScriptedSql>().ProposeAsync(NewToken);
        Assert.Equal(32, row.Reply.Length);
    }

    [SimulatedTheory]
    [InlineData("PRAGMA foreign_keys = ON", true, true)]
    [InlineData("PRAGMA Foreign_Keys = on", false, false)]
    [InlineData("CREATE TABLE u AS SELECT datetime('2024-01-01 10:00', 'utc') t", true, true)]
    public async Task A_new_group_starts_if_its_schema_gets_what_it_asks_for(string sql, bool hasKeys, bool starts)
    {
        await using HostCluster cluster = ClusterOf(1, new SqlScript($"{Tokens}; {sql}") { HasForeignKeys = hasKeys });
        await cluster.StartAsync(1);
        await Ambient.Delay(5000);

        Assert.Equal(starts, cluster.Group<ScriptedSql>().Group.Fault is null);
    }

    /// <summary>The group begins with a function of its own, which the engine leaves alone, as if it were older.
    /// </summary>
    [SimulatedFact]
    public async Task An_existing_group_runs_a_schema_that_draws_random_values_on_an_empty_file()
    {
        var script = new SqlScript("CREATE TABLE t AS SELECT length(randomblob(4)) n") { HasOwnRandom = true };
        await using HostCluster cluster = ClusterOf(3, script);
        await cluster.StartAllAsync();
        _ = await HostCluster.CommitAsync(cluster.Group<ScriptedSql>(), "UPDATE t SET n = n + 1");

        script.HasOwnRandom = false;
        await cluster.StopAsync(2);
        File.Delete(Path.Combine(cluster.DirectoryOf(2), "state.db"));
        await cluster.StartAllAsync();
        await cluster.StopAsync([3], losesDisks: true);
        await cluster.StartAsync(3);
        _ = await cluster.ChangeAsync(1, [3], [3]);

        foreach (int id in (int[])[2, 3])
        {
            Assert.Equal("5", (await HostCluster.CommitAsync(cluster.Group<ScriptedSql>(id), "SELECT n FROM t")).Reply);
        }
    }

    [SimulatedFact]
    public async Task A_snapshot_restores_every_kind_of_table_and_value_as_of_its_capture()
    {
        await using var cluster = new HostCluster(1, static engine => engine.AddGroup<SqlRunner>("sql"));
        using var machine = new SqlRunner(new() { Replica = 1, Directory = cluster.Root, Listen = new(0, 0) });
        _ = await machine.OpenAsync(default);
        _ = machine.Run("""
            CREATE TABLE "odd ""name" ("a b", doubled AS ("a b" * 2));
            INSERT INTO "odd ""name" VALUES (0), (NULL), (-9223372036854775808), (0.1), (9e999), (''), (x''),
                ('7'), ('ü😀' || char(0) || 'z'), (zeroblob(100000));
            DELETE FROM "odd ""name" WHERE rowid = 1;
            CREATE TABLE parent (id INTEGER PRIMARY KEY AUTOINCREMENT);
            CREATE TABLE child (k TEXT PRIMARY KEY, id REFERENCES parent ON DELETE CASCADE) WITHOUT ROWID;
            CREATE INDEX by_parent ON child (id);
            CREATE TRIGGER audit AFTER INSERT ON parent BEGIN INSERT INTO t VALUES (new.id); END;
            CREATE VIEW everything AS SELECT rowid || typeof("a b") || hex("a b") FROM "odd ""name"
                UNION ALL SELECT k FROM child UNION ALL SELECT n FROM t UNION ALL SELECT * FROM pragma_user_version;
            INSERT INTO parent VALUES (5), (9); DELETE FROM parent WHERE id = 9; INSERT INTO child VALUES ('k', 5);
            PRAGMA user_version = 3;
            """);
        string before = machine.Run("SELECT * FROM everything");
        ISnapshot view = machine.Capture();
        _ = machine.Run("DELETE FROM parent; CREATE TABLE later (x); PRAGMA user_version = 4");
        byte[] bytes = await BytesOf(view);

        await Assert.ThrowsAsync<EndOfStreamException>(() => RestoreAsync(machine, bytes[..^1]));
        Assert.Equal("0", machine.Run("SELECT count(*) FROM later"));
        await RestoreAsync(machine, bytes);
        Assert.Equal(before, machine.Run("SELECT * FROM everything"));
        Assert.Equal(bytes, await BytesOf(machine.Capture()));
        Assert.Equal("5|9|10", machine.Run("INSERT INTO parent VALUES (NULL); SELECT n FROM t"));
        Assert.Throws<SqliteException>(() => machine.Run("INSERT INTO child VALUES ('orphan', 77)"));

        _ = machine.Run("CREATE VIRTUAL TABLE words USING fts5(word); DROP TABLE coreengine_progress");
        await Assert.ThrowsAsync<NotSupportedException>(() => BytesOf(machine.Capture()));
        await Assert.ThrowsAsync<InvalidOperationException>(async () => await machine.OpenAsync(default));
    }

    [Fact]
    public async Task A_migration_runs_on_all_replicas_and_a_rebuilt_one_gets_the_same_rows()
    {
        await using var cluster = new HostCluster(3, static engine => engine.AddGroup<SqlNotes>("sql"));
        await cluster.StartAllAsync();
        const string Insert = "INSERT INTO notes VALUES (hex(randomblob(8)) || ' tea ' || datetime('now', 'subsec'))";
        await UntilAsync(() => cluster.Group<SqlNotes>().Machine.ActiveApplicationVersion == 1);
        Assert.Null((await HostCluster.CommitAsync(cluster.Group<SqlNotes>(), Insert)).Error);
        string first = await NotesAsync(cluster, 3);
        Assert.True((await cluster.Group<SqlNotes>(3).Group.SnapshotAsync()).IsTaken);
        await cluster.StopAsync(3);
        File.Delete(Path.Combine(cluster.DirectoryOf(3), "notes.db"));
        Assert.Null((await HostCluster.CommitAsync(cluster.Group<SqlNotes>(), Insert)).Error);
        await cluster.StartAsync(3);

        string[] all = await Task.WhenAll(Enumerable.Range(1, 3).Select(replica => NotesAsync(cluster, replica)));
        Assert.Matches($"^{first}[|][0-9A-F]{{16}} tea 20", Assert.Single(all.Distinct()));
        await Assert.ThrowsAsync<InvalidOperationException>(
            async () => await cluster.Group<SqlNotes>(3).QueryAsync(static notes => notes.Run("DELETE FROM notes")));
    }

    [SimulatedFact]
    public async Task A_release_with_an_edited_schema_does_not_start()
    {
        await using var cluster = new HostCluster(1, static engine => engine.AddGroup<SqlNotes>("sql"));
        string directory = cluster.DirectoryOf(1);
        await cluster.StartAllAsync();
        Assert.Null((await HostCluster.CommitAsync(cluster.Group<SqlNotes>(), "SELECT 1")).Error);
        await cluster.StopAsync(1);
        using (var file = new SqliteConnection($"Data Source={directory}/notes.db;Pooling=False"))
        {
            await file.OpenAsync();
            using SqliteCommand edit = file.CreateCommand();
            edit.CommandText = "UPDATE coreengine_schema SET record = 'another schema' WHERE version = 0";
            Assert.Equal(1, await edit.ExecuteNonQueryAsync());
        }

        Exception error = await Assert.ThrowsAsync<InvalidOperationException>(() => cluster.StartAsync(1));
        Assert.StartsWith("Schema was edited", error.Message, StringComparison.Ordinal);
    }

    private static async Task<string> NotesAsync(HostCluster cluster, int replica)
    {
        string? rows = null;
        await UntilAsync(async () => (rows = (await cluster.Group<SqlNotes>(replica)
            .QueryAsync(static notes => notes.Run("SELECT * FROM notes('tea')"))).ValueOrDefault()) is not null);
        return rows!;
    }

    private static async Task RestoreAsync(SqlRunner machine, byte[] bytes) =>
        await machine.RestoreAsync(PipeReader.Create(new System.Buffers.ReadOnlySequence<byte>(bytes)), default);

    private static async Task<byte[]> BytesOf(ISnapshot view)
    {
        using var transaction = (IDisposable)view;
        using var bytes = new MemoryStream();
        await view.WriteAsync(PipeWriter.Create(bytes), default);
        return bytes.ToArray();
    }

    private static HostCluster ClusterOf(int replicas, SqlScript script) =>
        new(replicas, engine => engine.AddGroup<ScriptedSql>("sql").Services.AddSingleton(script));
}

internal sealed class SqlNotes(EngineOptions options) : SqliteStateMachine<string, string>(
    () => new SqliteConnection($"Data Source={options.Directory}/notes.db"),
    new PlainJson<string>(), new PlainJson<string>())
{
    protected override string Schema => "CREATE TABLE notes (text)";

    protected override IReadOnlyDictionary<int, string> SchemaMigrations { get; } =
        new Dictionary<int, string> { [1] = "DROP TABLE notes; CREATE VIRTUAL TABLE notes USING fts5 (text)" };

    internal string Run(string sql) => string.Join('|', Query(sql, static row => row[0]));

    protected override string Apply(string command, CommandContext context) => $"{Execute(command)}";
}

/// <summary>Runs each command as SQL and replies with the first column.</summary>
internal sealed class SqlRunner(EngineOptions options) : SqliteStateMachine<string, string>(
    () => new SqliteConnection($"Data Source={options.Directory}/state.db;Pooling=false"),
    new PlainJson<string>(), new PlainJson<string>())
{
    internal int Calls { get; private set; }

    protected override string Schema => "CREATE TABLE t (n UNIQUE)";

    internal string Run(string sql) => string.Join('|', Query(sql, static row => row[0]));

    protected override string Apply(string command, CommandContext context)
    {
        Calls++;
        return Run(command) is var reply and not "reject" ? reply : throw new CommandRejectedException();
    }
}

internal sealed class SqlScript(string schema)
{
    internal string Schema { get; set; } = schema;

    internal bool HasOwnRandom { get; set; }

    internal bool HasForeignKeys { get; init; } = true;

    internal SqliteConnection Connect(string directory)
    {
        var connection =
            new SqliteConnection($"Data Source={directory}/state.db;Pooling=false;Foreign Keys={HasForeignKeys}");
        if (HasOwnRandom)
        {
            connection.CreateFunction("randomblob", static (int length) => new byte[length]);
        }

        return connection;
    }
}

internal sealed class ScriptedSql(EngineOptions options, SqlScript script) : SqliteStateMachine<string, string>(
    () => script.Connect(options.Directory), new PlainJson<string>(), new PlainJson<string>())
{
    protected override string Schema => script.Schema;

    protected override string Apply(string command, CommandContext context) =>
        string.Join('|', Query(command, static row => row[0]));
}
