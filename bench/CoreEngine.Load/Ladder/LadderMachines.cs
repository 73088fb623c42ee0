using System;
using System.Collections.Generic;
using System.IO.Pipelines;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using Microsoft.Data.Sqlite;

namespace CoreEngine.Load.Ladder;

/// <summary>A command of about 256 bytes of JSON, for one of 10,000 items.</summary>
internal readonly record struct Change(string Item, int Amount, string Note)
{
    internal static string Text { get; } = new('x', 200);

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

[Replicated(Deterministic = true)]
internal sealed partial class GeneratedStock
{
    private readonly Dictionary<string, long> _items = [];
    private readonly Dictionary<int, long> _shelves = [];

    [Command]
    public long Add(string item, int amount, string note) => _items[item] = _items.GetValueOrDefault(item) + amount;

    [Command]
    public long Restock(string item, int amount, long limit) =>
        _items[item] = Math.Min(_items.GetValueOrDefault(item) + amount, limit);

    [Command]
    public long Refill(int shelf, int amount, long limit) =>
        _shelves[shelf] = Math.Min(_shelves.GetValueOrDefault(shelf) + amount, limit);
}

[Replicated]
internal sealed partial class ChangeTable(string path)
    : ReplicatedDatabase(() => new SqliteConnection($"Data Source={path}"))
{
    internal const string Create = "CREATE TABLE changes (item TEXT, amount INTEGER, note TEXT)";
    internal const string Insert = "INSERT INTO changes VALUES ($1, $2, $3)";

    protected override string Schema => Create;

    [Command]
    public long Add(string item, int amount, string note) => Execute(Insert, item, amount, note);
}
