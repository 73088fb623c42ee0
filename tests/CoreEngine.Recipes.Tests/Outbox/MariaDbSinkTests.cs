using System.Data.Common;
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
    /// <summary>The server ends the transaction unknown to the driver: a deadlock rolls it back, and DDL commits it.
    /// </summary>
    [MariaDbTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Effects_are_applied_once_if_a_handler_outlives_its_transaction(bool commits)
    {
        await using var server = new MariaDbServer();
        await server.StartAsync();
        _ = await server.ExecuteAsync("CREATE TABLE mail (id SERIAL, text TEXT, fence BIGINT)");
        var log = new LocalLog();
        (DbTransaction? previous, bool hasEnded) = (null, false);
        var sink = new SqlEffectSink(log.Source.Cluster, 1, () => server.Connect("owner"), async (effect, own, token) =>
        {
            if (own == previous && !hasEnded)
            {
                hasEnded = true;
                await using DbCommand end = own.Connection!.CreateCommand();
                end.Transaction = own;
                end.CommandText = "ROLLBACK";
                if (commits)
                {
                    end.CommandText = "CREATE TABLE other (n INT)";
                }

                _ = await end.ExecuteNonQueryAsync(token);
            }

            previous = own;
            await MailDatabase.InsertAsync(effect, own, token);
        });
        string[] texts = [.. Enumerable.Range(0, 20).Select(i => $"a{i}")];
        log.TakeOver();
        log.Emit(texts);
        await log.LeadUntilAsync(sink, Fast);

        Assert.True(hasEnded);
        Assert.Equal(
            string.Join(',', texts), await server.ExecuteAsync("SELECT group_concat(text ORDER BY id) FROM mail"));
    }

    [MariaDbTheory]
    [InlineData(20)]
    public async Task An_implicit_commit_does_not_mark_later_effects_as_applied(int count)
    {
        await using var server = new MariaDbServer();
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
                throw new System.TimeoutException();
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
}
