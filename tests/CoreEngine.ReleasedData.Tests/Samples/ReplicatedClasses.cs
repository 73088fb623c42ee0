using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Recipes.Outbox;
using Microsoft.Data.Sqlite;

namespace CoreEngine.ReleasedData.Tests.Samples;

internal enum Tier
{
    Stalls,
    Balcony,
}

internal sealed record Ticket(Guid Id, int Number, long Serial, double Odds, Tier Tier, DateTimeOffset SoldAt);

/// <summary>Uses every call of <see cref="CommandRandom"/>, and keeps the values.</summary>
[Replicated(Deterministic = true)]
internal sealed partial class Raffle
{
    private readonly Dictionary<string, Ticket> _tickets = [];
    private readonly SortedDictionary<string, DateTimeOffset> _reminders = new(StringComparer.Ordinal);
    private readonly HashSet<string> _reminded = [];

    [StoredAs("Draws")]
    private readonly List<(byte[] Salt, int[] Order)> _shuffles = [];
    private decimal _count;

    private DateTimeOffset? NextReminder => _reminders.Count == 0 ? null : _reminders.Values.Min();

    [Command]
    public Ticket Sell(string buyer, CommandContext context)
    {
        if (_tickets.ContainsKey(buyer))
        {
            throw new CommandRejectedException("One ticket each.");
        }

        (byte[] salt, int[] order) = (new byte[40], [1, 2, 3, 4, 5, 6]);
        context.Random.NextBytes(salt);
        context.Random.Shuffle<int>(order);
        _shuffles.Add((salt, order));
        return _tickets[buyer] = new(
            context.NewGuid(),
            context.Random.Next(1, 1000),
            context.Random.NextInt64(long.MinValue, long.MaxValue),
            context.Random.NextDouble(),
            (Tier)context.Random.Next(2),
            context.Time);
    }

    [Command]
    public void Remind(string name, int minutes, CommandContext context) =>
        _reminders[name] = context.Time.AddMinutes(minutes);

    [Command]
    public decimal Count() => _count += 1.50m;

    [Query]
    public int Pending() => _reminders.Count;

    [Query]
    public string[] Describe() =>
    [
        .. _tickets.OrderBy(static it => it.Key, StringComparer.Ordinal).Select(static it => $"{it.Key}: {it.Value}"),
        .. _shuffles.Select(static it => $"draw: {Convert.ToHexString(it.Salt)} {string.Join(' ', it.Order)}"),
        .. _reminders.Select(static it => $"pending: {it.Key} at {it.Value:O}"),
        $"reminded: {string.Join(' ', _reminded.Order(StringComparer.Ordinal))}",
    ];

    [Alarm(nameof(NextReminder))]
    private void Ring(CommandContext context)
    {
        foreach (string name in _reminders.Where(it => it.Value <= context.Time).Select(static it => it.Key).ToList())
        {
            _ = _reminders.Remove(name);
            _ = _reminded.Add(name);
        }
    }
}

/// <summary>Keeps the values of SQL's random and time functions, drawn between those of the context.</summary>
[Replicated]
internal sealed partial class Ledger(string database) : ReplicatedDatabase(() => new SqliteConnection(database))
{
    protected override string Schema => """
        CREATE TABLE entries (
            name TEXT UNIQUE, id TEXT, number INTEGER, salt BLOB DEFAULT (randomblob(20)),
            at DEFAULT CURRENT_TIMESTAMP);
        CREATE TABLE reminders (name TEXT, due INTEGER, rings INTEGER DEFAULT 0);
        CREATE TABLE counts (id INTEGER PRIMARY KEY)
        """;

    private DateTimeOffset? NextReminder => Query(
        "SELECT due FROM reminders WHERE rings = 0 ORDER BY due LIMIT 1",
        static row => (DateTimeOffset?)DateTimeOffset.FromUnixTimeMilliseconds(row.GetInt64(0))).SingleOrDefault();

    [Command]
    public string Book(string name, CommandContext context)
    {
        _ = Execute("INSERT INTO entries (name, id, number) VALUES ($1, $2, random())", name, $"{context.NewGuid()}");
        return $"{Query("SELECT random()", static row => row.GetInt64(0))[0]} {context.NewGuid()}";
    }

    [Command]
    public void Remind(string name, int minutes, CommandContext context) => Execute(
        "INSERT INTO reminders (name, due) VALUES ($1, $2)",
        name,
        context.Time.AddMinutes(minutes).ToUnixTimeMilliseconds());

    [Command]
    public long Count() => Query("INSERT INTO counts DEFAULT VALUES RETURNING id", static row => row.GetInt64(0))[0];

    [Query]
    public int Pending() => Query("SELECT count(*) FROM reminders WHERE rings = 0", static row => row.GetInt32(0))[0];

    [Query]
    public string[] Describe() =>
    [
        .. Lines("SELECT format('%s: %s %d %s %s', name, id, number, hex(salt), at) FROM entries ORDER BY name"),
        .. Lines("SELECT format('reminder %s at %d rang %d times', name, due, rings) FROM reminders ORDER BY name"),
    ];

    private IReadOnlyList<string> Lines(string sql) => Query(sql, static row => row.GetString(0));

    [Alarm(nameof(NextReminder))]
    private void Ring(CommandContext context) =>
        Execute("UPDATE reminders SET rings = 1 WHERE due <= $1", context.Time.ToUnixTimeMilliseconds());
}

/// <summary>Emits effects from commands and from an alarm. All have one key, which fixes their order.</summary>
[Replicated(Deterministic = true)]
internal sealed partial class Mailer : ReplicatedOutbox
{
    private readonly List<(string Name, DateTimeOffset Due)> _reminders = [];
    private long _count;

    private DateTimeOffset? NextReminder => _reminders.Count == 0 ? null : _reminders.Min(static it => it.Due);

    [Command]
    public Guid Invite(string guest, CommandContext context)
    {
        if (guest.Length == 0)
        {
            throw new CommandRejectedException("Name the guest.");
        }

        Guid code = context.NewGuid();
        Emit("mail", $"invitation {code} for {guest}");
        return code;
    }

    [Command]
    public void Remind(string name, int minutes, CommandContext context) =>
        _reminders.Add((name, context.Time.AddMinutes(minutes)));

    [Command]
    public long Count()
    {
        Emit("mail", $"count {_count + 1}");
        return ++_count;
    }

    [Query]
    public int Pending() => _reminders.Count;

    [Alarm(nameof(NextReminder))]
    private void Ring(CommandContext context)
    {
        DateTimeOffset now = context.Time;
        foreach ((string name, _) in _reminders.Where(it => it.Due <= now))
        {
            Emit("mail", $"reminder {name}");
        }

        _ = _reminders.RemoveAll(it => it.Due <= now);
    }
}
