using System.Data.Common;
using System.Text.Json.Serialization;
using Microsoft.Data.Sqlite;

/// <summary>The replicated state. Every instance applies the same commands to its own SQLite file.</summary>
sealed class Orders(EngineOptions options)
    : SqliteStateMachine<Command, Order?>(() => Connect(options.Directory), OrdersJson.Default)
{
    protected override string Schema => """
        CREATE TABLE orders (number INTEGER PRIMARY KEY, id TEXT, item TEXT, quantity INTEGER, shipped INTEGER);
        CREATE INDEX unshipped ON orders (number) WHERE NOT shipped;
        """;

    public IReadOnlyList<Order> All() => Query("SELECT * FROM orders ORDER BY number", ToOrder);

    public IReadOnlyList<Order> Unshipped() => Query("SELECT * FROM orders WHERE NOT shipped LIMIT 1000", ToOrder);

    protected override Order? Apply(Command command, CommandContext context)
    {
        switch (command)
        {
            case Place { Id: not null, Item.Length: > 0 and <= 200, Quantity: > 0 } order:
                const string Insert = "INSERT INTO orders VALUES (NULL, $1, $2, $3, FALSE) RETURNING *";
                return Query(Insert, ToOrder, order.Id, order.Item, order.Quantity)[0];
            case Ship { Numbers: { } numbers }:
                numbers.ForEach(number => Execute("UPDATE orders SET shipped = TRUE WHERE number = $1", number));
                return null;
            default:
                throw new CommandRejectedException("An order needs an item of 1 to 200 characters and a quantity.");
        }
    }

    private static SqliteConnection Connect(string directory) =>
        new(new SqliteConnectionStringBuilder { DataSource = Path.Combine(directory, "orders.db") }.ToString());

    private static Order ToOrder(DbDataReader row) =>
        new(row.GetInt64(0), row.GetString(1), row.GetString(2), row.GetInt32(3), row.GetBoolean(4));
}

sealed record Order(long Number, string Id, string Item, int Quantity, bool Shipped);

[JsonDerivedType(typeof(Place), "place")]
[JsonDerivedType(typeof(Ship), "ship")]
abstract record Command;

sealed record Place(string? Id, string? Item, int Quantity) : Command;

sealed record Ship(List<long> Numbers) : Command;

[JsonSerializable(typeof(Command))]
[JsonSerializable(typeof(Order))]
sealed partial class OrdersJson : JsonSerializerContext;
