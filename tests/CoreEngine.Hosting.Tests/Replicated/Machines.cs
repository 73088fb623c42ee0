using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using CoreEngine.Generated;
using CoreEngine.Recipes.Outbox;
using Microsoft.Data.Sqlite;

namespace CoreEngine.Hosting.Tests.Replicated;

internal sealed record Expiry(int Seat, DateTimeOffset Due, DateTimeOffset Ran);

[Replicated(Deterministic = true)]
internal sealed partial class Theatre
{
    private readonly SortedDictionary<int, DateTimeOffset> _holds = [];
    private readonly List<Expiry> _expired = [];
    private bool _isJammed;

    /// <summary>How often this replica has looked for the next alarm.</summary>
    [NotStored]
    internal int Looks { get; private set; }

    private DateTimeOffset? NextExpiry
    {
        get
        {
            Looks++;
            return _holds.Count == 0 ? null : _holds.Values.Min();
        }
    }

    [Command]
    public DateTimeOffset Hold(int seat, double seconds, CommandContext context) => _holds.ContainsKey(seat)
        ? throw new CommandRejectedException("The seat is held.")
        : _holds[seat] = context.Time.AddSeconds(seconds);

    [Command]
    public void Jam(bool isJammed) => _isJammed = isJammed;

    [Query]
    public int[] Held() => [.. _holds.Keys];

    [Query]
    public List<Expiry> Expired() => _expired;

    /// <summary>Does not check the time, so that an early run would show.</summary>
    [Alarm(nameof(NextExpiry))]
    private void Expire(CommandContext context)
    {
        if (!_isJammed)
        {
            (int seat, DateTimeOffset due) = _holds.MinBy(static it => it.Value);
            _expired.Add(new(seat, due, context.Time));
            _ = _holds.Remove(seat);
        }
    }
}

[Replicated]
internal sealed partial class Diary(EngineOptions options)
    : ReplicatedDatabase(() => new SqliteConnection($"Data Source={Path.Combine(options.Directory, "diary.db")}"))
{
    protected override string Schema => "CREATE TABLE notes (text TEXT PRIMARY KEY, until INTEGER)";

    private DateTimeOffset? Next => Query<DateTimeOffset?>(
        "SELECT min(until) FROM notes",
        static row => row.IsDBNull(0) ? null : DateTimeOffset.FromUnixTimeSeconds(row.GetInt64(0)))[0];

    [Command]
    public int Note(string text, CommandContext context) =>
        Execute("INSERT INTO notes VALUES ($1, $2)", text, context.Time.ToUnixTimeSeconds() + 10);

    [Query]
    public IReadOnlyList<string> Notes() => Query("SELECT text FROM notes", static row => row.GetString(0));

    [Alarm(nameof(Next))]
    private void Forget(CommandContext context) =>
        Execute("DELETE FROM notes WHERE until <= $1", context.Time.ToUnixTimeSeconds());
}

[Replicated(Deterministic = true)]
internal sealed partial class Mailer : ReplicatedOutbox
{
    private int _sent;

    [Command]
    public int Send(string to)
    {
        Emit(to, "mail");
        return ++_sent;
    }

    protected override string? KeyOf(Invocation command) => Methods.Send.TryRead(command, out var it) ? it.To : null;
}

[Replicated(Deterministic = true)]
internal sealed partial class Ticker
{
    private DateTimeOffset _next;
    private int _ticks;

    [Query]
    public int Ticks() => _ticks;

    [Alarm(nameof(_next))]
    private void Tick(CommandContext context) => (_next, _ticks) = (context.Time, _ticks + 1);
}

[Replicated(Deterministic = true)]
internal sealed partial class Viewer
{
    private readonly List<int> _items = [];

    internal IReadOnlyList<int> View { get; private set; } = [];

    [Command]
    public void Look(bool wraps) => View = wraps ? _items.AsReadOnly() : _items;
}
