using System;
using System.Data.Common;
using System.IO;
using System.Linq;
using System.Text.Json.Serialization;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Crypto;
using CoreEngine.Recipes.Outbox;
using Microsoft.Data.Sqlite;
using Microsoft.Extensions.DependencyInjection;
using Xunit;

namespace CoreEngine.Hosting.Tests;

public class OutboxHostingTests
{
    [Fact]
    public async Task A_hosted_outbox_delivers_with_proofs_and_continues_after_a_restart()
    {
        GroupOptions signed = GroupOptions.Raft(Ed25519Keys.Generate(1)[0]);
        string? file = null;
        SqliteConnection Connect() => new($"Data Source={file};Pooling=false");
        await using var cluster = new HostCluster(1, engine => engine
            .AddGroup<Invoices>("shop", options => signed with { Group = options.Group })
            .AddSqlOutbox<Invoices>("shop", Connect, InsertAsync)
            .AddHttpOutbox<Invoices>("idle", new Uri("http://127.0.0.1/never-called")));
        file = Path.Combine(cluster.Root, "invoices.db");

        for (int run = 0; run < 2; run++)
        {
            await cluster.StartAllAsync();
            IGroup<Invoices> shop = cluster[1].GetRequiredKeyedService<IGroup<Invoices>>("shop");
            OutboxDispatcher outbox = cluster[1].GetRequiredKeyedService<OutboxDispatcher>("shop");
            await Task.WhenAll(Enumerable.Range(0, 2).Select(
                _ => HostCluster.CommitAsync(shop, new OutboxCommand<string>("alice"))));
            await UntilAsync(async () => (await outbox.GetStatusAsync()).Value is { PendingEffects: 0 });
            Assert.NotNull(((SqlEffectSink)cluster[1].GetRequiredKeyedService<IEffectSink>("shop")).Keys);
            await cluster.StopAsync(1);
        }

        await using SqliteConnection connection = Connect();
        await connection.OpenAsync();
        await using var select = new SqliteCommand("SELECT group_concat(text) FROM invoices", connection);
        Assert.Equal("1,2,3,4", await select.ExecuteScalarAsync());
    }

    private static async Task InsertAsync(CertifiedEffect effect, DbTransaction transaction, CancellationToken token)
    {
        await using DbCommand insert = transaction.Connection!.CreateCommand();
        insert.Transaction = transaction;
        insert.CommandText = "CREATE TABLE IF NOT EXISTS invoices (text TEXT); INSERT INTO invoices VALUES (@text)";
        _ = insert.Parameters.Add(new SqliteParameter("@text", effect.Text));
        _ = await insert.ExecuteNonQueryAsync(token);
    }
}

internal sealed class Invoices() : OutboxStateMachine<long, string, long>(0, InvoicesJson.Default)
{
    protected override long Apply(string command, CommandContext context)
    {
        Emit(key: command, payload: $"{State + 1}");
        return ++State;
    }
}

[JsonSerializable(typeof(string))]
[JsonSerializable(typeof(long))]
internal sealed partial class InvoicesJson : JsonSerializerContext;
