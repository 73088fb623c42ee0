using System;
using System.Collections.Generic;
using System.Diagnostics;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Workload;
using CoreEngine.Model;

namespace CoreEngine.Load.Cluster;

/// <summary>How the callers wait.</summary>
internal enum CallForm
{
    /// <summary>One async loop per caller, each awaits its own <c>ProposeAsync</c>.</summary>
    Awaited,

    /// <summary>The same, and each goes on on the shard's thread: <see cref="Resumption.Inline"/>.</summary>
    Inline,

    /// <summary>As <see cref="Awaited"/>, in clients' sessions: each command takes effect exactly once.</summary>
    Session,

    /// <summary>One loop with many tickets: it takes all that are decided, and awaits the next one.</summary>
    Ticket,
}

/// <summary>What a workload is.</summary>
internal sealed record WorkloadShape(CallForm Form, int Payload, int Outstanding, uint Run, int Quorum);

/// <summary>Sums over all callers.</summary>
internal readonly record struct Tally(long Committed, long Refused, long Unknown, ulong Places);

/// <summary>
/// A closed loop: a fixed number of proposals under way, each replaced when its receipt came and was checked.
/// </summary>
internal sealed class Workload
{
    /// <summary>
    /// From this many callers on latencies are sampled: reading the clock for each would be part of what is measured.
    /// </summary>
    private const int SampleAllBelow = 64;
    private const int SampleEvery = 32;

    /// <summary>Callers that share a client's session.</summary>
    private const int CallersPerSession = 64;

    private readonly IReadOnlyList<Group> _groups;
    private readonly WorkloadShape _shape;
    private readonly ReceiptLedger[] _ledgers;
    private readonly Task[] _callers;
    private readonly Milestone _milestone = new();
    private readonly ulong _sampleMask;

    /// <summary>Empty: commands are plain.</summary>
    private Session[] _sessions = [];
    private Latencies? _latencies;
    private bool _stopping;

    internal Workload(Group group, WorkloadShape shape)
        : this([group], shape)
    {
    }

    /// <param name="groups">Callers are dealt out to them in turn, and move on after each write if there are more
    /// groups than callers. Tickets go to the first.</param>
    /// <param name="shape">What the callers do.</param>
    internal Workload(IReadOnlyList<Group> groups, WorkloadShape shape)
    {
        _groups = groups;
        _shape = shape;
        _sampleMask = shape.Outstanding < SampleAllBelow ? 0UL : SampleEvery - 1UL;
        int callers = shape.Form == CallForm.Ticket ? 1 : shape.Outstanding;
        _callers = new Task[callers];
        _ledgers = [.. Enumerable.Range(0, callers)
            .Select(i => new ReceiptLedger(shape.Run, (uint)i, shape.Payload, shape.Quorum))];
    }

    /// <summary>The first broken promise that a caller has noticed; null when all held.</summary>
    internal string? Violation => _ledgers
        .Select(static ledger => ledger.Violation)
        .FirstOrDefault(static text => text is not null);

    /// <summary>Why proposals were refused; for people.</summary>
    internal string? RefusalText => _ledgers
        .Where(static ledger => ledger.Refused > 0)
        .Select(static ledger => ledger.LastRefusal.ToString())
        .FirstOrDefault();

    /// <summary>The highest place that a caller was told.</summary>
    internal LineCoordinate Last => _ledgers.Select(static ledger => ledger.Last).MaxBy(static last => last.Index);

    /// <summary>Where latencies go from now on; null records none.</summary>
    internal void Measure(Latencies? latencies) => Volatile.Write(ref _latencies, latencies);

    /// <summary>Before <see cref="Start"/>: opens the sessions, where there are to be any.</summary>
    /// <exception cref="InvalidOperationException">One was refused.</exception>
    internal async Task PrepareAsync()
    {
        if (_shape.Form != CallForm.Session)
        {
            return;
        }

        _sessions = new Session[(_shape.Outstanding + CallersPerSession - 1) / CallersPerSession];
        for (int i = 0; i < _sessions.Length; i++)
        {
            _sessions[i] = await _groups[0].OpenSessionAsync();
            if (!_sessions[i].IsOpen)
            {
                throw new InvalidOperationException($"no session: {_sessions[i].Opening}");
            }
        }
    }

    internal void Start()
    {
        if (_shape.Form == CallForm.Ticket)
        {
            _callers[0] = TakeTicketsAsync();
            return;
        }

        for (int i = 0; i < _callers.Length; i++)
        {
            _callers[i] = CallAsync(_ledgers[i], (ulong)i);
        }
    }

    /// <summary>The sums at this moment.</summary>
    internal Tally Read()
    {
        var tally = default(Tally);
        foreach (ReceiptLedger ledger in _ledgers)
        {
            tally = new Tally(
                tally.Committed + ledger.Committed,
                tally.Refused + ledger.Refused,
                tally.Unknown + ledger.Unknown,
                unchecked(tally.Places + ledger.Places));
        }

        return tally;
    }

    /// <summary>Blocks until so many further operations have ended (to within a few per caller).</summary>
    /// <exception cref="TimeoutException">They did not.</exception>
    internal void WaitFor(long operations, TimeSpan patience)
    {
        if (!_milestone.TryAwait(operations, patience))
        {
            throw new TimeoutException(
                $"{operations} operations did not complete within {patience}; last refusal: {RefusalText ?? "none"}");
        }
    }

    /// <summary>No caller starts anew; ends when all receipts have come.</summary>
    internal async Task StopAsync()
    {
        Volatile.Write(ref _stopping, true);
        await Task.WhenAll(_callers);
        foreach (Session session in _sessions)
        {
            await session.DisposeAsync();
        }
    }

    private async Task CallAsync(ReceiptLedger ledger, ulong caller)
    {
        int at = (int)(caller % (ulong)_groups.Count);
        int stride = _shape.Outstanding < _groups.Count ? _shape.Outstanding : 0;
        Group group = _groups[at];
        Session? session = _sessions.Length == 0 ? null : _sessions[caller / CallersPerSession];
        Resumption resumption = _shape.Form == CallForm.Inline ? Resumption.Inline : Resumption.Pool;
        await Task.Yield();
        for (ulong i = caller; !Volatile.Read(ref _stopping); i++)
        {
            long started = (i & _sampleMask) == 0 ? Stopwatch.GetTimestamp() : 0;
            Outcome outcome = ledger.Account(await (session is null
                ? group.ProposeAsync(ledger.Next(), resumption, ledger.Reply)
                : session.ProposeAsync(ledger.Next(), ledger.Reply)));
            if (started != 0)
            {
                Volatile.Read(ref _latencies)?.RecordSince(started);
            }

            _milestone.Pass(i);
            if (stride != 0)
            {
                at = (at + stride) % _groups.Count;
                group = _groups[at];
                ledger.ChangeGroup();
            }

            if (outcome == Outcome.Refused)
            {
                // Typed back-pressure: let the others go first.
                await Task.Yield();
            }
        }

        // Whoever waits for this caller may block, and must not go on on the shard's thread.
        await Task.Yield();
    }

    private async Task TakeTicketsAsync()
    {
        byte[] reply = new byte[LedgerMachine.ReplyBytes];
        ReceiptLedger ledger = _ledgers[0];
        Group group = _groups[0];
        var window = new TicketWindow(_shape.Outstanding);
        await Task.Yield();
        while (true)
        {
            Fill(window, ledger, group);
            if (window.IsEmpty)
            {
                if (Volatile.Read(ref _stopping))
                {
                    return;
                }

                // Everything was refused: let the others go first.
                await Task.Yield();
                continue;
            }

            if (!group.TryTake(window.Head.Ticket, reply, out Receipt receipt))
            {
                receipt = await group.TakeAsync(window.Head.Ticket, reply).ConfigureAwait(false);
            }

            TicketWindow.Place head = window.Take();
            if (head.Started != 0)
            {
                Volatile.Read(ref _latencies)?.RecordSince(head.Started);
            }

            ledger.Account(receipt, reply, head.Sequence);
            _milestone.Pass(head.Sequence);
        }
    }

    private void Fill(TicketWindow window, ReceiptLedger ledger, Group group)
    {
        while (!window.IsFull && !Volatile.Read(ref _stopping))
        {
            ulong next = ledger.Sequence + 1;
            long started = (next & _sampleMask) == 0 ? Stopwatch.GetTimestamp() : 0;
            if (!group.TryPropose(ledger.Next(), out ProposalTicket ticket, out Refusal refusal))
            {
                ledger.Account(new Receipt { Outcome = Outcome.Refused, Refusal = refusal }, default);
                return;
            }

            window.Add(ticket, started, ledger.Sequence);
        }
    }
}
