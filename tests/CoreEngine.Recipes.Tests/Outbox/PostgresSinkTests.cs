using System;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Postgres;
using CoreEngine.Recipes.Outbox;
using Npgsql;
using Xunit;
using static CoreEngine.Recipes.Tests.Outbox.OutboxCluster;

namespace CoreEngine.Recipes.Tests.Outbox;

[Trait("Category", "Long")]
[Trait("Category", "Postgres")]
public class PostgresSinkTests
{
    private const string Table = "CREATE TABLE mail (id SERIAL, text TEXT, fence BIGINT)";
    private const string Texts = "SELECT string_agg(text, ' ' ORDER BY id) FROM mail";

    /// <summary>A deferred trigger holds COMMIT before its record is written. Waiting for a standby that does not exist
    /// holds it after the record is durable, but before the reply.</summary>
    [PostgresFact]
    public async Task Compose_FX07_PostgreSQL_killed_in_the_middle_of_its_commit_applies_the_effect_once()
    {
        await using PostgresServer server = await PostgresServer.StartAsync();
        _ = await server.ExecuteAsync($"""
            {Table};
            CREATE TABLE boot AS SELECT pg_postmaster_start_time() AS time;
            CREATE FUNCTION hold() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
                PERFORM pg_sleep(600) FROM boot WHERE time = pg_postmaster_start_time(); RETURN NULL; END $$;
            CREATE CONSTRAINT TRIGGER hold AFTER INSERT ON mail INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION hold()
            """);
        await using OutboxCluster cluster = await StartAsync();
        int runs = 0;
        cluster.Dispatch(new SqlEffectSink(cluster.Id, 1, () => Connect(server), (effect, transaction, token) =>
        {
            _ = Interlocked.Increment(ref runs);
            return MailDatabase.InsertAsync(effect, transaction, token);
        }));

        await cluster.SendAsync("a1");
        await KillWhenWaitingAsync(server, "PgSleep");
        _ = await cluster.DrainAsync();
        Assert.Equal((2, "a1"), (runs, await server.ExecuteAsync(Texts)));

        // The setting holds from the next start until the one after it.
        _ = await server.ExecuteAsync("ALTER SYSTEM SET synchronous_standby_names = 'absent'");
        await server.KillAsync();
        await server.RestartAsync();
        _ = await server.ExecuteAsync("ALTER SYSTEM RESET synchronous_standby_names");
        await cluster.SendAsync("a2");
        await KillWhenWaitingAsync(server, "SyncRep");
        _ = await cluster.DrainAsync();
        Assert.Equal((3, "a1 a2"), (runs, await server.ExecuteAsync(Texts)));
    }

    [PostgresFact]
    public async Task A_swallowed_error_and_a_deferred_constraint_park_only_their_effects()
    {
        await using PostgresServer server = await PostgresServer.StartAsync();
        _ = await server.ExecuteAsync(
            $"{Table}; ALTER TABLE mail ADD UNIQUE (text) INITIALLY DEFERRED; INSERT INTO mail (text) VALUES ('d1')");
        await using OutboxCluster cluster = await StartAsync();
        await cluster.SendAsync("a1", "s\0", "d1", "a2");

        // PostgreSQL refuses a zero byte in text.
        cluster.Dispatch(new SqlEffectSink(cluster.Id, 1, () => Connect(server), (effect, transaction, token) =>
            Record.ExceptionAsync(() => MailDatabase.InsertAsync(effect, transaction, token)).AsTask()));

        _ = await cluster.UntilStatusAsync(status => status is { PendingEffects: 2, ParkedEffects: 2 });
        Assert.Equal("d1 a1 a2", await server.ExecuteAsync(Texts));
    }

    [PostgresFact]
    public async Task A_role_that_may_only_change_rows_delivers_once_the_tables_exist()
    {
        await using PostgresServer server = await PostgresServer.StartAsync();
        _ = await server.ExecuteAsync($"{Table}; CREATE ROLE shop; REVOKE CREATE ON SCHEMA public FROM PUBLIC");
        await using OutboxCluster cluster = await StartAsync();
        await cluster.SendAsync("a1", "a2");
        string asShop = $"{server.ConnectionString};Options=-c role=shop";
        cluster.Dispatch(
            new SqlEffectSink(cluster.Id, 1, () => new NpgsqlConnection(asShop), MailDatabase.InsertAsync));
        await UntilAsync(() => cluster.Dispatchers[1].LastFailure is not null);
        Assert.Contains("permission denied", cluster.Dispatchers[1].LastFailure, StringComparison.Ordinal);

        _ = await server.ExecuteAsync($"""
            {SqlEffectSink.Schema};
            GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA public TO shop;
            GRANT USAGE ON ALL SEQUENCES IN SCHEMA public TO shop
            """);
        _ = await cluster.DrainAsync();
        Assert.Equal("a1 a2", await server.ExecuteAsync(Texts));
    }

    [PostgresFact]
    public async Task Two_schemas_of_one_server_count_as_two_databases()
    {
        await using PostgresServer server = await PostgresServer.StartAsync();
        _ = await server.ExecuteAsync($"{Table}; CREATE SCHEMA b; SET search_path = b; {Table}");
        var log = new LocalLog();
        SqlEffectSink Sink(string schema) => new(
            log.Source.Cluster,
            1,
            () => new NpgsqlConnection($"{server.ConnectionString};Search Path={schema}"),
            MailDatabase.InsertAsync);

        foreach (string text in (string[])["a1", "a2", "b1", "a3", "b2"])
        {
            log.TakeOver();
            log.Emit(text);
            await log.LeadUntilAsync(SeveralDatabasesTests.Route(Sink("public"), Sink("b")), Fast);
        }

        Assert.Equal("a1 a2 a3", await server.ExecuteAsync(Texts));
        Assert.Equal("b1 b2", await server.ExecuteAsync($"SET search_path = b; {Texts}"));
        Assert.Equal(0UL, log.Backlog.Read((_, history) => history.Rewinds));
    }

    private static NpgsqlConnection Connect(PostgresServer server) => new(server.ConnectionString);

    private static async Task KillWhenWaitingAsync(PostgresServer server, string waitEvent)
    {
        await UntilAsync(async () => await server.ExecuteAsync(
            $"SELECT 1 FROM pg_stat_activity WHERE query = 'COMMIT' AND wait_event = '{waitEvent}'") is not null);
        await server.KillAsync();
        await server.RestartAsync();
    }
}
