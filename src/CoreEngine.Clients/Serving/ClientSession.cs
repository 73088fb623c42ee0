using System;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Clients.Transport;
using CoreEngine.Clients.Wire;
using CoreEngine.IO;
using CoreEngine.IO.Ring;

namespace CoreEngine.Clients.Serving;

/// <summary>One client's stream on a replica. It never waits for the client: what does not fit is declined.</summary>
internal sealed class ClientSession : IDisposable
{
    private const int CallsMax = ClientLimits.CallsMax + ClientLimits.UrgentCallsMax;

    /// <summary>The sender's lanes. A renewal of a lease waits behind neither large replies nor many small ones.
    /// </summary>
    private const int LockLane = 0;
    private const int SmallLane = 1;
    private const int LargeLane = 2;

    private readonly CallServer _server;
    private readonly IMessageStream<Replies, Calls> _stream;
    private readonly ConnectionBudget _budget;
    private readonly BatchSender<(Reply, CallBudget)> _sender;
    private readonly CancellationTokenSource _ended = new();
    private readonly CancellationToken _end;

    /// <summary>Guards the fields after it, and keeps an abort away from a stream that has been handed back.</summary>
    private readonly Lock _gate = new();
    private readonly Dictionary<ulong, CancellationTokenSource> _watches = [];
    private int _calls;
    private int _unsent;
    private bool _isOver;
    private Task _sending = Task.CompletedTask;

    /// <summary>The state that the client has; null before the first message.</summary>
    private ReplicaState? _told;
    private string? _refusal;
    private long _receivedMs = Ambient.TickCount;
    private long _sendingSinceMs = long.MaxValue;

    internal ClientSession(CallServer server, IMessageStream<Replies, Calls> stream, ConnectionBudget budget)
    {
        (_server, _stream, _budget, _end) = (server, stream, budget, _ended.Token);
        _sender = new(SendAsync, LargeLane + 1);
    }

    public void Dispose() => _ended.Dispose();

    internal void Flush() => _sender.Flush();

    internal void Abort()
    {
        lock (_gate)
        {
            if (!_isOver)
            {
                _stream.Abort();
            }
        }
    }

    /// <param name="refusal">Why this client is not served, or null.</param>
    internal async Task RunAsync(string? refusal)
    {
        _refusal = refusal;
        TimeSpan period = ClientLimits.SilenceMax / 5;
        using ITimer watchdog = Ambient.Time.CreateTimer(_ => AbortIfStuck(), null, period, period);
        try
        {
            await _server.Condition.RenewAsync().ConfigureAwait(false);
            Flush();
            while (await _stream.ReceiveAsync().ConfigureAwait(false) is { } batch)
            {
                Receive(batch);
            }
        }
        catch (Exception)
        {
            // However the stream has broken, only this client is affected, and it connects again.
        }

        Abort();
        lock (_gate)
        {
            _isOver = true;
        }

        await _ended.CancelAsync().ConfigureAwait(false);
        await _sending.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private void AbortIfStuck()
    {
        long since = long.Min(Volatile.Read(ref _receivedMs), Volatile.Read(ref _sendingSinceMs));
        if (Ambient.TickCount - since >= ClientLimits.SilenceMax.TotalMilliseconds)
        {
            Abort();
        }
    }

    private void Receive(Calls batch)
    {
        long receivedNs = MonotonicClock.Now();
        long now = Ambient.TickCount;
        Volatile.Write(ref _receivedMs, now);
        _ = _server.Condition.RenewAsync();
        bool isLate = batch.ClockMs < now - ClientLimits.CallAgeMax.TotalMilliseconds;
        string cause = _refusal ?? (isLate ? "the call has arrived too late" : _server.Condition.State.Declines);
        ReadBatch? reads = null;
        foreach (Call call in batch.Calls_)
        {
            // A client that keeps its limits has no more replies outstanding than this.
            if (Volatile.Read(ref _unsent) > 2 * (CallsMax + ClientLimits.WatchesMax))
            {
                reads?.Leave();
                throw new InvalidOperationException("The client sends calls, and does not read their replies.");
            }

            call.ReceivedNs = receivedNs;
            if (call.HasCancel)
            {
                Cancel(call.Id);
            }
            else if (call.Cache?.Operation == CacheRequest.Types.Operation.Get)
            {
                reads ??= new(call.Service, _sender);
                Start(call, cause, reads.Service == call.Service ? reads.Join() : null);
            }
            else
            {
                Start(call, cause, null);
            }
        }

        reads?.Leave();
        if (batch.Calls_.Count == 0)
        {
            Flush();
        }
    }

    private void Cancel(ulong id)
    {
        lock (_gate)
        {
            _ = _watches.GetValueOrDefault(id)?.CancelAsync();
        }
    }

    [SuppressMessage("Reliability", "CA2000", Justification = "the send of the reply disposes the budget")]
    private void Start(Call call, string declines, ReadBatch? reads)
    {
        var budget = new CallBudget(_budget);
        CancellationTokenSource? watch = null;
        lock (_gate)
        {
            bool hasSlot = call.IsWatch
                ? _watches.Count < ClientLimits.WatchesMax && !_watches.ContainsKey(call.Id)
                : _calls < CallsMax;
            declines = declines is not "" || (hasSlot && TryHold(call, budget)) ? declines : GrpcService.Busy;
            if (declines is "" && call.IsWatch)
            {
                _watches[call.Id] = watch = CancellationTokenSource.CreateLinkedTokenSource(_end, _server.Stopping);
            }

            _calls += declines is "" && watch is null ? 1 : 0;
        }

        if (declines is "")
        {
            _ = RunAsync(call, budget, watch, reads);
            return;
        }

        Enqueue(call, _server.Decline(call, declines), budget);
        reads?.Leave();
    }

    private static bool TryHold(Call call, CallBudget budget)
    {
        int bytes = call.CalculateSize() + ClientLimits.CallOverheadBytes;
        BudgetPool reserve = call.Lock is null ? BudgetPool.Small : BudgetPool.Urgent;
        return call.IsWatch ? budget.TryHoldWatch(bytes, reserve) : budget.TryHoldRequest(bytes, reserve);
    }

    private async Task RunAsync(Call call, CallBudget budget, CancellationTokenSource? watch, ReadBatch? reads)
    {
        Reply reply = await _server.RunAsync(call, budget, watch?.Token ?? _end).ConfigureAwait(false);
        lock (_gate)
        {
            _calls -= watch is null ? 1 : 0;
            _ = watch is not null && _watches.Remove(call.Id);
            watch?.Dispose();
        }

        Enqueue(call, reply, budget, waits: reads is not null);
        reads?.Leave();
    }

    private void Enqueue(Call call, Reply reply, CallBudget budget, bool waits = false)
    {
        int bytes = reply.CalculateSize();
        if (!budget.TryHoldReply(call, bytes))
        {
            Enqueue(call, new() { Id = call.Id, Declined = GrpcService.Busy }, budget);
            return;
        }

        int lane = bytes > ClientLimits.SmallBytesMax ? LargeLane : call.Lock is null ? SmallLane : LockLane;
        _ = Interlocked.Increment(ref _unsent);
        _sender.Add((reply, budget), bytes, waits, lane);
    }

    private async Task SendAsync(List<(Reply Reply, CallBudget Budget)> replies, long bytes)
    {
        ReplicaState state = _server.Condition.State;
        var batch = new Replies { Replies_ = { replies.ConvertAll(static it => it.Reply) } };
        batch.ClockMs = Ambient.TickCount;
        if (!ReferenceEquals(state, _told))
        {
            batch.State = _refusal is null ? state : new() { Cluster = state.Cluster, Declines = _refusal };
            _told = state;
        }

        Volatile.Write(ref _sendingSinceMs, batch.ClockMs);
        try
        {
            lock (_gate)
            {
                _sending = _isOver ? _sending : _stream.SendAsync(batch);
            }

            await _sending.ConfigureAwait(false);
        }
        catch (Exception)
        {
            // The receiving loop ends too.
            Abort();
        }

        Volatile.Write(ref _sendingSinceMs, long.MaxValue);
        _ = Interlocked.Add(ref _unsent, -replies.Count);
        replies.ForEach(static it => it.Budget.Dispose());
    }

    /// <summary>Reads of one cache that came together. They share a read of the group but resume one by one, so each
    /// few replies would otherwise take a send of their own.</summary>
    private sealed class ReadBatch(string service, BatchSender<(Reply, CallBudget)> sender)
    {
        /// <summary>The reads without a reply, and the loop that starts them.</summary>
        private int _open = 1;

        internal string Service => service;

        internal ReadBatch Join()
        {
            _ = Interlocked.Increment(ref _open);
            return this;
        }

        internal void Leave()
        {
            if (Interlocked.Decrement(ref _open) == 0)
            {
                sender.Flush();
            }
        }
    }
}
