using System;
using System.Data.Common;
using System.Diagnostics.CodeAnalysis;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Recipes.Outbox;
using Xunit;
using static CoreEngine.Recipes.Tests.Outbox.OutboxCluster;

namespace CoreEngine.Recipes.Tests.Outbox;

[Trait("Category", "Long")]
[Trait("Category", "MariaDB")]
public class MariaDbSinkTests
{
    /// <summary>An implicit commit would keep the batch's first effect, which the failure then repeats.</summary>
    [MariaDbTheory]
    [InlineData("CREATE TABLE other (n INT)")]
    [InlineData("TRUNCATE locks")]
    [InlineData("COMMIT")]
    public async Task A_handler_cannot_commit_a_part_of_its_batch(string statement)
    {
        await using var server = new MariaDbServer();
        Exception? refusal = null;

        await DeliverAsync(server, async own =>
        {
            refusal = await Record.ExceptionAsync(() => RunAsync(own, statement));
            throw new TimeoutException();
        });

        Assert.Equal("XAE07", Assert.IsAssignableFrom<DbException>(refusal).SqlState);
    }

    [MariaDbTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Effects_are_applied_once_if_a_handler_swallows_a_deadlock(bool isGalera)
    {
        await using var server = new MariaDbServer(isGalera);
        Exception? deadlock = null;

        await DeliverAsync(server, async own =>
        {
            // The server rolls back the transaction that has changed fewer rows.
            await using DbConnection other = server.Connect("owner");
            await other.OpenAsync();
            await using DbTransaction rival = await other.BeginTransactionAsync();
            await RunAsync(rival, "INSERT INTO locks SELECT seq FROM seq_1_to_1000");
            await RunAsync(own, "INSERT INTO locks VALUES (0)");
            Task waiting = RunAsync(rival, "INSERT INTO locks VALUES (0)");
            deadlock = await Record.ExceptionAsync(() => RunAsync(own, "INSERT INTO locks VALUES (1)"));
            await waiting;
        });

        Assert.Equal("40001", Assert.IsAssignableFrom<DbException>(deadlock).SqlState);
    }

    /// <summary>Without a reset, the next user of the session would write into the abandoned transaction.</summary>
    [MariaDbTheory]
    [InlineData(false, false)]
    [InlineData(true, false)]
    [InlineData(false, true)]
    [InlineData(true, true)]
    public async Task No_session_keeps_a_transaction_that_its_handler_has_blocked(bool leavesReader, bool resets)
    {
        await using var server = new MariaDbServer { ResetsSessions = resets };

        await DeliverAsync(server, async own =>
        {
            await using DbCommand query = own.Connection!.CreateCommand();
            (query.Transaction, query.CommandText) = (own, "SELECT 1");
            await (leavesReader ? query.ExecuteReaderAsync() : own.Connection.CloseAsync());
        });

        Assert.Equal(0L, Convert.ToInt64(await server.ExecuteAsync("SELECT @@in_transaction"), null));
    }

    /// <summary>The server ends the transaction unknown to the driver: a deadlock rolls it back, and DDL commits it.
    /// </summary>
    [MariaDbTheory]
    [InlineData(false, false)]
    [InlineData(true, false)]
    [InlineData(false, true)]
    [InlineData(true, true)]
    public async Task Effects_are_applied_once_if_a_handler_outlives_its_transaction(bool commits, bool isGalera)
    {
        await using var server = new MariaDbServer(isGalera);

        await DeliverAsync(server, own => RunAsync(own, commits ? "CREATE TABLE other (n INT)" : "ROLLBACK"));
    }

    [MariaDbTheory]
    [InlineData(20)]
    public async Task An_implicit_commit_does_not_mark_later_effects_as_applied(int count)
    {
        await using var server = new MariaDbServer(isGalera: true);
        await server.StartAsync();
        var log = new LocalLog();
        bool hasTable = false;
        var sink = new SqlEffectSink(log.Source.Cluster, 1, () => server.Connect("owner"), async (effect, own, token) =>
        {
            if (!hasTable)
            {
                hasTable = true;
                await using DbCommand create = own.Connection!.CreateCommand();
                create.Transaction = own;
                create.CommandText = "CREATE TABLE mail (id SERIAL, text TEXT, fence BIGINT)";
                _ = await create.ExecuteNonQueryAsync(token);
                throw new TimeoutException();
            }

            await MailDatabase.InsertAsync(effect, own, token);
        });
        string[] texts = [.. Enumerable.Range(0, count).Select(i => $"a{i}")];
        log.TakeOver();
        log.Emit(texts);
        await log.LeadUntilAsync(sink, Fast);

        Assert.Equal(
            string.Join(',', texts), await server.ExecuteAsync("SELECT group_concat(text ORDER BY id) FROM mail"));
    }

    /// <summary>Each batch goes to the database twice at once, so only the lock on the group's row prevents duplicates.
    /// The owner creates the tables, and a user without that right continues.</summary>
    [MariaDbTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Effects_are_applied_once_however_the_driver_counts_rows(bool usesAffectedRows)
    {
        await using var server = new MariaDbServer();
        await server.StartAsync();
        _ = await server.ExecuteAsync("CREATE TABLE mail (id SERIAL, text TEXT, fence BIGINT)");
        var log = new LocalLog();
        string[] texts = [.. Enumerable.Range(0, 600).Select(i => $"{(char)('a' + (i % 20))}{i}")];
        foreach ((string user, string[] part) in ((string[])["owner", "clerk"]).Zip(texts.Chunk(300)))
        {
            var sql = new SqlEffectSink(
                log.Source.Cluster, 1, () => server.Connect(user, usesAffectedRows), MailDatabase.InsertAsync);
            var twice = new DelegateSink(async (batch, token) => (await Task.WhenAll(
                sql.DeliverAsync(batch, token).AsTask(), sql.DeliverAsync(batch, token).AsTask()))[0])
            { MaxBatchSize = 16, MaxConcurrency = 1 };
            log.TakeOver();
            log.Emit(part);
            await log.LeadUntilAsync(twice, Fast with { HorizonEvery = 1 });
        }

        Assert.Equal(
            string.Join(',', texts.OrderBy(text => text[0])),
            await server.ExecuteAsync("SELECT group_concat(text ORDER BY left(text, 1), id) FROM mail"));
        Assert.Equal(0UL, log.Backlog.Read((_, history) => history.Rewinds));
    }

    /// <summary>Checks that 20 effects are applied once, although one of them is disturbed inside its batch.</summary>
    private static async Task DeliverAsync(MariaDbServer server, Func<DbTransaction, Task> disturb)
    {
        await server.StartAsync();
        _ = await server.ExecuteAsync("CREATE TABLE mail (id SERIAL, text TEXT, fence BIGINT)");
        _ = await server.ExecuteAsync("CREATE TABLE locks (id INT PRIMARY KEY)");
        var log = new LocalLog();
        (DbTransaction? previous, bool isDisturbed) = (null, false);
        var sink = new SqlEffectSink(log.Source.Cluster, 1, () => server.Connect("owner"), async (effect, own, token) =>
        {
            if (own == previous && !isDisturbed)
            {
                isDisturbed = true;
                await disturb(own);
            }

            previous = own;
            await MailDatabase.InsertAsync(effect, own, token);
        });
        string[] texts = [.. Enumerable.Range(0, 20).Select(i => $"a{i}")];
        log.TakeOver();
        log.Emit(texts);
        await log.LeadUntilAsync(sink, Fast);

        Assert.True(isDisturbed);
        Assert.Equal(
            string.Join(',', texts), await server.ExecuteAsync("SELECT group_concat(text ORDER BY id) FROM mail"));
    }

    [SuppressMessage("Security", "CA2100", Justification = "the tests' own SQL")]
    private static async Task RunAsync(DbTransaction transaction, string sql)
    {
        await using DbCommand command = transaction.Connection!.CreateCommand();
        (command.Transaction, command.CommandText) = (transaction, sql);
        _ = await command.ExecuteNonQueryAsync();
    }
}
