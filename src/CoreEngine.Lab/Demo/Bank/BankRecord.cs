using System;
using System.Collections.Generic;
using System.Diagnostics;
using System.Linq;
using System.Threading;
using CoreEngine.Simulation.Histories;

namespace CoreEngine.Cli.Demo.Bank;

/// <summary>An attempt to move money, based on the versions that its transaction read.</summary>
/// <param name="Number">Unique in the run, and appended to both accounts.</param>
/// <param name="Read">The payer, the payee, and any accounts that are only read.</param>
internal sealed record Transfer(long Number, long Amount, IReadOnlyList<Account> Read)
{
    internal Account[] Written => [Read[0].Add(-Amount, Number), Read[1].Add(Amount, Number)];

    internal TransactionStep[] Steps =>
    [
        .. Read.SelectMany(static account => account.ReadSteps()),
        .. Written.Select(static account => account.AppendStep()),
    ];
}

/// <summary>How many transactions have ended in each way.</summary>
/// <param name="Unknown">Commits that ended without an outcome. Once resolved, they count in the others too.</param>
/// <param name="WrongAudits">Snapshot reads that lacked an account or had another total.</param>
internal readonly record struct BankCounts(
    long Committed,
    long Aborted,
    long Unknown,
    long ResolvedCommitted,
    long ResolvedAborted,
    long Audits,
    long WrongAudits)
{
    internal long Unresolved => Unknown - ResolvedCommitted - ResolvedAborted;
}

/// <summary>What the bank's clients have seen: the history, and the balances that it implies. Thread-safe.</summary>
internal sealed class BankRecord
{
    private readonly Lock _gate = new();
    private readonly long _start = Stopwatch.GetTimestamp();
    private readonly List<TransactionEvent> _events = [];
    private readonly Dictionary<string, long> _balances =
        Enumerable.Range(0, Account.Count).ToDictionary(Account.KeyOf, static _ => Account.OpeningBalance);

    private BankCounts _counts;
    private int _lastProcess;

    internal BankCounts Counts
    {
        get
        {
            lock (_gate)
            {
                return _counts;
            }
        }
    }

    /// <summary>A copy of the history so far.</summary>
    internal IReadOnlyList<TransactionEvent> Events
    {
        get
        {
            lock (_gate)
            {
                return [.. _events];
            }
        }
    }

    /// <summary>Records that a commit is about to be sent.</summary>
    /// <returns>Its process in the history. Each transaction has its own, as a client does not wait for an unknown
    /// outcome to be resolved.</returns>
    internal int Begin(Transfer transfer)
    {
        lock (_gate)
        {
            Add(++_lastProcess, HistoryEventType.Invoke, transfer.Steps);
            return _lastProcess;
        }
    }

    internal void MarkUnknown()
    {
        lock (_gate)
        {
            _counts = _counts with { Unknown = _counts.Unknown + 1 };
        }
    }

    internal void End(int process, Transfer transfer, bool isCommitted, bool wasUnknown)
    {
        lock (_gate)
        {
            Add(process, isCommitted ? HistoryEventType.Ok : HistoryEventType.Fail, transfer.Steps);
            int resolved = wasUnknown ? 1 : 0;
            _counts = isCommitted
                ? _counts with
                {
                    Committed = _counts.Committed + 1,
                    ResolvedCommitted = _counts.ResolvedCommitted + resolved,
                }
                : _counts with { Aborted = _counts.Aborted + 1, ResolvedAborted = _counts.ResolvedAborted + resolved };
            long amount = isCommitted ? transfer.Amount : 0;
            _balances[transfer.Read[0].Key] -= amount;
            _balances[transfer.Read[1].Key] += amount;
        }
    }

    /// <summary>Records a snapshot read of all accounts.</summary>
    internal void Audit(IReadOnlyList<Account> accounts)
    {
        TransactionStep[] steps = [.. accounts.SelectMany(static account => account.ReadSteps())];
        bool isRight = accounts.Count == Account.Count && accounts.Sum(static one => one.Balance) == Account.Total;
        lock (_gate)
        {
            Add(++_lastProcess, HistoryEventType.Invoke, steps);
            Add(_lastProcess, HistoryEventType.Ok, steps);
            _counts = _counts with
            {
                Audits = _counts.Audits + 1,
                WrongAudits = _counts.WrongAudits + (isRight ? 0 : 1),
            };
        }
    }

    /// <summary>Whether each balance is the result of exactly the transfers that are known to have committed.</summary>
    internal bool Explains(IReadOnlyList<Account> accounts)
    {
        lock (_gate)
        {
            return accounts.Count == Account.Count
                && accounts.All(account => _balances.GetValueOrDefault(account.Key, -1) == account.Balance);
        }
    }

    private void Add(int process, HistoryEventType type, TransactionStep[] steps) => _events.Add(new TransactionEvent(
        _events.Count,
        Stopwatch.GetElapsedTime(_start).Ticks * TimeSpan.NanosecondsPerTick,
        process,
        type,
        type == HistoryEventType.Ok ? steps : Array.ConvertAll(steps, static step => step with { List = null })));
}
