using System;
using System.Collections.Concurrent;
using System.Collections.Generic;
using System.Collections.Immutable;
using System.IO;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;

namespace CoreEngine.Cli.Tests.Lifecycle;

/// <summary>Stores numbers in a transactional class. A row must be as it was acknowledged, and a command that throws
/// must leave none.</summary>
internal sealed class TablesPart
{
    private readonly ConcurrentDictionary<int, string> _replies = new();

    internal async Task<bool> WriteAsync(IGroup<Vouchers> group, int number, CancellationToken token)
    {
        IdempotencyKey? key = number % 2 == 0 ? new(2, (ulong)number, TimeSpan.FromMinutes(5)) : null;
        _ = number % 3 == 0 ? await group.IssueAsync(-number, token) : default;
        CommandResult<string> result = await group.IssueAsync(number, key, token);
        result = key is not null && result.Status == CommandStatus.Unknown
            ? await group.IssueAsync(number, key, token)
            : result;
        return result.Status == CommandStatus.Applied && _replies.TryAdd(number, result.Reply);
    }

    internal async Task<IEnumerable<int>> ReadAsync(IGroup<Vouchers> group, CancellationToken token)
    {
        var read = await group.AllAsync(token);
        (KeyValuePair<int, string>[] rows, int issued) =
            read.IsGranted ? read.Value : throw new IOException($"{read.Point.Refusal}");
        var wrong = rows.Where(it => it.Key < 0 || _replies.GetValueOrDefault(it.Key, it.Value) != it.Value).ToList();
        return wrong is [] && issued == rows.Length
            ? rows.Select(static it => it.Key)
            : throw new InvalidDataException($"{issued} issued, {rows.Length} rows, wrong: {string.Concat(wrong)}");
    }
}

/// <summary>Each start is like another release: it has its own fee, and its own hash order.</summary>
[Replicated]
internal sealed partial class Vouchers
{
    private readonly Table<int, string> _vouchers = [];
    private int _issued;

    [NotStored]
    private readonly int _fee = Ambient.Random.Next() | 1;

    [Command]
    public string Issue(int number)
    {
        var salted = EqualityComparer<int>.Create(static (one, other) => one == other, it => unchecked(it * _fee));
        string order = string.Concat(Enumerable.Range(1, 6).ToImmutableHashSet(salted));
        string voucher = _vouchers[number] = $"{Ambient.NewGuid()} {Ambient.UtcNow:O} {order} {_fee}";
        _issued++;
        return number > 0 ? voucher : throw new InvalidOperationException("The number is negative.");
    }

    [Query]
    public (KeyValuePair<int, string>[] Rows, int Issued) All() => ([.. _vouchers], _issued);
}
