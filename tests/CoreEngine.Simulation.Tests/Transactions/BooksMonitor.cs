using System.Collections.Generic;
using System.Linq;
using System.Text.RegularExpressions;
using CoreEngine.Simulation.Checkers;
using CoreEngine.Simulation.Histories;
using static CoreEngine.Simulation.Tests.Restores.Site;

namespace CoreEngine.Simulation.Tests.Transactions;

/// <summary>Records what callers and feeds were told, and compares it with the rows.</summary>
internal sealed partial class BooksMonitor
{
    private readonly List<Call> _calls = [];
    private readonly List<List<long>> _feeds = [];
    private readonly List<(long Time, int Process, HistoryEventType Type, Step Step)> _events = [];

    /// <summary>The longest that any replica has shown.</summary>
    private Line[] _journal = [];
    private long _time;

    internal IEnumerable<Line> Journal => _journal;

    /// <summary>The time of an event. It only orders them.</summary>
    internal long Tick() => ++_time;

    internal Call Begin(Order order)
    {
        _calls.Add(new(order, Tick()));
        return _calls[^1];
    }

    /// <summary>Records one attempt. All that have a result must have the same.</summary>
    /// <param name="result">Null if its process has ended.</param>
    internal void End(Call call, CommandResult<Line>? result)
    {
        if (result is not { Status: CommandStatus.Applied or CommandStatus.Rejected } known)
        {
            call.MayApply |= result?.Status != CommandStatus.Refused;
            return;
        }

        Require(Told(call.Result ?? known) == Told(known), $"retry: {call.Order} got {known} after {call.Result}");
        (call.Result, call.Ended) = (known, call.Ended ?? Tick());
    }

    internal void Read(string key, long writer, long began) =>
        Add(began, Tick(), new(HistoryFunction.Read, key, ValueOf(writer)));

    /// <summary>Returns the list for the orders that a feed shows without a snapshot between them.</summary>
    internal List<long> BeginFeed()
    {
        _feeds.Add([]);
        return _feeds[^1];
    }

    /// <summary>Any version of any replica has the rows of its journal, and all journals agree.</summary>
    internal void Audit(uint replica, Dump dump)
    {
        string expected = Books.Replay(dump.Journal);
        Require(dump.State == expected, $"wrong rows: replica {replica} has\n{dump.State}\ninstead of\n{expected}");
        Require(
            _journal.Zip(dump.Journal).All(static it => it.First == it.Second),
            $"divergence: replica {replica} has another journal");
        _journal = dump.Journal.Length > _journal.Length ? dump.Journal : _journal;
    }

    /// <summary>Call it after a linearizable <see cref="Audit"/>, once all calls have ended.</summary>
    internal void Conclude()
    {
        Dictionary<long, Line> lines = [];
        foreach ((Line line, Line? before) in _journal.Zip(_journal.Prepend(null)))
        {
            Require(lines.TryAdd(line.Order.Id, line), $"applied twice: {line.Order}");
            Require(
                before is null || (before.Index < line.Index && before.Term <= line.Term && before.Stamp < line.Stamp),
                $"context: {line} follows {before}");
        }

        _calls.ForEach(call => Check(call, lines.GetValueOrDefault(call.Order.Id)));
        List<long> ordered = [.. _journal.Select(static it => it.Order.Id).Where(static it => it > 0)];
        foreach (List<long> feed in _feeds.Where(static it => it.Count > 0))
        {
            Require(
                ordered.SkipWhile(it => it != feed[0]).Take(feed.Count).SequenceEqual(feed),
                $"feed: the journal lacks the sequence {string.Join(' ', feed)}");
        }

        LinearizabilityVerdict verdict = LinearizabilityChecker.Check([.. _events.OrderBy(static it => it.Time).Select(
            static (it, index) => new HistoryEvent(
                index, it.Time, it.Process, it.Type, it.Step.Function, it.Step.Key, it.Step.Value, it.Step.Expected))],
            new CheckerLimits { MemoryBytesMax = 2L << 30, StepsMax = 500_000_000 });
        Require(verdict.Verdict == Verdict.Linearizable, $"history: {verdict.Explanation}");
    }

    private static (ulong Index, Line? Reply, string? Error) Told(CommandResult<Line> result) =>
        (result.Receipt.Coordinate.Index, result.Status == CommandStatus.Applied ? result.Reply : null, result.Error);

    private static string? ValueOf(long writer) => writer == 0 ? null : $"{writer}";

    [GeneratedRegex(@"It saw (\d+)")]
    private static partial Regex Saw();

    private void Check(Call call, Line? line)
    {
        Order order = call.Order;
        if (call.Result is { Status: CommandStatus.Applied, Reply: var reply })
        {
            Require(line == reply, $"lost write: {reply} was acknowledged, and the journal has {line}");
        }
        else
        {
            bool mayApply = call is { Result: null, MayApply: true } && !order.Fails && order.Act != Act.Exhaust;
            Require(line is null || mayApply, $"failed write: the journal has {line}, whose result is {call.Result}");
        }

        if (line is not null && call.Result?.Receipt.Coordinate is { } entry)
        {
            Require(line.Term == entry.LeaderEpoch, $"fencing: {line} was logged at {entry}");
            Require(line.Index <= entry.Index, $"context: {line} was logged at {entry}");
        }

        AddToHistory(call, line);
    }

    private void AddToHistory(Call call, Line? line)
    {
        Order order = call.Order;
        if (line is not null && order.Act is Act.Write or Act.Delete)
        {
            Add(call.Began, call.Ended, order.Act == Act.Delete
                ? new(HistoryFunction.Delete, order.Key, null)
                : new(HistoryFunction.Cas, order.Key, ValueOf(order.Id), ValueOf(line.Saw)));
        }
        else if (call.Result is { } result && order.Act != Act.Exhaust)
        {
            // A rejection has read the state too.
            Match saw = Saw().Match(result.Error ?? "");
            Require(line is not null || saw.Success, $"{order} failed for no reason: {result}");
            long writer = line?.Saw ?? long.Parse(saw.Groups[1].Value, null);
            Add(call.Began, call.Ended, new(HistoryFunction.Read, order.Key, ValueOf(writer)));
        }
    }

    private void Add(long began, long? ended, Step step)
    {
        int process = _events.Count;
        Step invoked = step.Function == HistoryFunction.Read ? step with { Value = null } : step;
        _events.Add((began, process, HistoryEventType.Invoke, invoked));
        _events.Add((ended ?? Tick(), process, ended is null ? HistoryEventType.Info : HistoryEventType.Ok, step));
    }

    /// <summary>An order, with all its attempts.</summary>
    internal sealed record Call(Order Order, long Began)
    {
        internal CommandResult<Line>? Result { get; set; }

        internal long? Ended { get; set; }

        /// <summary>An attempt has an unknown outcome.</summary>
        internal bool MayApply { get; set; }
    }

    private sealed record Step(HistoryFunction Function, string Key, string? Value, string? Expected = null);
}
