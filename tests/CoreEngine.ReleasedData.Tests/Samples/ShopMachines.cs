using System;
using System.Collections.Generic;
using System.Globalization;
using System.Linq;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Threading.Tasks;

namespace CoreEngine.ReleasedData.Tests.Samples;

[JsonDerivedType(typeof(Stock), "stock")]
[JsonDerivedType(typeof(Audit), "audit")]
[JsonDerivedType(typeof(Basket), "basket")]
[JsonDerivedType(typeof(Script), "script")]
internal abstract class ShopCommand;

internal sealed class Stock : ShopCommand
{
    public string Item { get; init; } = "unnamed";

    public int Amount { get; init; }
}

/// <summary>Stores its own index, term and time.</summary>
internal sealed class Audit : ShopCommand;

/// <summary>JSON writes both members, and 0.2.0 reads neither.</summary>
internal sealed class Basket : ShopCommand
{
    public List<string> Items { get; } = [];

    public int Discount { get; private set; }

    internal static Basket Of(string item, int discount) => new() { Items = { item }, Discount = discount };
}

/// <summary>SQL to run as it is, through <c>Execute</c> or <c>Query</c>.</summary>
internal sealed class Script : ShopCommand
{
    public string Sql { get; init; } = string.Empty;

    public bool IsQuery { get; init; }
}

internal sealed record ShopReply(long Value, string Text);

internal sealed class ShopState
{
    public Dictionary<string, int> Stock { get; set; } = [];

    public List<string> Journal { get; set; } = [];

    /// <summary>Computed, so snapshots hold a member that cannot be read back.</summary>
    public int Total => Stock.Values.Sum();
}

[JsonSerializable(typeof(ShopState))]
[JsonSerializable(typeof(ShopCommand))]
[JsonSerializable(typeof(ShopReply))]
[JsonSerializable(typeof(long))]
internal sealed partial class ShopJson : JsonSerializerContext;

internal interface IShop : IStateMachine
{
    string Describe();
}

/// <summary>Each of the two state machines has typed calls of its own.</summary>
internal static class ShopCalls
{
    internal static ValueTask<CommandResult<ShopReply>> SendAsync(this IGroup<IShop> shop, ShopCommand command) =>
        shop is IGroup<SqlShop> sql ? sql.ProposeAsync(command) : ((IGroup<MemoryShop>)shop).ProposeAsync(command);

    internal static ValueTask<CommandResult<ShopReply>> SendAsync(
        this IGroup<IShop> shop, ShopCommand command, IdempotencyKey key) => shop is IGroup<SqlShop> sql
        ? sql.ProposeAsync(command, key)
        : ((IGroup<MemoryShop>)shop).ProposeAsync(command, key);

    internal static ValueTask<CommandResult<ShopReply>> SendAsync(
        this IGroup<IShop> shop, ShopCommand command, Session session) => shop is IGroup<SqlShop> sql
        ? sql.ProposeAsync(command, session)
        : ((IGroup<MemoryShop>)shop).ProposeAsync(command, session);
}

internal sealed partial class MemoryShop : IShop
{
    public string Describe() => JsonSerializer.Serialize(State, ShopJson.Default.ShopState);

    internal static string JournalLine(ShopCommand command, CommandContext context) => command is Basket basket
        ? $"basket [{string.Join(',', basket.Items)}] discount {basket.Discount}"
        : $"audit at {context.Index} in term {context.Term}, stamp {context.Stamp}";

    private ShopReply Run(ShopCommand command, CommandContext context)
    {
        if (command is not Stock stock)
        {
            State.Journal.Add(JournalLine(command, context));
            return new(State.Journal.Count, "journal");
        }

        int amount = State.Stock.GetValueOrDefault(stock.Item) + stock.Amount;
        State.Stock[stock.Item] = amount >= 0 ? amount : throw new CommandRejectedException("not enough");
        return new(amount, stock.Item);
    }
}

internal sealed partial class SqlShop : IShop
{
    protected override string Schema => """
        CREATE TABLE stock (item TEXT PRIMARY KEY, amount INTEGER NOT NULL CHECK (amount < 100000)) WITHOUT ROWID;
        CREATE TABLE moves (
            id INTEGER PRIMARY KEY AUTOINCREMENT, item TEXT REFERENCES stock ON DELETE CASCADE, weight REAL, tag BLOB);
        CREATE INDEX moves_by_item ON moves (item);
        CREATE TABLE journal (line TEXT);
        CREATE TRIGGER sold_out AFTER UPDATE ON stock WHEN new.amount = 0
            BEGIN INSERT INTO journal VALUES ('sold out: ' || new.item); END;
        CREATE VIEW total AS SELECT sum(amount) FROM stock;
        """;

    /// <summary>The names of the application's objects, and the rows of its tables and views.</summary>
    public string Describe()
    {
        const string Objects = """
            SELECT name, type FROM sqlite_schema WHERE name NOT LIKE 'coreengine%' AND name NOT LIKE 'sqlite%'
            ORDER BY name
            """;
        return string.Concat(Query(Objects, static row => (Name: row.GetString(0), Type: row.GetString(1)))
            .Select(one => $"\n  {one.Type} {one.Name}{(one.Type is "table" or "view" ? Rows(one.Name) : null)}"));
    }

    private ShopReply Run(ShopCommand command, CommandContext context) => command switch
    {
        Stock stock => Move(stock),
        Script { IsQuery: true } script => new(Query(script.Sql, static _ => 0).Count, "rows"),
        Script script => new(Execute(script.Sql), "changes"),
        _ => new(Execute("INSERT INTO journal VALUES ($1)", MemoryShop.JournalLine(command, context)), "journal"),
    };

    /// <summary>Writes before it rejects, so that the rejection must be rolled back.</summary>
    private ShopReply Move(Stock stock)
    {
        _ = Execute("INSERT OR IGNORE INTO stock VALUES ($1, 0)", stock.Item);
        _ = Execute("INSERT INTO moves (item, weight, tag) VALUES ($1, $2 / 4.0, x'00ff')", stock.Item, stock.Amount);
        long move = Query("SELECT last_insert_rowid()", static row => row.GetInt64(0))[0];
        _ = Execute("UPDATE stock SET amount = amount + $2 WHERE item = $1", stock.Item, stock.Amount);
        long amount = Query("SELECT amount FROM stock WHERE item = $1", static row => row.GetInt64(0), stock.Item)[0];
        return amount >= 0 ? new(amount, $"move {move}") : throw new CommandRejectedException("not enough");
    }

    private string Rows(string table) => string.Concat(Query(
        $"SELECT * FROM {table}",
        static row => $" ({string.Join(", ", Enumerable.Range(0, row.FieldCount).Select(i => Format(row[i])))})"));

    private static string? Format(object value) => value switch
    {
        byte[] bytes => Convert.ToHexString(bytes),
        DBNull => "null",
        _ => Convert.ToString(value, CultureInfo.InvariantCulture),
    };
}
