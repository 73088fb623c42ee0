using System;
using CoreEngine.Context;
using CoreEngine.IO.Transport;
using CoreEngine.Loop;
using CoreEngine.Model;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Raft;
using CoreEngine.Protocol.Wire;
using CoreEngine.Releases;
using CoreEngine.Typed.Rows;

namespace CoreEngine.Raft;

/// <summary>The leader's side of a transactional class: queues calls, has a worker run them, and appends the results.
/// </summary>
/// <remarks>
/// Results are appended only in the term in which they were computed, and in order. Whatever is not appended has had
/// no effect, and goes back to its origin as a call. The leader's own calls are tracked as if it had forwarded them,
/// so every caller gets its result from the applied entry. Shard's thread only.
/// </remarks>
internal sealed class Executions(
    ShardContext shard, GroupRuntime group, IRaftCore core, RowMachine rows, Forwarding forwarding)
{
    /// <summary>While larger jobs run, the other threads have too little to replicate and apply.</summary>
    private const int JobCallsMax = 512;

    /// <summary>An idle executor is dropped, because it has its own copy of each page that it has written.</summary>
    private const long IdleNs = 1_000_000_000;

    private readonly CallQueue _queue = new(forwarding);
    private readonly RepeatForecast _forecast = new(group.Sessions);
    private readonly CommandWatchdog _watchdog = new(shard, group);
    private readonly OutboxBypass? _bypass = rows.Effects is null ? null : new(group, core, rows.Effects);
    private RowExecutor? _executor;
    private ExecutionJob? _job;

    /// <summary>The job has been started, and its output is not all appended.</summary>
    private bool _hasJob;

    /// <summary>How much of the job's output has been appended, and how many of its calls have left the queue.
    /// </summary>
    private (int Bytes, int Calls) _done;
    private ulong _term;

    /// <summary>No later entry has a command or a transaction. An executor can start once this one is applied.
    /// </summary>
    private ulong _lastIndex;

    /// <summary>The executor's position at that entry.</summary>
    private ulong _lastPosition;
    private long _activeNs;

    internal RowDeployment Deployment { get; } = new(shard, group, rows);

    internal long Deadline => long.Min(
        long.Min(_watchdog.Deadline, Deployment.Deadline),
        _hasJob ? long.MaxValue : long.Min(_queue.Deadline, _executor is null ? long.MaxValue : _activeNs + IdleNs));

    /// <summary>Whether the leader's commands come here. Below this level, a member may run 0.6.0.</summary>
    internal bool IsOn => core.Status.Role == Role.Leader
        && (rows.HasBegun || rows.HasTables || group.Configuration.Level >= FeatureLevels.Secrets);

    /// <summary>Why the leader can take no call now, or default.</summary>
    internal Refusal Admit(int bytes) => Obstacle() is { Code: not RefusalCode.None } obstacle ? obstacle
        : _queue.HasRoom(bytes) ? default
        : new(RefusalCode.UncommittedFull, (ulong)_queue.Bytes);

    /// <summary>Queues calls that <see cref="Admit"/> has allowed.</summary>
    internal void Add(in FrameHeader header, ReadOnlySpan<byte> calls, long deadline)
    {
        FollowTerm();

        // The first transaction carries the backlog, so nothing may change that on its way.
        if (_bypass is not null && rows.HasBegun)
        {
            _bypass.Add(_queue, header, calls, deadline);
            return;
        }

        _queue.Add(header, calls, deadline);
    }

    /// <summary>An expiry would overtake a command of the session that has already run.</summary>
    internal bool TryExpire(in EntryIdentity expiry)
    {
        bool mayExpire = !_forecast.IsBusy(expiry.Session);
        _forecast.Appended(expiry, mayExpire ? group.Suffix.LastIndex + 1 : 0);
        return mayExpire;
    }

    /// <summary>Appends what a job has computed. Returns true if any work was done.</summary>
    internal bool Step()
    {
        FollowTerm();
        _watchdog.Step();
        if ((_hasJob || _executor is not null || !_queue.IsEmpty) && Obstacle() is { Code: not RefusalCode.None } why)
        {
            GiveUp(why);
            return true;
        }

        if (_hasJob)
        {
            bool isRunning = _job!.IsRunning;
            return _watchdog.Check(_job, isRunning) ? Restart() : !isRunning && Append(_job);
        }

        RefuseOverdue();
        if (_executor is not null && shard.Now >= _activeNs + IdleNs)
        {
            (_executor, _job) = (null, null);
        }

        return false;
    }

    /// <summary>Starts the next job, if there is work and the rows and the session table can be read.</summary>
    internal bool TryStart()
    {
        if (_hasJob || !IsOn || !IsReadable() || !HasWork() || Obstacle().Code != RefusalCode.None)
        {
            return false;
        }

        FollowTerm();
        if (_executor is not null && group.Frontiers.Applied >= _lastIndex && rows.Position != _lastPosition)
        {
            // An entry was superseded, and so were all that were computed after it.
            _executor = null;
        }

        if (_executor is null && (group.Frontiers.Applied < _lastIndex || !TryCreateExecutor()))
        {
            return false;
        }

        Plan(_job ??= new(group.Context, GroupReleases.Of(group)!.Calls!));
        (_hasJob, _done) = (true, default);
        _watchdog.Started();
        _job.Start();
        return _job.IsRunning || TurnAgain();
    }

    /// <summary>Typed calls wait for the first transaction, and for the one that raises the version.</summary>
    internal void Applied()
    {
        _forecast.Applied(group.Frontiers.Applied);
        if (rows.Position < _lastPosition && _executor is not null && group.Sessions.HasSuperseded)
        {
            _ = Restart();
        }

        ReportCostlyRow();
        _ = TryStart();
        _ = GroupReleases.Of(group) is { Gate.IsOpen: false } && TurnAgain();
    }

    /// <summary>The origins of the queued calls end them, as after a crash.</summary>
    internal void Stop() => Restart();

    /// <summary>Drops all that was not appended, and sends those calls back.</summary>
    private void GiveUp(Refusal refusal)
    {
        bool isInUse = _hasJob && _job!.IsRunning;
        _ = Restart();
        _queue.Refuse(long.MaxValue, refusal, isInUse);
        _watchdog.Forget();
    }

    /// <summary>The leader must write a transaction of its own. It may be among the entries that are not applied yet,
    /// and until they are, one empty job would follow another.</summary>
    private bool IsOwed => group.Frontiers.Applied >= _lastIndex && _watchdog.MayPrepare
        && (rows.HasBegun ? rows.HasParts || rows.Version < WantedVersion || rows.NeedsAmendment : rows.Laggard == 0);

    private int WantedVersion => _watchdog.MayPrepare ? rows.WantedVersion : 0;

    private bool HasWork() => !_queue.IsEmpty || IsOwed;

    private bool IsReadable() => group.Applier is { IsIdle: true, HasMore: false } && !group.Snapshots.HoldsApply
        && group.Fault is null;

    /// <summary>A paused leader hands over, so its calls should wait for the next one.</summary>
    private Refusal Obstacle() =>
        (group.Context.Pause is not null || Deployment.IsHandingOver) && core.Status.Role == Role.Leader
        ? new(RefusalCode.TransferInProgress)
        : core.Propose(new([]), group.Outputs) is { Refusal.Code: not RefusalCode.None } held ? held.Refusal
        : shard.IsLogFull ? new(RefusalCode.LogFull)
        : default;

    private void FollowTerm()
    {
        if (core.Status.Role == Role.Leader && core.Status.Term != _term)
        {
            GiveUp(new(RefusalCode.NotLeader, shard.Replica));
            (_term, _lastIndex) = (core.Status.Term, group.Suffix.LastIndex);
        }
    }

    /// <summary>The queued calls run again, from the rows that the appended entries give.</summary>
    private bool Restart()
    {
        if (_hasJob && _job!.IsRunning)
        {
            _watchdog.Abandon(_job);
            _job = null;
        }

        (_hasJob, _executor) = (false, null);
        _watchdog.Ended();
        return true;
    }

    /// <returns>True also if the group still logs or refuses commands, and so needs none.</returns>
    private bool TryCreateExecutor()
    {
        _forecast.Clear();
        if (rows.HasBegun || (rows.Laggard == 0 && _watchdog.MayPrepare))
        {
            try
            {
                _executor = new(rows, group.Options.Group, bytes => new Group(group).ChargeMemory(bytes));
            }
            catch (Typed.Codecs.UnserializableException error)
            {
                _watchdog.PreparationFailed(error);
            }
        }

        return _executor is not null || (!_queue.IsEmpty && (rows.HasTables ? rows.Laggard > 0 : rows.Laggard >= 0));
    }

    /// <summary>Their callers have given up. Under overload, the leader would otherwise run only such calls.</summary>
    private void RefuseOverdue() => _queue.Refuse(shard.Now, new(RefusalCode.QueueFull, (ulong)group.Slots.InUse));

    private void Plan(ExecutionJob job)
    {
        job.Reset(_executor);
        RefuseOverdue();
        _queue.Peek(job.Calls, JobCallsMax);
        (job.Version, job.Failure) = (WantedVersion, _watchdog.Failure);
        _executor?.SetMembers(Deployment.FindReaders(_executor), Deployment.Declared);
        long? testMs = group.Context.EngineOptions.TestTime?.GetUtcNow().ToUnixTimeMilliseconds();
        ulong stamp = (ulong)long.Max(0, testMs ?? (core.Time.NowNs / 1_000_000)) << 16;
        stamp = testMs is null ? ulong.Max(stamp, core.Time.LastStamp + 1) : stamp;
        _executor?.Advance(group.Suffix.LastIndex + 1, _term, stamp, ((Apply.ITypedMachine)group.Machine).Rules);
        for (int at = 0; at < job.Calls.Count && (_executor is not null || rows.HasTables); at++)
        {
            _ = new ProposalReader(job.Calls[at].Proposal.Span).TryRead(out Proposal call);
            bool isNew = _forecast.IsNew(EntryIdentity.Read(call.Kind, call.Payload));
            job.Calls[at] = job.Calls[at] with
            {
                Plan = (call.Kind & EntryFlags.Key) == EntryFlags.SessionControl ? CallPlan.Pass
                    : _executor is null ? CallPlan.Refuse
                    : !isNew ? CallPlan.Skip
                    : _watchdog.PlanOf(call),
                Refusal = _executor is null ? new(RefusalCode.NotDeployed, rows.Laggard ?? 0) : default,
            };
        }
    }

    private bool Append(ExecutionJob job)
    {
        var output = new ProposalReader(job.Output.Written[_done.Bytes..]) { AllowsResults = true };
        int accepted = core.Propose(output, group.Outputs).Accepted;
        for (int left = accepted; left > 0; left--)
        {
            _ = output.TryRead(out _);
        }

        _done.Bytes = job.Output.Length - output.Left;
        (_lastIndex, _activeNs) = (accepted > 0 ? group.Suffix.LastIndex : _lastIndex, shard.Now);
        _lastPosition = job.Executor?.Position ?? 0;
        while (_done.Calls < job.Ran && job.Calls[_done.Calls].OutputEnd <= _done.Bytes)
        {
            PlannedCall call = job.Calls[_done.Calls++];
            Record(call, call.Refusal.Code == RefusalCode.None ? _lastIndex : 0);
            _queue.Remove(call.Proposal.Length, Deployment.Resolve(call.Refusal));
        }

        _hasJob = output.Left > 0;
        for (int at = job.Ran; at < job.Calls.Count && !_hasJob; at++)
        {
            Record(job.Calls[at], 0);
        }

        return accepted > 0 || !_hasJob;
    }

    private void Record(in PlannedCall call, ulong index)
    {
        _ = new ProposalReader(call.Proposal.Span).TryRead(out Proposal proposal);
        _forecast.Appended(EntryIdentity.Read(proposal.Kind, proposal.Payload), index);
    }

    private void ReportCostlyRow()
    {
        if (rows.FindCostlyRow() is { } problem)
        {
            group.Context.SetProblem(IO.LogEvent.RowCostly, problem);
        }
        else if (!group.Context.Problems.IsEmpty)
        {
            group.Context.ClearProblem(IO.LogEvent.RowCostly);
        }
    }

    private bool TurnAgain()
    {
        group.Signal();
        return shard.TurnAgain = true;
    }
}
