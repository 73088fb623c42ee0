using System;
using System.Collections.Generic;
using System.Linq;

namespace CoreEngine.Tests.Rows;

internal sealed class Account
{
    public long Balance { get; set; }

    public string Note { get; set; } = "";

    internal void Withdraw(long amount) =>
        Balance -= amount <= Balance ? amount : throw new InvalidOperationException("The balance is too low.");
}

/// <summary>Its commands use ordinary C#, and change rows before they fail.</summary>
[Replicated]
internal sealed partial class Bank([NotStored] Action<string>? hook = null)
{
    private readonly Table<string, Account> _accounts = new() { ["house"] = new() { Balance = 100 } };
    private readonly Table<Guid, string> _journal = [];
    private readonly Guid _id = Guid.NewGuid();
    private long _commands;

    internal long Commands => _commands;

    [Command]
    public Guid Transfer(string from, string to, long amount)
    {
        (Guid entry, _commands) = (Guid.NewGuid(), _commands + 1);
        _journal[entry] = $"{DateTime.Now:O}";
        _ = _accounts.TryAdd(to, new());
        _accounts[to].Balance += amount;
        hook?.Invoke(to);
        _accounts[from].Withdraw(amount);
        return entry;
    }

    [Command]
    public int Import(int count, bool clears, bool fails)
    {
        _ = _accounts.Remove("house");
        if (clears)
        {
            _accounts.Clear();
        }

        for (int at = 0; at < count; at++)
        {
            _accounts[$"imported-{at}"] = new() { Note = new('x', 100) };
        }

        return fails ? throw new FormatException("The last row is bad.") : _accounts.Count;
    }

    [Command]
    public string Spoil(string how)
    {
        _accounts["house"].Balance = -1;
        _accounts["house"].Note = how == "emoji" ? "\U0001F600"[..1] : "";
        _accounts["twin"] = how == "alias" ? _accounts["house"] : new();
        return how == "recursion" ? Spoil(how) + "."
            : how == "cut reply" ? "\U0001F600"[..1]
            : new('x', how == "reply" ? 70_000 : 1);
    }

    [Command]
    public (ulong Index, ulong Stamp) Tell(CommandContext context) => (context.Index, context.Stamp);

    [Query]
    public string Describe() => $"{_id} {_commands} {string.Join(',', _journal)} {Balances().Sum(it => it.Value)}";

    [Query]
    public Dictionary<string, long> Balances() => _accounts.ToDictionary(it => it.Key, it => it.Value.Balance);

    [Query]
    public long Meddle(bool adds)
    {
        (_accounts["house"].Balance, _commands) = (-1, -1);
        _ = adds && _accounts.TryAdd("added", new());
        hook?.Invoke("query");
        return _accounts["house"].Balance;
    }
}
