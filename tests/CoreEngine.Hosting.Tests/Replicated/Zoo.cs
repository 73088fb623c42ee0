using System;
using System.Collections.Generic;
using System.Collections.Immutable;
using System.Linq;

namespace CoreEngine.Hosting.Tests.Replicated;

internal enum Diet : byte
{
    Plants,
    [StoredAs("Flesh")]
    Meat = 7,
}

[Flags]
internal enum Skills : long
{
    None = 0,
    Swims = 1,
    Flies = 2,
    All = Swims | Flies,
    Digs = long.MinValue,
}

internal abstract record Animal(string Name);

internal record Bird(string Name, double Span, Skills Skills = Skills.Flies) : Animal(Name);

internal sealed record Owl(string Name, float? Hearing) : Bird(Name, 0.5);

internal sealed record Pack(string Name, ImmutableArray<Animal> Members, Animal? Leader) : Animal(Name);

internal readonly record struct Spot(short Row, Diet? Diet);

internal sealed record Tagged<T>(T Value, Guid Tag)
    where T : notnull;

/// <summary>Its constructor refuses defaults and changes its argument, so it must not run again.</summary>
internal sealed class Ticket(decimal price)
{
    private readonly decimal _gross = price > 0 ? price * 2 : throw new ArgumentOutOfRangeException(nameof(price));

    internal List<string> Stamps { get; } = [];

    internal int Visits { get; set; } = 3;

    public override string ToString() => FormattableString.Invariant($"{_gross}");
}

internal sealed class Gate(char letter)
{
    public override string ToString() => $"{letter}";
}

/// <summary>Has every kind of type that can be stored.</summary>
internal sealed record Census(
    Animal[] Animals,
    Dictionary<Spot, List<int?>> BySpot,
    ImmutableDictionary<string, Diet> Diets,
    SortedDictionary<DateOnly, (long Count, string? Note)> Days,
    ImmutableHashSet<string> Keepers,
    IReadOnlyDictionary<Skills, TimeSpan> Training,
    Stack<Tagged<Spot>> Moves,
    Queue<Tagged<string>> Waiting,
    IReadOnlyList<Ticket> Tickets,
    LinkedList<Gate> Gates,
    OrderedDictionary<long, DateTime> Feedings,
    byte[]? Photo,
    DateTimeOffset At,
    UInt128 Grains);

[Replicated(Deterministic = true)]
internal sealed partial class Zoo
{
    private static readonly IComparer<int> Falling = Comparer<int>.Create(static (a, b) => b.CompareTo(a));

    private readonly List<Census> _history = [];
    private readonly Dictionary<string, SortedSet<string>> _friends = new(StringComparer.OrdinalIgnoreCase);
    private readonly PriorityQueue<string, int> _jobs = new(Falling);

    [Command]
    public Census Record(Census census)
    {
        _history.Add(census);
        return census;
    }

    [Command]
    public string Befriend(string one, string other, int urgency = 1)
    {
        _ = _friends.TryAdd(one, new(StringComparer.Ordinal));
        _ = _friends[one].Add(other);
        _jobs.Enqueue(other, urgency);
        return $"{string.Join(' ', _friends[one])}; next {_jobs.Peek()}";
    }

    [Command]
    public string Adopt(Animal animal) => animal.Name;

    [Query]
    public Dictionary<string, SortedSet<string>> Friends() => _friends;

    [Query]
    public IEnumerable<Census> History() => _history.Where(static _ => true);
}
