using System;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.Linq;
using System.Net;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Clients.Transport;
using CoreEngine.Clients.Wire;
using CoreEngine.IO;
using CoreEngine.Model;

namespace CoreEngine.Clients.Calling;

/// <summary>A client's stream to one replica. It keeps the replica's limits, and notices its silence and its stalled
/// services. Thread-safe.</summary>
/// <remarks>Once it is retired it takes no calls, and closes when those in flight have ended.</remarks>
[SuppressMessage("Design", "CA1001", Justification = "Close disposes the timer")]
internal sealed class Connection
{
    /// <summary>Silence is counted in ticks, so a pause of this process is not taken for one of the replica.</summary>
    internal const int TickMs = 500;

    private const int UnansweredTicksMax = 3;
    private const int IdleTicksMax = 4;
    private const int OpeningTicksMax = 10;
    private const int RetiredTicksMax = 24;

    /// <summary>After a longer pause of this process, the replica may have closed the stream unnoticed.</summary>
    private static readonly TimeSpan PauseMax = TimeSpan.FromSeconds(3);

    private readonly IClientStream _stream;
    private readonly string _cluster;
    private readonly SlowCalls _slow;
    private readonly TimeProvider _time;
    private readonly BatchSender<(Call Call, long QueuedMs)> _sender;
    private readonly ITimer _timer;
    private readonly TaskCompletionSource _opened = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource _retired = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Guards the fields after it.</summary>
    private readonly Lock _gate = new();
    private readonly Dictionary<ulong, Attempt> _sent = [];
    private readonly Lane _ordinary = new(ClientLimits.CallsMax);
    private readonly Lane _urgent = new(ClientLimits.UrgentCallsMax);
    private readonly StallWatch _stalls;

    /// <summary>The wall clock at the last tick. Unlike a monotonic one, it also shows a suspension.</summary>
    private DateTimeOffset _tickedAt;
    private ulong _lastId;
    private int _watches;
    private long _progress;
    private int _idleTicks;

    /// <summary>Since a sign of life was asked for; -1 if none is awaited.</summary>
    private int _unansweredTicks;

    /// <summary>Since its retirement or the last sign of life, whichever was later.</summary>
    private int _retiredTicks;
    private bool _isClosed;

    /// <summary>The replica's clock minus this one's. The delay of a message makes it too low, never too high.
    /// </summary>
    private long _clockOffsetMs;
    private volatile ReplicaState? _state;

    internal Connection(EndPoint address, IClientStream stream, string cluster, SlowCalls slow, TimeProvider time)
    {
        Address = address is DnsEndPoint name ? $"{name.Host}:{name.Port}" : $"{address}";
        (_stream, _cluster, _sender) = (stream, cluster, new(SendAsync));
        (_slow, _stalls, _time, _tickedAt) = (slow, new(slow), time, time.GetUtcNow());
        var tick = TimeSpan.FromMilliseconds(TickMs);
        _timer = Ambient.Time.CreateTimer(_ => Check(), null, tick, tick);
        _ = ReceiveAsync();
    }

    internal string Address { get; }

    /// <summary>Null until the replica has answered.</summary>
    internal ReplicaState? State => _state;

    /// <summary>Completes when there is a state, or the connection is retired.</summary>
    internal Task Opened => _opened.Task;

    internal Task Retired => _retired.Task;

    internal bool IsUsable => _state is not null && !Retired.IsCompleted;

    /// <summary>Why it was retired, or null.</summary>
    internal string? Cause { get; private set; }

    /// <summary>The <see cref="Ambient.TickCount"/> at which it was retired.</summary>
    internal long RetiredMs { get; private set; }

    internal bool HasStalled(string service) => _stalls.HasStalled(service);

    internal ServiceState? Find(string service)
    {
        foreach (ServiceState state in _state?.Services ?? [])
        {
            if (state.Name == service)
            {
                return state;
            }
        }

        return null;
    }

    internal void Start(Attempt attempt)
    {
        lock (_gate)
        {
            RetireAfterPause();

            // Cancelled watches keep their slots until the replica has replied.
            if (Retired.IsCompleted || (attempt.IsWatch && _watches >= ClientLimits.WatchesMax))
            {
                attempt.Decline(Cause ?? Answer.Overloaded);
            }
            else if (LaneOf(attempt) is null or { HasSlot: true })
            {
                Send(attempt);
            }
            else
            {
                LaneOf(attempt)!.Waiting.Enqueue(attempt);
            }
        }
    }

    /// <summary>The caller no longer waits. A call that is in flight keeps its slot until the replica replies.
    /// </summary>
    internal void Cancel(Attempt attempt)
    {
        lock (_gate)
        {
            attempt.IsCancelled = true;
            if (attempt.Id == 0)
            {
                attempt.Decline("the call was cancelled");
            }
            else if (attempt.IsWatch && _sent.ContainsKey(attempt.Id))
            {
                _sender.Add((new() { Id = attempt.Id, Cancel = true }, Ambient.TickCount), 0);
            }
        }
    }

    /// <summary>The client has another connection.</summary>
    /// <param name="isWorse">Calls that may be repeated move too, unless they may just be long.</param>
    internal void Leave(bool isWorse)
    {
        lock (_gate)
        {
            // Calls that wait for a silent replica, or for a quorum, are not slow in themselves.
            ServiceState[] stalled = IsUsable ? [.. _state!.Services.Where(it => HasStalled(it.Name))] : [];
            StopTaking("the client has moved", it => isWorse && it.MayRepeat && !IsBetterLeftRunning(it));
            foreach (ServiceState service in stalled.Where(IsAtWork))
            {
                _stalls.Suspect(service.Name);
            }
        }

        CloseIfDone();
    }

    /// <summary>The calls in flight end without a reply.</summary>
    internal void Close(string cause)
    {
        lock (_gate)
        {
            if (_isClosed)
            {
                return;
            }

            _isClosed = true;
        }

        Retire(cause);
        _timer.Dispose();
        _stream.Abort();
    }

    private static bool IsAtWork(ServiceState? service) =>
        service?.Problem is "" or nameof(RefusalCode.StateMachineBusy);

    /// <summary>A repeat would take as long elsewhere, or there is no time left for one.</summary>
    private bool IsBetterLeftRunning(Attempt attempt) => IsAtWork(Find(attempt.Kind.Service)) && !attempt.IsUrgent
        && (_slow.Contains(attempt.Kind) || attempt.DueMs - Ambient.TickCount < TickMs);

    /// <param name="isSilent">Calls that may be repeated do not wait for this replica any longer.</param>
    private void Retire(string cause, bool isSilent = false)
    {
        lock (_gate)
        {
            StopTaking(cause, it => _isClosed || (isSilent && it.MayRepeat));
        }

        CloseIfDone();
    }

    /// <summary>Whichever runs first after a pause notices it: a call or the timer.</summary>
    private void RetireAfterPause()
    {
        if (!Retired.IsCompleted && _time.GetUtcNow() - _tickedAt > PauseMax)
        {
            StopTaking("this process was paused, or its thread pool is starved", static _ => false);
        }
    }

    /// <param name="ends">Selects the calls in flight that end without a reply. Watches always do.</param>
    private void StopTaking(string cause, Func<Attempt, bool> ends)
    {
        if (Cause is null)
        {
            RetiredMs = Ambient.TickCount;
            Cause = _state is null && _stream.NameProblem is { } problem
                ? $"{cause} (at its last known address, because {problem})"
                : cause;
        }

        _ = _retired.TrySetResult();
        _ = _opened.TrySetResult();
        while (_ordinary.Waiting.TryDequeue(out Attempt? attempt) || _urgent.Waiting.TryDequeue(out attempt))
        {
            attempt.Decline(Cause);
        }

        foreach (Attempt attempt in _sent.Values.Where(it => it.IsWatch || ends(it)))
        {
            _ = _sent.Remove(attempt.Id);
            _ = attempt.TrySetResult(null);
        }

        _watches = 0;
    }

    private void CloseIfDone()
    {
        bool isDone;
        lock (_gate)
        {
            isDone = Retired.IsCompleted && (_sent.Count == 0 || _retiredTicks > RetiredTicksMax);
        }

        if (isDone)
        {
            Close(Cause!);
        }
    }

    private Lane? LaneOf(Attempt attempt) => attempt.IsWatch ? null : attempt.IsUrgent ? _urgent : _ordinary;

    private void SendWaiting(Lane lane)
    {
        while (lane.HasSlot && lane.Waiting.TryDequeue(out Attempt? attempt))
        {
            if (!attempt.EndIfOverdue())
            {
                Send(attempt);
            }
        }
    }

    private void Send(Attempt attempt)
    {
        (attempt.Id, attempt.SentMs) = (++_lastId, Ambient.TickCount);
        _sent.Add(attempt.Id, attempt);
        _watches += attempt.IsWatch ? 1 : 0;
        LaneOf(attempt)?.Take(attempt);
        _sender.Add((attempt.TakeCall(), Ambient.TickCount), attempt.Bytes);
    }

    /// <summary>A batch is as old as its first call, which a starved pool or a full socket may have held up.</summary>
    private async Task SendAsync(List<(Call Call, long QueuedMs)> calls, long bytes)
    {
        Volatile.Write(ref _idleTicks, 0);
        try
        {
            var batch = new Calls
            {
                Calls_ = { calls.ConvertAll(static it => it.Call) },
                ClockMs = (calls is [] ? Ambient.TickCount : calls[0].QueuedMs) + Volatile.Read(ref _clockOffsetMs),
            };
            await _stream.SendAsync(batch).ConfigureAwait(false);
        }
        catch (Exception error)
        {
            // However the stream has broken, replies may still be on their way, and the receiving loop closes it.
            Retire($"the connection broke: {error.Message}");
        }
    }

    private async Task ReceiveAsync()
    {
        try
        {
            while (await _stream.ReceiveAsync().ConfigureAwait(false) is { } batch)
            {
                Receive(batch);
            }

            Close("it has closed the connection");
        }
        catch (Exception error)
        {
            // However the stream has broken, the link connects again.
            Close(error.Message);
        }
    }

    private void Receive(Replies batch)
    {
        Volatile.Write(ref _clockOffsetMs, batch.ClockMs - Ambient.TickCount);
        lock (_gate)
        {
            foreach (Reply reply in batch.Replies_)
            {
                if (_sent.Remove(reply.Id, out Attempt? attempt))
                {
                    _watches -= attempt.IsWatch ? 1 : 0;
                    LaneOf(attempt)?.Return(attempt);
                    if (Cause is null)
                    {
                        _stalls.Record(attempt, reply);
                    }

                    attempt.Complete(reply, isAlone: batch.Replies_.Count == 1);
                }
            }

            SendWaiting(_urgent);
            SendWaiting(_ordinary);
        }

        if (batch.State is { } state)
        {
            Adopt(state);
        }

        CloseIfDone();
    }

    private void Adopt(ReplicaState state)
    {
        if (state.Cluster != _cluster)
        {
            Close($"it belongs to cluster {state.Cluster}, and this client to {_cluster}");
        }
        else if (state.Declines is not "")
        {
            Retire(state.Declines);
        }
        else
        {
            _state = state;
            _ = _opened.TrySetResult();
        }
    }

    private void Check()
    {
        bool isSilent;
        lock (_gate)
        {
            RetireAfterPause();
            _tickedAt = _time.GetUtcNow();
            _ordinary.Sweep();
            _urgent.Sweep();
            _stalls.Tick(_sent.Values);
            bool hasProgress = CountSilence();
            isSilent = _unansweredTicks >= (_state is null ? OpeningTicksMax : UnansweredTicksMax);
            bool isWaiting = !hasProgress && _sent.Count > _watches;
            if (_state is not null && (isWaiting || Interlocked.Increment(ref _idleTicks) >= IdleTicksMax))
            {
                _unansweredTicks = int.Max(_unansweredTicks, 0);
                _sender.Flush();
            }
        }

        if (isSilent)
        {
            Retire("it does not answer", isSilent: true);
        }

        CloseIfDone();
    }

    /// <returns>Whether bytes have arrived since the last tick.</returns>
    private bool CountSilence()
    {
        bool hasProgress = _state is not null && _progress != _stream.Progress;
        bool isAwaited = _unansweredTicks >= 0 && !_stream.IsResolving;
        _progress = _stream.Progress;
        _unansweredTicks = hasProgress ? -1 : _unansweredTicks + (isAwaited ? 1 : 0);
        _retiredTicks = Retired.IsCompleted && !hasProgress ? _retiredTicks + 1 : 0;
        return hasProgress;
    }
}
