using System;
using System.Collections.Generic;
using System.Runtime.CompilerServices;
using CoreEngine.Model;
using CoreEngine.Simulation.Monitoring;
using CoreEngine.Simulation.Scripting;

namespace CoreEngine.Simulation.Tests.Releases;

/// <summary>What the bank should do. It gets the clients' orders, and never anything that was serialized.</summary>
internal sealed class BankModel
{
    internal const int Accounts = 5;

    private readonly long[] _balances = new long[Accounts];
    private long _transfers;
    private long _checksum;
    private int _version;

    internal Books Books => new(string.Join(' ', _balances), _transfers, _checksum, _version);

    internal void Raise(int version) =>
        (_balances[0], _version) = (_balances[0] + (100 * (version - _version)), version);

    /// <returns>The account's new balance, or null if the order is rejected.</returns>
    internal long? Execute(Order order)
    {
        if (order.Kind == OrderKind.Deposit)
        {
            _balances[order.Account] += order.Amount + order.Bonus;
        }
        else if (_balances[order.Account] >= order.Amount + _version)
        {
            _balances[order.Account] -= order.Amount + _version;
            _balances[order.To] += order.Kind == OrderKind.Transfer ? order.Amount : 0;
            _transfers += order.Kind == OrderKind.Transfer ? 1 : 0;
        }
        else
        {
            return null;
        }

        _checksum = unchecked((_checksum * 31) + order.Id);
        return _balances[order.Account];
    }
}

/// <summary>Records a run, and compares every answer and every state that was served with the model.</summary>
/// <remarks>The replicas supply only the position of each order and of each rise of the version.</remarks>
internal sealed class ReleaseHistory(ReleasePlan plan)
{
    private readonly List<Order> _orders = [];
    private readonly SortedDictionary<ulong, (long Id, int Version)> _log = [];
    private readonly Dictionary<long, ulong> _indexes = [];
    private readonly List<(Order Order, Answer Answer)> _answers = [];
    private readonly List<(string Replica, ulong Index, Books Books)> _reads = [];
    private readonly Dictionary<long, int> _unrefused = [];
    private string? _violation;

    /// <summary>The highest version that all replicas have been allowed to enter so far.</summary>
    internal int VersionAllowed { get; set; }

    /// <summary>The index of the latest order that was acknowledged.</summary>
    internal ulong Acknowledged { get; private set; }

    /// <summary>How often each notable event occurred.</summary>
    internal SortedDictionary<string, long> Counts { get; } = new(StringComparer.Ordinal);

    internal void Count(string name) => Counts[name] = Counts.GetValueOrDefault(name) + 1;

    /// <summary>Keeps the first violation. It is thrown later, because the engine may be on the stack now.</summary>
    internal void Check(bool holds, [InterpolatedStringHandlerArgument(nameof(holds))] ref ViolationText text) =>
        _violation ??= holds ? null : text.ToString();

    internal void ThrowIfViolated()
    {
        if (_violation is not null)
        {
            throw new ScenarioException(_violation);
        }
    }

    /// <summary>Gives an order its ID.</summary>
    internal Order Add(Order order)
    {
        _orders.Add(order with { Id = _orders.Count + 1 });
        return _orders[^1];
    }

    internal void Proposed(Order order) => _unrefused[order.Id] = _unrefused.GetValueOrDefault(order.Id) + 1;

    internal void Answered(Order order, Answer answer)
    {
        _unrefused[order.Id] -= answer.Status == CommandStatus.Refused ? 1 : 0;
        if (answer.Receipt.Outcome == Outcome.Committed)
        {
            _answers.Add((order, answer));
            Acknowledged = ulong.Max(Acknowledged, answer.Receipt.Coordinate.Index);
        }
    }

    internal void Applied(ulong index, long id)
    {
        Check(id >= 1 && id <= _orders.Count, $"validity: nobody proposed order {id}, which is at index {index}");
        Check(
            _indexes.TryAdd(id, index) || _indexes[id] == index,
            $"exactly once: order {id} is at index {_indexes[id]} and at {index}");
        Place(index, (id, 0));
    }

    internal void Raised(ulong index, int version)
    {
        Check(version <= VersionAllowed, $"version: it rose to {version} at index {index}, past {VersionAllowed}");
        if (!_log.ContainsKey(index))
        {
            Count("version rise");
        }

        Place(index, (0, version));
    }

    internal void Served(string replica, ulong index, Books books) => _reads.Add((replica, index, books));

    /// <summary>Runs the model over the log.</summary>
    internal void Verify()
    {
        ThrowIfViolated();
        var model = new BankModel();
        List<Books> states = [model.Books];
        Dictionary<long, long?> balances = [];
        foreach ((long id, int version) in _log.Values)
        {
            if (id == 0)
            {
                model.Raise(version);
            }
            else
            {
                Check(_unrefused[id] > 0, $"false refusal: order {id} is at index {_indexes[id]}");
                balances[id] = model.Execute(_orders[(int)id - 1]);
            }

            states.Add(model.Books);
        }

        ulong[] indexes = [.. _log.Keys];
        foreach ((string replica, ulong index, Books books) in _reads)
        {
            int found = Array.BinarySearch(indexes, index);
            Books expected = states[found >= 0 ? found + 1 : ~found] with { Stray = plan.HasDrift ? books.Stray : 0 };
            Check(books == expected, $"wrong state: {replica} served {books} at index {index}, not {expected}");
        }

        _answers.ForEach(each => VerifyAnswer(each.Order, each.Answer, balances.GetValueOrDefault(each.Order.Id)));
        ThrowIfViolated();
    }

    private void VerifyAnswer(Order order, Answer answer, long? balance)
    {
        ulong index = answer.Receipt.Coordinate.Index;
        Check(
            _indexes.GetValueOrDefault(order.Id) == index,
            $"skipped: {order} was acknowledged at index {index}, and no replica applied it there");

        // HotStuff's snapshots leave out the cached replies from before a change of release.
        bool mayBeLost = plan.IsHotStuff && answer.Receipt.IsRepeat;
        CommandStatus status = balance is null ? CommandStatus.Rejected : CommandStatus.Applied;
        Check(
            answer.Status == CommandStatus.ReplyLost
                ? mayBeLost
                : (answer.Status, answer.Balance) == (status, balance ?? 0),
            $"wrong answer: {order} at index {index} got {answer}, and the model's balance is {balance}");
    }

    private void Place(ulong index, (long Id, int Version) entry) => Check(
        _log.TryAdd(index, entry) || _log[index] == entry, $"agreement: index {index} is {_log[index]} and {entry}");
}
