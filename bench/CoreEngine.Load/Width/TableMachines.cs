using System;
using System.Collections.Generic;

namespace CoreEngine.Load.Width;

internal sealed class BankAccount
{
    public long Balance { get; set; }

    public string Note { get; set; } = "";

    internal static string KeyOf(int number) => $"account-{number}";
}

[Replicated]
internal sealed partial class TableBank
{
    private readonly Table<string, BankAccount> _accounts = [];

    [Command]
    public long Open(int first, int count, int noteLength)
    {
        for (int number = first; number < first + count; number++)
        {
            _accounts[BankAccount.KeyOf(number)] = new() { Note = new('x', noteLength) };
        }

        return _accounts.Count;
    }

    [Command]
    public long Transfer(string from, string to)
    {
        _accounts[from].Balance--;
        return ++_accounts[to].Balance;
    }
}

[Replicated(Deterministic = true)]
internal sealed partial class DictionaryBank
{
    private readonly Dictionary<string, BankAccount> _accounts = [];

    [Command]
    public long Open(int first, int count, int noteLength)
    {
        for (int number = first; number < first + count; number++)
        {
            _accounts[BankAccount.KeyOf(number)] = new() { Note = new('x', noteLength) };
        }

        return _accounts.Count;
    }

    [Command]
    public long Transfer(string from, string to)
    {
        _accounts[from].Balance--;
        return ++_accounts[to].Balance;
    }
}

internal sealed record Reminder(DateTimeOffset? Due);

[Replicated]
internal sealed partial class Reminders
{
    private readonly Table<int, Reminder> _reminders = [];
    private long _fired;

    /// <summary>Sets every so many reminders.</summary>
    [Command]
    public long Set(int first, int count, int step, TimeSpan delay, CommandContext context)
    {
        for (int at = 0; at < count; at++)
        {
            _reminders[first + (at * step)] = new(context.Time + delay);
        }

        return _fired;
    }

    [Query]
    public long Fired() => _fired;

    [Alarm(nameof(Reminder.Due), Table = nameof(_reminders))]
    private void Fire(int id, Reminder reminder) =>
        (_reminders[id], _fired) = (reminder with { Due = null }, _fired + 1);
}
