using System.Data.Common;
using Microsoft.Data.Sqlite;

/// <summary>The replicated state. Every instance applies the same commands to its own SQLite file.</summary>
[Replicated]
sealed partial class Orders(EngineOptions options) : ReplicatedDatabase(() => Connect(options.Directory))
{
    protected override string Schema => """
        CREATE TABLE orders (number INTEGER PRIMARY KEY, id TEXT, item TEXT, quantity INTEGER, shipped INTEGER);
        CREATE INDEX unshipped ON orders (number) WHERE NOT shipped;
        """;

    protected override IReadOnlyDictionary<int, string> SchemaMigrations => new Dictionary<int, string>
    {
        [1] = "CREATE INDEX ids ON orders (id)",
    };

    [Query]
    public IReadOnlyList<Order> All() => Query("SELECT * FROM orders ORDER BY number", ToOrder);

    [Query]
    public IReadOnlyList<Order> Unshipped() => Query("SELECT * FROM orders WHERE NOT shipped LIMIT 1000", ToOrder);

    [Command, StoredAs("place"), Rejects<OrderExistsException>(409)]
    public Order Place(string? id, string? item, int quantity, CommandContext context)
    {
        if (id is null || item is not { Length: > 0 and <= 200 } || quantity <= 0)
        {
            throw new CommandRejectedException("An order needs an item of 1 to 200 characters and a quantity.");
        }

        // An idempotency key expires, so the table has the last word. Version 0 had no such rule.
        if (context.ApplicationVersion >= 1 && Query("SELECT * FROM orders WHERE id = $1", ToOrder, id).Count > 0)
        {
            throw new OrderExistsException();
        }

        const string Insert = "INSERT INTO orders VALUES (NULL, $1, $2, $3, FALSE) RETURNING *";
        return Query(Insert, ToOrder, id, item, quantity)[0];
    }

    [Command, StoredAs("ship")]
    public void Ship(List<long> numbers) =>
        numbers.ForEach(number => Execute("UPDATE orders SET shipped = TRUE WHERE number = $1", number));

    private static SqliteConnection Connect(string directory) =>
        new(new SqliteConnectionStringBuilder { DataSource = Path.Combine(directory, "orders.db") }.ToString());

    private static Order ToOrder(DbDataReader row) =>
        new(row.GetInt64(0), row.GetString(1), row.GetString(2), row.GetInt32(3), row.GetBoolean(4));
}

sealed class OrderExistsException() : Exception("An order with this ID was placed earlier.");

sealed record Order(long Number, string Id, string Item, int Quantity, bool Shipped);

sealed record OrderRequest(string? Item, int Quantity);
