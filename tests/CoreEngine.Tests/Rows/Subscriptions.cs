using System;
using System.Collections.Generic;
using System.Linq;

namespace CoreEngine.Tests.Rows;

internal sealed class Plan
{
    public DateTimeOffset? Due { get; set; }

    public string Mode { get; set; } = "";

    public int Runs { get; set; }

    internal DateTimeOffset? Next => Mode == "unreadable" ? throw new FormatException("No calendar.") : Due;
}

/// <summary>Has an alarm for each row, and one for the class. A mode says how each behaves.</summary>
[Replicated]
internal sealed partial class Subscriptions([NotStored] Action<string>? hook = null)
{
    private readonly Table<string, Plan> _plans = new(StringComparer.OrdinalIgnoreCase);
    private readonly Table<int, DateTimeOffset> _chores = [];
    private string _mode = "";

    private DateTimeOffset? NextChore => _mode is "" || _chores.Count == 0 ? null : _chores.Values.First();

    [Command]
    public void Add(string prefix, int count, string mode, double seconds, CommandContext context)
    {
        for (int at = 0; at < count; at++)
        {
            _plans[$"{prefix}{at}"] = new() { Due = context.Time.AddSeconds(seconds), Mode = mode };
        }
    }

    [Command]
    public void Mend(string id) => _plans[id].Mode = "";

    [Command]
    public bool Cancel(string id) => _plans.Remove(id);

    [Command]
    public void AddChores(int count, string mode, CommandContext context)
    {
        _mode = mode;
        Enumerable.Range(0, count).ToList().ForEach(it => _chores[it] = context.Time);
    }

    [Query]
    public Dictionary<string, int> Runs() => _plans.ToDictionary(static it => it.Key, static it => it.Value.Runs);

    [Query]
    public int Chores() => _chores.Count;

    [Alarm(nameof(Plan.Next), Table = nameof(_plans))]
    private void Renew(string id, Plan plan, CommandContext context)
    {
        hook?.Invoke(id);
        plan.Runs++;
        plan.Due = plan.Mode switch
        {
            "throws" => throw new InvalidOperationException("The card has expired."),
            "stays" => plan.Due,
            "daily" => plan.Due!.Value.AddDays(1),
            "always" => context.Time,
            _ => null,
        };
    }

    [Alarm(nameof(NextChore))]
    private void Work()
    {
        hook?.Invoke("chore");
        int first = _chores.Keys.First();
        _ = _mode is "works" or "throws" && _chores.Remove(first);
        _ = _mode == "grows" && _chores.TryAdd(first - 1, _chores[first]);
        _mode = _mode == "throws" ? throw new InvalidOperationException("The chore is odd.") : _mode;
    }
}
