using System;
using System.Collections.Generic;
using System.Diagnostics;
using CoreEngine.Context;
using CoreEngine.IO;
using CoreEngine.Loop;
using CoreEngine.Model;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Wire;
using CoreEngine.Typed.Codecs;

namespace CoreEngine.Raft;

/// <summary>Abandons the leader's jobs that do not end, and decides what fails because of them.</summary>
/// <remarks>Heartbeats continue during such a job, so no election would end it. Shard's thread only.</remarks>
internal sealed class CommandWatchdog(ShardContext shard, GroupRuntime group)
{
    /// <summary>A migration may take this many times as long as a command.</summary>
    private const int PreparationFactor = 12;

    /// <summary>An overdue command gets this long to return by itself.</summary>
    private const long StuckNs = 2_000_000_000;

    /// <summary>The abandoned jobs that have not returned. Each holds a thread.</summary>
    private readonly List<ExecutionJob> _abandoned = [];
    private long _stuckAtNs = long.MaxValue;

    /// <summary>The hashes of their overdue commands, and since when each counts as stuck.</summary>
    private readonly List<(ExecutionJob Job, ulong Command, long SinceNs)> _overdue = [];

    /// <summary>The job's running call at the last check, the time of that check, and how long the call had left.
    /// </summary>
    private (int Call, long CheckedNs, long LeftNs) _watched;

    /// <summary>The time of the next check, while a job runs.</summary>
    private long _dueNs = long.MaxValue;
    private long _prepareAtNs;
    private int _preparationFailures;
    private EntryOrigin _condemned;

    internal long Deadline =>
        long.Min(long.Min(_dueNs, _stuckAtNs), _prepareAtNs > shard.Now ? _prepareAtNs : long.MaxValue);

    /// <summary>False for a while after the first transaction or a migration has failed.</summary>
    internal bool MayPrepare => shard.Now >= _prepareAtNs;

    /// <summary>Why the condemned call fails.</summary>
    internal Exception? Failure { get; private set; }

    /// <summary>The caller should learn of the failure before its own timeout, and so should those behind it.</summary>
    private long LimitNs => shard.ProposalTimeoutNs / 2;

    private long StepNs => LimitNs / 20;

    /// <summary>If the same command still holds a thread, a new call would probably take another.</summary>
    internal CallPlan PlanOf(in Proposal call) => HasCondemned(call.Origin) ? CallPlan.Fail
        : _overdue.Count > 0 && IsStuck(HashOf(call)) ? CallPlan.Bar
        : CallPlan.Run;

    internal void Started() => (_watched, _dueNs) = ((0, shard.Now, LimitNs), shard.Now + StepNs);

    internal void Ended() => _dueNs = long.MaxValue;

    internal void Forget() => (Failure, _condemned) = (null, default);

    /// <param name="isRunning">Read once, because the job can end at any moment.</param>
    /// <returns>True if the job has failed or is overdue, and must be dropped.</returns>
    internal bool Check(ExecutionJob job, bool isRunning)
    {
        if (!isRunning && job.Error is null)
        {
            return _dueNs != long.MaxValue && Succeeded(job);
        }

        int ran = job.Ran;
        long limitNs = LimitNs * (ran < 0 ? PreparationFactor : 1);
        if (isRunning && (HasTimeLeft(ran, limitNs) || ran >= job.Calls.Count))
        {
            return false;
        }

        Exception error = isRunning
            ? new TimeoutException(
                $"It did not return within {limitNs / 1e9:0.#} s. Look for an endless loop or a "
                + "blocking call. If it needs that long, split its work, or raise ProposalTimeout.")
            : job.Error!;
        if (ran < 0 || ran >= job.Calls.Count)
        {
            PreparationFailed(error);
            return true;
        }

        _ = new ProposalReader(job.Calls[ran].Proposal.Span).TryRead(out Proposal call);
        (_condemned, Failure) = (call.Origin, error);
        _overdue.Add((job, HashOf(call), shard.Now + StuckNs));
        return true;
    }

    internal void PreparationFailed(Exception error)
    {
        _prepareAtNs = shard.Now + (LimitNs << int.Min(_preparationFailures++, 6));
        group.Context.SetProblem(
            LogEvent.MigrationFailed,
            "the state cannot be converted to rows or to the new application version, so it is unchanged, and the "
            + $"leader tries again later: {error.GetType().Name}: {error.Message}");
    }

    internal void Abandon(ExecutionJob job)
    {
        job.Abandon();
        _abandoned.Add(job);
        _stuckAtNs = shard.Now + long.Max(_watched.LeftNs, 0) + StuckNs;
    }

    /// <summary>A thread that does not return is lost, so another replica should lead.</summary>
    internal void Step()
    {
        _ = _overdue.RemoveAll(static it => !it.Job.IsRunning);
        if (_abandoned.RemoveAll(static it => !it.IsRunning) > 0 && _abandoned.Count == 0)
        {
            _stuckAtNs = long.MaxValue;
            group.Context.ClearProblem(LogEvent.CommandStuck);
        }

        if (shard.Now >= _stuckAtNs)
        {
            _stuckAtNs = long.MaxValue;
            group.Context.SetProblem(
                LogEvent.CommandStuck,
                $"{_abandoned.Count} commands have failed and are still running. Restart this replica to end them");
            if (group.IsLeader && group.Configuration.Members.Length > 1)
            {
                _ = group.Driver.TransferAsync(0, shard.LeaderlessTimeoutNs).AsTask();
            }
        }
    }

    private static ulong HashOf(in Proposal call) => JsonTree.Hash(call.Payload[EntryIdentity.BytesOf(call.Kind)..]);

    private bool HasCondemned(in EntryOrigin call) => Failure is not null && call == _condemned;

    private bool IsStuck(ulong command) => _overdue.Exists(it => it.Command == command && it.SinceNs <= shard.Now);

    /// <summary>A pause of the whole process, or a breakpoint, is not the command's fault. So a late check counts as
    /// little more than a punctual one.</summary>
    private bool HasTimeLeft(int call, long limitNs)
    {
        long passedNs = Debugger.IsAttached ? 0 : long.Min(shard.Now - _watched.CheckedNs, 2 * StepNs);
        _watched = (call, shard.Now, call == _watched.Call ? _watched.LeftNs - passedNs : limitNs);
        _dueNs = shard.Now + StepNs;
        return _watched.LeftNs > 0;
    }

    private bool Succeeded(ExecutionJob job)
    {
        Ended();
        if (job.RaiseError is { } error)
        {
            PreparationFailed(error);
        }
        else if (job.Obstacle.Code != RefusalCode.None)
        {
            _prepareAtNs = shard.Now + LimitNs;
        }
        else if (_preparationFailures > 0 && MayPrepare && job.Executor is not null)
        {
            _preparationFailures = 0;
            group.Context.ClearProblem(LogEvent.MigrationFailed);
        }

        return false;
    }
}
