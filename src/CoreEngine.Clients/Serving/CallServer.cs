using System;
using System.Collections.Concurrent;
using System.Collections.Generic;
using System.Diagnostics;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Clients.Transport;
using CoreEngine.Clients.Wire;
using CoreEngine.Hosting.Farm;
using CoreEngine.IO;
using CoreEngine.IO.Ring;
using CoreEngine.Model;
using CoreEngine.Proposals;

namespace CoreEngine.Clients.Serving;

/// <summary>Runs the calls of all clients of one replica, within one budget. Thread-safe.</summary>
internal sealed class CallServer : ICallServer, IDisposable
{
    /// <summary>The clients' part of the replica's memory budget.</summary>
    private const int BudgetParts = 8;

    /// <summary>A client closes its stream once it has all its replies. It gets this long after the last was sent.
    /// </summary>
    private static readonly TimeSpan MoveWait = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan DrainWait = TimeSpan.FromSeconds(5);

    private readonly uint _replica;
    private readonly TimeSpan _proposalTimeout;
    private readonly Dictionary<string, IServedService> _services;
    private readonly ServiceMonitor _monitor;
    private readonly CallTelemetry _telemetry;
    private readonly LateCalls _lateCalls = new(MonotonicClock.Now);
    private readonly CancellationTokenSource _stopping = new();
    private readonly ConcurrentDictionary<long, ClientSession> _sessions = new();
    private long _lastSession;

    internal CallServer(Engine engine, Dictionary<string, IServedService> services, ServiceMonitor monitor)
    {
        (_replica, _services, _monitor, Stopping) = (engine.Replica, services, monitor, _stopping.Token);
        _proposalTimeout = engine.Host.Options.ProposalTimeout;
        Condition = new(engine, services);
        Budget = new(long.Max(engine.Host.Options.Budget!.Bytes / BudgetParts, 2L * ClientLimits.ConnectionBytesMax));
        _telemetry = new($"{engine.Replica}", () => _sessions.Count);
    }

    public ReplicaBudget Budget { get; }

    internal ReplicaCondition Condition { get; }

    internal CancellationToken Stopping { get; }

    internal int Clients => _sessions.Count;

    public async Task ServeAsync(IMessageStream<Replies, Calls> stream, ConnectionBudget budget)
    {
        long id = Interlocked.Increment(ref _lastSession);
        using ClientSession session = _sessions[id] = new(this, stream, budget);
        bool isFull = _sessions.Count > ClientLimits.ClientsMax;
        if (isFull)
        {
            _monitor.Warn($"refuses clients beyond {ClientLimits.ClientsMax}. Run fewer, or add replicas");
        }

        await session.RunAsync(isFull ? $"it has {ClientLimits.ClientsMax} clients" : null).ConfigureAwait(false);
        _ = _sessions.TryRemove(id, out _);
    }

    public async Task<Reply> ServeAsync(Call call, CallBudget budget, CancellationToken token)
    {
        // gRPC says only how long the caller waits, and not since when.
        if (call.Command is not null)
        {
            long readNs = call.ReceivedNs;
            call.ReceivedNs = _lateCalls.EarliestArrivalNs(readNs);
            if (call.ReceivedNs < readNs && DeadlineNs(call) <= readNs)
            {
                return Decline(call, "it was paused, so the call may be past its deadline. Repeat it");
            }
        }

        // A probe takes a second without a quorum, which the call would add to its own wait.
        Task renewal = Condition.RenewAsync();
        await (Condition.State.Declines is "" ? Task.CompletedTask : renewal).ConfigureAwait(false);
        Reply reply = Condition.State.Declines is [_, ..] cause ? Decline(call, cause)
            : call.IsWatch ? await WatchAsync(call, budget, token).ConfigureAwait(false)
            : await RunAsync(call, budget, token).ConfigureAwait(false);
        return budget.TryHoldReply(call, reply.CalculateSize()) ? reply : new() { Declined = GrpcService.Busy };
    }

    public void Dispose()
    {
        _lateCalls.Dispose();
        _telemetry.Dispose();
        _stopping.Dispose();
    }

    public Reply Decline(Call call, string cause)
    {
        if (cause == GrpcService.Busy && Budget.IsNearlyFull)
        {
            _monitor.Warn("declines calls, because its clients have used up their part of the memory budget");
        }

        return Counted(call, new() { Declined = cause }, null);
    }

    /// <summary>Does not throw. A write is proposed before this returns, so one client's calls keep their order.
    /// </summary>
    internal async Task<Reply> RunAsync(Call call, CallBudget budget, CancellationToken token)
    {
        using Activity? span = CallTelemetry.StartServing(call);
        Reply? reply;
        try
        {
            reply = _services.TryGetValue(call.Service, out IServedService? service)
                ? await Start(service, call, budget, token).ConfigureAwait(false)
                : null;
        }
        catch (OperationCanceledException) when (token.IsCancellationRequested)
        {
            reply = new() { Declined = "the wait has ended" };
        }
        catch (Exception error)
        {
            // A query's own exception, or a bad argument. It reaches only its caller.
            reply = new() { Failure = Failure.Of(error) };
        }

        return Counted(call, reply ?? NotDeployed(call), span);
    }

    /// <summary>Tells the clients to move, and waits until they have the replies to the calls that were taken.
    /// </summary>
    internal async Task DrainAsync()
    {
        Condition.Stop();
        await _stopping.CancelAsync().ConfigureAwait(false);
        foreach (ClientSession session in Sessions())
        {
            session.Flush();
        }

        // A call holds bytes until its reply has been sent.
        long start = Ambient.Time.GetTimestamp();
        while (Budget.Used > 0 && Ambient.Time.GetElapsedTime(start) < DrainWait)
        {
            await Ambient.Delay(10).ConfigureAwait(false);
        }

        // An abort discards the replies that are still on their way.
        start = Ambient.Time.GetTimestamp();
        while (!_sessions.IsEmpty && Ambient.Time.GetElapsedTime(start) < MoveWait)
        {
            await Ambient.Delay(10).ConfigureAwait(false);
        }

        foreach (ClientSession session in Sessions())
        {
            session.Abort();
        }
    }

    private async Task<Reply> WatchAsync(Call call, CallBudget budget, CancellationToken token)
    {
        using var ended = CancellationTokenSource.CreateLinkedTokenSource(token, Stopping);
        Reply reply = budget.Connection.BeginWatch()
            && budget.TryHoldWatch(call.CalculateSize() + ClientLimits.UnaryOverheadBytes)
            ? await RunAsync(call, budget, ended.Token).ConfigureAwait(false)
            : Decline(call, GrpcService.Busy);
        budget.Connection.EndWatch();
        return reply;
    }

    /// <summary>The dictionary's own ToArray is atomic. OrderBy alone would count first and copy later.</summary>
    private IEnumerable<ClientSession> Sessions() =>
        _sessions.ToArray().OrderBy(static it => it.Key).Select(static it => it.Value);

    /// <summary>What the call proposes enters the log before the call's deadline, or never.</summary>
    private Task<Reply?> Start(IServedService service, Call call, CallBudget budget, CancellationToken token)
    {
        using var deadline = new CallDeadline(DeadlineNs(call));
        return service.ServeAsync(call, budget, token);
    }

    private long DeadlineNs(Call call) =>
        call.ReceivedNs + (long)(call.Timeout < _proposalTimeout ? call.Timeout : _proposalTimeout).TotalNanoseconds;

    private Reply NotDeployed(Call call)
    {
        string cause = $"Replica {_replica} runs a release that does not add this service, or lacks this call.";
        return call.BodyCase is Call.BodyOneofCase.Command or Call.BodyOneofCase.Query
            ? call.Refuse(new(RefusalCode.NotDeployed, _replica), cause)
            : new() { Declined = $"its release does not have {Failure.Shorten(call.Service)}" };
    }

    private Reply Counted(Call call, Reply reply, Activity? span)
    {
        IServedService? service = _services.GetValueOrDefault(call.Service);
        bool isKnown = service?.Methods.ContainsKey(call.Method) == true;
        _telemetry.Count(service is null ? "" : call.Service, isKnown ? call.Method : "", reply, span);
        reply.Id = call.Id;
        return reply;
    }
}
