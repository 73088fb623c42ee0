using System;
using System.Collections.Generic;
using System.Threading;
using CoreEngine.Context;
using CoreEngine.IO.Ring;
using CoreEngine.Model;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Wire;
using CoreEngine.Releases;
using CoreEngine.Typed;
using CoreEngine.Typed.Rows;

namespace CoreEngine.Raft;

internal enum CallPlan : byte
{
    Run,

    /// <summary>The session table will not take it for new.</summary>
    Skip,

    /// <summary>It is appended as it is.</summary>
    Pass,

    /// <summary>It has not returned in an earlier job.</summary>
    Fail,

    /// <summary>The same command has failed, and is still running.</summary>
    Bar,

    /// <summary>The group is moving to tables.</summary>
    Refuse,
}

/// <param name="Proposal">In the queue's layout.</param>
internal record struct PlannedCall(ReadOnlyMemory<byte> Proposal, CallPlan Plan)
{
    /// <summary>Where its entries end in the job's output.</summary>
    internal int OutputEnd { get; set; }

    /// <summary>Set if it has none.</summary>
    internal Refusal Refusal { get; set; }
}

/// <summary>Runs a few milliseconds of calls on a worker. It is reused, unless it was abandoned.</summary>
internal sealed class ExecutionJob(GroupContext group, CallMarker marker) : IThreadPoolWorkItem
{
    /// <summary>The first results should not wait for all the others.</summary>
    private const long SliceNs = 10_000_000;
    private const int OutputBytes = 512 * 1024;
    private const string Barred = "An earlier call with the same arguments did not return, and is still running. "
        + "Look for an endless loop or a blocking call.";

    private volatile int _ran;
    private volatile bool _isRunning;
    private volatile bool _isAbandoned;

    internal List<PlannedCall> Calls { get; } = [];

    /// <summary>The entries to append, as proposals.</summary>
    internal ByteBuffer Output { get; private set; } = new();

    /// <summary>Null while the group logs commands, when every plan is to pass or to refuse.</summary>
    internal RowExecutor? Executor { get; private set; }

    /// <summary>The application version that the rows should have.</summary>
    internal int Version { get; set; }

    /// <summary>Why a call with the plan to fail does.</summary>
    internal Exception? Failure { get; set; }

    /// <summary>How many calls have their output; -1 during the transactions that precede them.</summary>
    internal int Ran => _ran;

    internal bool IsRunning => _isRunning;

    /// <summary>The output and the executor are unusable.</summary>
    internal Exception? Error { get; private set; }

    /// <summary>What OnVersionRaised threw. The calls have then run under the former version.</summary>
    internal Exception? RaiseError { get; private set; }

    /// <summary>Why the transaction that must precede the calls could not be written, or default.</summary>
    internal Refusal Obstacle { get; private set; }

    internal void Reset(RowExecutor? executor)
    {
        Calls.Clear();
        Output = Output.Length > 4 * OutputBytes ? new() : Output;
        Output.Clear();
        (Executor, Error, RaiseError, _ran) = (executor, null, null, -1);
    }

    internal void Start()
    {
        if (Executor is null)
        {
            Run();
            return;
        }

        _isRunning = true;
        group.Shard.Calls.Begin(this, "a command", group);
        group.Shard.RunStateMachine(this);
    }

    /// <summary>Stops the command at its next use of a table.</summary>
    /// <remarks>Aborting its thread could leave a lock of the runtime held, and freeze the process.</remarks>
    internal void Abandon()
    {
        _isAbandoned = true;
        Executor?.Abandon();
        group.Shard.Calls.End(this);
    }

    public void Execute()
    {
        marker.Hold();
        try
        {
            Run();
        }
        catch (Exception error)
        {
            // Out of memory. The shard's thread fails the call, and drops the executor.
            Error = error;
        }

        marker.Release();
        group.Shard.Calls.End(this);
        _isRunning = false;
        group.Control.Signal();
        group.Shard.Calls.Wake(group.Shard.Ring);
    }

    private void Run()
    {
        long endNs = MonotonicClock.Now() + SliceNs;
        Obstacle = Executor?.Prepare(Output, willWrite: Calls.Count > 0 || Executor.Version < Version) ?? default;
        RaiseError = !(Executor?.Version < Version) ? null
            : Obstacle.Code == RefusalCode.None ? Raise()
            : new CommandRefusedException(Obstacle, $"Replica {Obstacle.First} cannot read this release's state.");
        _ran = 0;
        for (int at = 0; at < Calls.Count && !_isAbandoned && (at == 0 || MayFollow(at - 1, endNs)); _ran = ++at)
        {
            PlannedCall call = Calls[at];
            Refusal refusal = Obstacle.Code == RefusalCode.None || call.Plan == CallPlan.Pass ? Write(call) : Obstacle;
            Calls[at] = call with { Refusal = refusal, OutputEnd = Output.Length };
        }
    }

    private Exception? Raise()
    {
        Exception? error = marker.EnterRise(Version) ?? Executor!.Raise(Version, Output);
        marker.Leave();
        return error;
    }

    /// <summary>A call that does not fit a member may go to the next leader, and must not be overtaken. The watchdog
    /// remembers one call, whose failure must be logged before another can cost the job.</summary>
    private bool MayFollow(int call, long endNs) => Obstacle.Code != RefusalCode.None
        || (Calls[call].Refusal.Code != RefusalCode.NotDeployed && Calls[call].Plan != CallPlan.Fail
            && Output.Length < OutputBytes && MonotonicClock.Now() < endNs);

    private Refusal Write(in PlannedCall call)
    {
        _ = new ProposalReader(call.Proposal.Span).TryRead(out Proposal proposal);
        switch (call.Plan)
        {
            case CallPlan.Run when marker.Enter(proposal.Payload[EntryIdentity.BytesOf(proposal.Kind)..]) is { } bar:
                Executor!.Fail(proposal, bar, Output);
                break;
            case CallPlan.Run:
                Refusal refusal = Executor!.Execute(proposal, Output);
                marker.Leave();
                return refusal;
            case CallPlan.Refuse:
                return call.Refusal;
            case CallPlan.Skip:
                ResultWriter.Write(Output, proposal, new(ResultKind.Unexecuted, 0), []);
                break;
            case CallPlan.Fail:
                Executor!.Fail(proposal, Failure!, Output);
                break;
            case CallPlan.Bar:
                Executor!.Fail(proposal, new TimeoutException(Barred), Output);
                break;
            default:
                Output.Raw(call.Proposal.Span);
                break;
        }

        return default;
    }
}
