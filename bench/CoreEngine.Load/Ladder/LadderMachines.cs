using System;
using System.Collections.Generic;
using System.IO.Pipelines;
using System.Linq;
using System.Text.Json.Serialization;
using System.Threading;
using System.Threading.Tasks;
using Microsoft.Data.Sqlite;

namespace CoreEngine.Load.Ladder;

/// <summary>A command of about 256 bytes of JSON, for one of 10,000 items.</summary>
internal sealed record Change(string Item, int Amount, string Note)
{
    private static readonly string Text = new('x', 200);

    internal static string[] Items { get; } = [.. Enumerable.Range(0, 10_000).Select(static i => $"item-{i}")];

    internal static string NextItem() => Items[Random.Shared.Next(Items.Length)];

    internal static Change Next() => new(NextItem(), 1, Text);
}

internal sealed class EntryCounter : IStateMachine
{
    public bool InlineSafe => true;

    public ulong StateDigest { get; private set; }

    public void Apply(in CommittedBatch batch, ref ReplyWriter replies)
    {
        foreach (CommittedEntry _ in batch)
        {
            StateDigest++;
        }
    }

    public ISnapshot Capture() => new Count(StateDigest);

    public async ValueTask RestoreAsync(PipeReader reader, CancellationToken cancellationToken)
    {
        byte[] bytes = new byte[sizeof(ulong)];
        await reader.AsStream().ReadExactlyAsync(bytes, cancellationToken);
        StateDigest = BitConverter.ToUInt64(bytes);
    }

    private sealed class Count(ulong value) : ISnapshot
    {
        public async ValueTask WriteAsync(PipeWriter writer, CancellationToken cancellationToken) =>
            await writer.WriteAsync(BitConverter.GetBytes(value), cancellationToken);
    }
}

internal sealed class Stock() : StateMachine<Dictionary<string, long>, Change, long>([], LadderJson.Default)
{
    protected override long Apply(Change command, CommandContext context) =>
        State[command.Item] = State.GetValueOrDefault(command.Item) + command.Amount;
}

[JsonDerivedType(typeof(Restock), nameof(Restock))]
internal abstract record StockCommand;

internal sealed record Restock(string Item, int Amount, long Limit) : StockCommand;

/// <summary>Stores the same bytes for a command as <see cref="GeneratedStock.Restock"/>.</summary>
internal sealed class DerivedStock()
    : StateMachine<Dictionary<string, long>, StockCommand, long>([], LadderJson.Default)
{
    protected override long Apply(StockCommand command, CommandContext context) => command is Restock it
        ? State[it.Item] = Math.Min(State.GetValueOrDefault(it.Item) + it.Amount, it.Limit)
        : throw new CommandRejectedException("The command is unknown.");
}

[Replicated]
internal sealed partial class GeneratedStock
{
    private readonly Dictionary<string, long> _items = [];
    private readonly Dictionary<int, long> _shelves = [];

    [Command]
    public long Restock(string item, int amount, long limit) =>
        _items[item] = Math.Min(_items.GetValueOrDefault(item) + amount, limit);

    [Command]
    public long Refill(int shelf, int amount, long limit) =>
        _shelves[shelf] = Math.Min(_shelves.GetValueOrDefault(shelf) + amount, limit);
}

internal sealed class ChangeTable(string path)
    : SqliteStateMachine<Change, long>(() => new SqliteConnection($"Data Source={path}"), LadderJson.Default)
{
    internal const string Create = "CREATE TABLE changes (item TEXT, amount INTEGER, note TEXT)";
    internal const string Insert = "INSERT INTO changes VALUES ($1, $2, $3)";

    protected override string Schema => Create;

    protected override long Apply(Change command, CommandContext context) =>
        Execute(Insert, command.Item, command.Amount, command.Note);
}

[JsonSerializable(typeof(Change))]
[JsonSerializable(typeof(StockCommand))]
[JsonSerializable(typeof(Dictionary<string, long>))]
internal sealed partial class LadderJson : JsonSerializerContext;
