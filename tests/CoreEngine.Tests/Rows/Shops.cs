using System;
using System.Collections.Generic;
using System.Linq;
using System.Text.Json.Nodes;

namespace CoreEngine.Tests.Rows;

/// <summary>One application in four releases, which all have the same calls.</summary>
[Replicated(Deterministic = true)]
internal sealed partial class ShopWithDictionary
{
    private readonly Dictionary<string, long> _orders = new(StringComparer.OrdinalIgnoreCase);
    private DateTimeOffset? _due;
    private long _sum;
    private int _rings;

    [Command]
    public long Order(string id, long amount, CommandContext context)
    {
        (_orders[id], _due) = (_orders.GetValueOrDefault(id) + amount, _due ?? context.Time.AddSeconds(1));
        return _sum += amount;
    }

    [Query]
    public string Describe() => $"{_orders.Count} {_orders.Values.Sum()} {_sum} {_rings > 0 && _due is null}";

    [Alarm(nameof(_due))]
    private void Ring() => (_due, _rings) = (null, _rings + 1);
}

[Replicated]
internal sealed partial class ShopWithTable
{
    private readonly Table<string, long> _orders = new(StringComparer.OrdinalIgnoreCase) { ["initial"] = 1 };
    private DateTimeOffset? _due;
    private long _total;
    private int _rings;

    internal int Raises { get; private set; }

    protected override int ApplicationVersion => 1;

    protected override IReadOnlyList<Func<JsonNode?, JsonNode?>> StateMigrations => [RenameSum];

    internal static JsonNode? RenameSum(JsonNode? state)
    {
        state!["Total"] = state["Sum"]!.DeepClone();
        _ = state.AsObject().Remove("Sum");
        return state;
    }

    [Command]
    public long Order(string id, long amount, CommandContext context)
    {
        (_orders[id], _due) =
            ((_orders.TryGetValue(id, out long old) ? old : 0) + amount, _due ?? context.Time.AddSeconds(1));
        return _total += amount;
    }

    [Query]
    public string Describe() => $"{_orders.Count} {_orders.Values.Sum()} {_total} {_rings > 0 && _due is null}";

    protected override void OnVersionRaised(int previousVersion, CommandContext context) => Raises++;

    [Alarm(nameof(_due))]
    private void Ring() => (_due, _rings) = (null, _rings + 1);
}

[Replicated(Deterministic = true)]
internal sealed partial class DeterministicTill
{
    private DateTimeOffset? _due;
    private long _sum;
    private int _rings;

    [Command]
    public long Order(string id, long amount, CommandContext context)
    {
        _due ??= context.Time.AddSeconds(id.Length > 0 ? 1 : 2);
        return _sum += amount;
    }

    [Query]
    public string Describe() => $"{_sum} {_sum} {_sum} {_rings > 0 && _due is null}";

    [Alarm(nameof(_due))]
    private void Ring() => (_due, _rings) = (null, _rings + 1);
}

[Replicated]
internal sealed partial class Till
{
    private DateTimeOffset? _due;
    private long _total;
    private int _rings;

    internal int Raises { get; private set; }

    internal Guid Batch { get; private set; }

    protected override int ApplicationVersion => 1;

    protected override IReadOnlyList<Func<JsonNode?, JsonNode?>> StateMigrations => [ShopWithTable.RenameSum];

    [Command]
    public long Order(string id, long amount, CommandContext context)
    {
        _due ??= context.Time.AddSeconds(id.Length > 0 ? 1 : 2);
        return _total += amount;
    }

    [Command]
    public Guid Draw() => Batch = Guid.NewGuid();

    [Query]
    public string Describe() => $"{_total} {_total} {_total} {_rings > 0 && _due is null}";

    protected override void OnVersionRaised(int previousVersion, CommandContext context) => Raises++;

    [Alarm(nameof(_due))]
    private void Ring() => (_due, _rings) = (null, _rings + 1);
}
