// Goal: each kind of collection in a deterministic class's snapshot becomes a table, or is refused by its name.
// Method: a sole replica in memory takes a snapshot, and restarts with another class.
using System;
using System.Collections.Generic;
using System.Linq;
using System.Text.Json.Nodes;
using System.Threading.Tasks;
using Xunit;

namespace CoreEngine.Tests.Rows;

public sealed class ImportTests
{
    [SimulatedFact]
    public async Task Every_kind_of_collection_becomes_rows()
    {
        await using RowCluster cluster = await MoveAsync(new Pantry(), static it => it.FillAsync(2));
        IGroup<Pantry> pantry = cluster[1].As<Pantry>();
        const string Expected = "[n0, 0],[n1, 1]|[Monday, 0],[Tuesday, 1]|[(é\", 0), Jar { Key = k, Value = 0 }],"
            + "[(é\", 1), Jar { Key = k, Value = 1 }]|[0, True],[1, True]|[0, Jar { Key = l, Value = 0 }],"
            + "[1, Jar { Key = l, Value = 1 }]|[0, True],[1, False]|[Jar { Key = s, Value = 0 }, True],"
            + "[Jar { Key = s, Value = 1 }, True]|[new, 1]|2";
        Assert.Equal(Expected, (await pantry.DescribeAsync()).Value);
        Assert.Equal(2, (await pantry.CountAsync("n1")).Reply);
        pantry = (await cluster.RestartAsync(1, new Pantry())).As<Pantry>();
        Assert.Equal(Expected, (await pantry.DescribeAsync()).Value);
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task Half_a_million_entries_become_rows()
    {
        await using RowCluster cluster = await MoveAsync(new Pantry(), static it => it.AddNamesAsync(500_000));
        Assert.Equal(500_000, (await cluster[1].As<Pantry>().CountAsync("n499999")).Reply);
    }

    [SimulatedTheory]
    [InlineData("OrdinalIgnoreCase", "its keys ignore case")]
    [InlineData("Invariant", "the comparer Culture:")]
    [InlineData("merges", "the key 'N0'")]
    [InlineData("large", "does not hold exactly")]
    public async Task What_would_change_is_refused_and_stays_readable(string how, string cause)
    {
        await using RowCluster cluster =
            await MoveAsync(how is "merges" ? new CaselessPantry() : new Pantry(), it => it.SpoilAsync(how));
        await Ambient.Delay(TimeSpan.FromSeconds(5));
        Assert.Contains("$.Names", $"{cluster[1].Fault}");
        Assert.Contains(cause, $"{cluster[1].Fault}");
        Assert.Equal(2, (await (await cluster.RestartAsync(1, new Larder())).As<Larder>().FillAsync(0)).Reply);
    }

    [SimulatedFact]
    public async Task A_migration_accepts_another_comparer()
    {
        await using RowCluster cluster = await MoveAsync(new CaselessPantry(), static it => it.SpoilAsync("Invariant"));
        Assert.True((await cluster[1].As<CaselessPantry>().HasAsync("OTHER")).Value);
    }

    private static async Task<RowCluster> MoveAsync(
        IStateMachine later, Func<IGroup<Larder>, ValueTask<CommandResult<int>>> fill)
    {
        RowCluster cluster = await RowCluster.StartAsync(static () => new Larder(), replicas: 1);
        _ = (await fill(cluster[1].As<Larder>())).EnsureSuccess();
        Assert.True((await cluster[1].SnapshotAsync()).IsTaken);
        _ = await cluster.RestartAsync(1, later);
        return cluster;
    }
}

internal sealed record Jar(string Key, int Value);

[Replicated(Deterministic = true)]
internal sealed partial class Larder
{
    private readonly SortedDictionary<DayOfWeek, int> _days = [];
    private readonly Dictionary<(string, int), Jar> _shelves = [];
    private readonly HashSet<int> _numbers = [];
    private readonly List<Jar> _jars = [];
    private readonly Queue<bool> _flags = [];
    private readonly HashSet<Jar> _kinds = [];
    private Dictionary<string, long> _names = [];
    private int _fills;

    [Command]
    public int Fill(int count)
    {
        for (int at = 0; at < count; at++, _fills++)
        {
            (_days[DayOfWeek.Monday + at], _shelves[("é\"", at)]) = (at, new("k", at));
            _ = _numbers.Add(at) && _kinds.Add(new("s", at));
            _jars.Add(new("l", at));
            _flags.Enqueue(at == 0);
        }

        return AddNames(count);
    }

    [Command]
    public int AddNames(int count)
    {
        for (int at = 0; at < count; at++)
        {
            _names[FormattableString.Invariant($"n{at}")] = at;
        }

        return _names.Count;
    }

    [Command]
    public int Spoil(string how)
    {
#pragma warning disable
        _names = new(how switch
        {
            "OrdinalIgnoreCase" => StringComparer.OrdinalIgnoreCase,
            "Invariant" => StringComparer.InvariantCultureIgnoreCase,
            _ => StringComparer.Ordinal,
        });
#pragma warning restore
        (_names["n0"], _names[how is "merges" ? "N0" : "other"]) = (how is "large" ? long.MaxValue : 0, 1);
        return _names.Count;
    }
}

[Replicated]
internal sealed partial class Pantry
{
    private readonly Table<string, int> _names = [];
    private readonly Table<DayOfWeek, long> _days = [];
    private readonly Table<(string, int), Jar> _shelves = [];
    private readonly Table<int, bool> _numbers = [];
    private readonly Table<long, Jar> _jars = [];
    private readonly Table<int, bool> _flags = [];
    private readonly Table<Jar, bool> _kinds = [];
    private readonly Table<string, int> _added = new() { ["new"] = 1 };
    private readonly int _fills = -1;

    [Command]
    public int Count(string name) => _names.ContainsKey(name) ? _names.Count : 0;

    [Query]
    public string Describe() => string.Join(
        '|', Join(_names), Join(_days), Join(_shelves), Join(_numbers), Join(_jars), Join(_flags), Join(_kinds),
        Join(_added), _fills);

    private static string Join<T>(IEnumerable<T> rows) => string.Join(',', rows.ToList());
}

[Replicated]
internal sealed partial class CaselessPantry
{
    private readonly Table<string, long> _names = new(StringComparer.OrdinalIgnoreCase);

    protected override IReadOnlyList<Func<JsonNode?, JsonNode?>> StateMigrations => [Accept];

    [Command]
    public void Clear() => _names.Clear();

    [Query]
    public bool Has(string name) => _names.ContainsKey(name);

    private static JsonNode? Accept(JsonNode? state)
    {
        JsonNode names = state!["Names"]!;
        JsonNode items = (names["$items"] ?? names).DeepClone();
        state["Names"] = new JsonObject { ["$comparer"] = "Ordinal", ["$items"] = items };
        return state;
    }
}
