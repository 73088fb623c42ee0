using System;

namespace CoreEngine.Cli.Tests.Inspection;

internal enum Grade
{
    Low,
    High = 5,
}

internal sealed record Moment(
    DateTime Time, DateTimeOffset Offset, DateOnly Day, TimeOnly Hour, TimeSpan Span, decimal Price, char Mark,
    bool Flag, Guid Id, int? Count, string? Note, Grade Grade);

[Replicated]
internal sealed partial class Depot
{
    private readonly Table<string, string> _notes = new(StringComparer.OrdinalIgnoreCase) { ["First"] = "initial" };
    private readonly Table<(string Tenant, long Id), int> _orders = [];
    private readonly Table<int, int> _numbers = [];
    private readonly Table<Grade, int> _grades = [];
    private readonly Table<Moment, int> _moments = [];
    private readonly Table<Guid, int> _unused = [];
    private int _writes;

    [Command]
    public int Note(string key, string text)
    {
        _notes[key] = text;
        return ++_writes;
    }

    [Command]
    public int Fill(int first, int count)
    {
        for (int at = first; at < first + count; at++)
        {
            _numbers[at] = at;
        }

        return _numbers.Count;
    }

    [Command]
    public int Empty()
    {
        _numbers.Clear();
        return _unused.Count;
    }

    [Command]
    public int AddKeys()
    {
        (_orders[("a", 1)], _orders[("ab", -2)], _orders[("ab", 300)], _orders[("abc", 0)]) = (1, 2, 3, 4);
        (_grades[Grade.High], _grades[(Grade)7]) = (1, 2);
        var time = new DateTime(2027, 1, 5, 9, 30, 0, DateTimeKind.Utc);
        var moment = new Moment(
            time, new DateTimeOffset(time).ToOffset(TimeSpan.FromHours(-3)), new(2027, 1, 5), new(9, 30),
            TimeSpan.FromHours(-25), -1.50m, '"', true, new Guid(1, 2, 3, new byte[8]), null, null, Grade.Low);
        (_moments[moment], _moments[moment with { Count = -1, Note = "é" }]) = (1, 2);
        return _moments.Count;
    }
}
