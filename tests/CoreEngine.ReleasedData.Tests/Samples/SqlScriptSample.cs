using System;
using System.Collections.Generic;
using System.Threading.Tasks;
using CoreEngine.Model;
using static CoreEngine.ReleasedData.Tests.Samples.SampleCluster;
using static CoreEngine.ReleasedData.Tests.Samples.SampleDirectory;

namespace CoreEngine.ReleasedData.Tests.Samples;

/// <summary>SQL whose effect depends on how the engine runs it. Its log must replay as the release applied it, even
/// where the author of the SQL meant something else.</summary>
internal sealed class SqlScriptSample : ISample
{
    private static readonly ShopCommand[] Commands =
    [
        new Stock { Item = "tea", Amount = 5 },

        // 0.2.0 applies the first of these without its failed statement, and rejects the second.
        new Script
        {
            Sql = "INSERT INTO journal VALUES ('before a hidden error'); SELECT 1; INSERT INTO stock VALUES ('tea', 1)",
            IsQuery = true,
        },
        new Script { Sql = "INSERT INTO journal VALUES ('before an error'); INSERT INTO stock VALUES ('tea', 1)" },
        new Script { Sql = "INSERT INTO moves (item) VALUES ('no parent')" },

        // The pragma has no effect in a transaction, so dropping the table deletes the child rows.
        new Script
        {
            Sql = """
                PRAGMA foreign_keys = OFF;
                CREATE TABLE parents (id INTEGER PRIMARY KEY);
                CREATE TABLE children (parent REFERENCES parents ON DELETE CASCADE);
                INSERT INTO parents VALUES (1);
                INSERT INTO children VALUES (1);
                CREATE TABLE rebuilt (id INTEGER PRIMARY KEY, name TEXT);
                INSERT INTO rebuilt SELECT id, 'kept' FROM parents;
                DROP TABLE parents;
                ALTER TABLE rebuilt RENAME TO parents
                """,
        },
        new Script { Sql = "INSERT INTO journal VALUES (datetime('2020-02-28 12:00', '+2 days')), (unixepoch('x'))" },
        new Script { Sql = "DELETE FROM stock WHERE item = 'tea'" },
        new Stock { Item = "milk", Amount = 2 },
    ];

    public Task OpenAsync(IReadOnlyList<Replica> replicas) => OpenAsync(replicas[0]);

    public async Task WriteAsync(IReadOnlyList<Replica> replicas)
    {
        IGroup<SqlShop> shop = await OpenAsync(replicas[0]);
        foreach (ShopCommand command in Commands)
        {
            Expect(Outcome.Committed, (await shop.ProposeAsync(command)).Receipt.Outcome);
        }
    }

    public async Task CheckAsync(IReadOnlyList<Replica> replicas, int restarts)
    {
        IGroup<SqlShop> shop = await OpenAsync(replicas[0]);
        Console.WriteLine($"scripts: {await QueryAsync(shop, static machine => machine.Describe())}");
        Console.WriteLine(await shop.ProposeAsync(new Stock { Item = "milk", Amount = 1 }));
        if (restarts == 1)
        {
            await SnapshotAsync(shop.Group);
        }
    }

    private static async Task<IGroup<SqlShop>> OpenAsync(Replica replica)
    {
        IGroup<SqlShop> shop =
            await replica.OpenAsync("scripts", new SqlShop(replica.DatabaseOf("scripts")), GroupOptions.Raft());
        await ReadyAsync(shop.Group);
        return shop;
    }
}
