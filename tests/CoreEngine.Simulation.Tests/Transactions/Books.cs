using System;
using System.Collections.Generic;
using System.Collections.Immutable;
using System.Linq;
using System.Text.Json.Nodes;
using CoreEngine.IO;

namespace CoreEngine.Simulation.Tests.Transactions;

internal enum Act
{
    Write,
    Delete,

    /// <summary>Changes every cell in place.</summary>
    Scan,
    Import,

    /// <summary>Clears the table before it imports.</summary>
    Replace,

    /// <summary>Runs out of memory, which costs the leader its executor.</summary>
    Exhaust,
}

/// <param name="Fails">It throws after its writes.</param>
internal sealed record Order(long Id, Act Act, string Key, int Rows, bool Fails);

/// <summary>An order that has taken effect.</summary>
/// <param name="Token">No second run of the order would have the same.</param>
/// <param name="Saw">The order that had last written its cell, or 0.</param>
internal sealed record Line(Order Order, string Token, int Fee, long Saw, ulong Index, ulong Term, ulong Stamp);

internal sealed record Dump(Line[] Journal, string State);

internal sealed class Cell
{
    public long Writer { get; set; }

    public int Scans { get; set; }

    /// <summary>How many migrations it has had. A new cell needs none of its release's.</summary>
    public int Migrations { get; set; }

    public List<string> Tokens { get; } = [];
}

internal sealed class Totals
{
    public long Fees { get; set; }
}

/// <summary>Its commands use the clock, random values and hash order, and journal what they drew. So a model can
/// compute the other rows from the journal.</summary>
/// <param name="release">Each charges another fee. From <see cref="RaisingRelease"/> on, the version is 1, and the
/// cells have another shape.</param>
[Replicated]
internal sealed partial class Books([NotStored] int release)
{
    internal const int RaisingRelease = 2;

    /// <summary>27 such rows exceed an entry.</summary>
    private const int BulkChars = 20_000;

    private readonly Table<string, Cell> _cells = [];
    private readonly Table<long, string> _bulk = [];
    private readonly Table<long, Line> _journal = [];
    private readonly Totals _totals = new();
    private long _lines;

    /// <summary>It stands for the seed of a process's string hashes, which would keep a run from replaying.</summary>
    [NotStored]
    private readonly int _salt = Ambient.Random.Next() | 1;

    protected override int ApplicationVersion => release / RaisingRelease;

    protected override IReadOnlyList<Func<JsonNode?, JsonNode?>> StateMigrations =>
        new[] { MigrateEach("Cells", CountMigration) }[..ApplicationVersion];

    /// <summary>The model: the state that a journal leads to, without the engine.</summary>
    internal static string Replay(Line[] journal)
    {
        (SortedDictionary<string, Cell> cells, SortedDictionary<long, string> bulk) = (new(StringComparer.Ordinal), []);
        var totals = new Totals();
        foreach (Line line in journal)
        {
            if (line.Saw != (cells.GetValueOrDefault(line.Order.Key)?.Writer ?? 0))
            {
                return $"{line} has seen another state";
            }

            Play(line, cells, bulk, totals);
        }

        return Describe(journal.Length, cells, bulk, totals);
    }

    [Command]
    public Line Run(Order order, CommandContext context)
    {
        Line line = Enter(order, context);
        _ = order.Act == Act.Exhaust ? new long[int.MaxValue] : null;
        return order.Fails ? throw new InvalidOperationException($"It saw {line.Saw}.") : line;
    }

    [Query]
    public long WriterOf(string key) => _cells.GetValueOrDefault(key)?.Writer ?? 0;

    [Query]
    public Dump Export() => new(
        [.. _journal.Values],
        _cells.Values.All(it => it.Migrations == ApplicationVersion)
            ? Describe(_lines, _cells, _bulk, _totals)
            : "a cell was not migrated exactly once");

    protected override void OnVersionRaised(int previousVersion, CommandContext context) =>
        Enter(new(-context.ApplicationVersion, Act.Scan, "", 0, false), context);

    private static JsonNode? CountMigration(JsonNode? cell)
    {
        cell![nameof(Cell.Migrations)] = ((int?)cell[nameof(Cell.Migrations)] ?? 0) + 1;
        return cell;
    }

    private static void Play(Line line, IDictionary<string, Cell> cells, IDictionary<long, string> bulk, Totals totals)
    {
        (long id, Act act, string key, int rows, _) = line.Order;
        totals.Fees += line.Fee;
        if (act is Act.Write or Act.Exhaust)
        {
            _ = cells.TryAdd(key, new());
            cells[key].Writer = id;
            cells[key].Tokens.Insert(0, line.Token);
            cells[key].Tokens.RemoveRange(1, cells[key].Tokens.Count / 4 * 2);
        }

        _ = act == Act.Delete && cells.Remove(key);
        foreach (Cell cell in act == Act.Scan ? cells.Values : [])
        {
            cell.Scans++;
        }

        if (act == Act.Replace)
        {
            bulk.Clear();
        }

        for (int at = 0; at < rows; at++)
        {
            bulk[(id + at) % 50] = line.Token.PadRight(BulkChars, (char)('a' + (id % 26)));
        }
    }

    private static string Describe(
        long lines, IDictionary<string, Cell> cells, IDictionary<long, string> bulk, Totals totals) => string.Join(
        '\n',
        cells.Select(static it => $"{it.Key} {it.Value.Writer} {it.Value.Scans} {string.Join(',', it.Value.Tokens)}")
            .Concat(bulk.Select(static it => $"{it.Key} {it.Value.Length} {it.Value.TrimEnd(it.Value[^1])}"))
            .Prepend($"{lines} lines, {totals.Fees} in fees"));

    private Line Enter(Order order, CommandContext context)
    {
        var salted = EqualityComparer<int>.Create(static (one, other) => one == other, it => unchecked(it * _salt));
        string hashOrder = string.Concat(Enumerable.Range(1, 6).ToImmutableHashSet(salted));
        string token = $"{Ambient.NewGuid():N}/{Ambient.UtcNow.Ticks}/{context.Random.Next(99)}/{hashOrder}";
        Line line = _journal[++_lines] =
            new(order, token, release + 1, WriterOf(order.Key), context.Index, context.Term, context.Stamp);
        _ = order.Act is Act.Write or Act.Exhaust
            && _cells.TryAdd(order.Key, new() { Migrations = ApplicationVersion });
        Play(line, _cells, _bulk, _totals);
        return line;
    }
}
