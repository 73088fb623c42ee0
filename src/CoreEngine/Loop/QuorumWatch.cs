using System;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Context;
using CoreEngine.Model;
using CoreEngine.Reads;

namespace CoreEngine.Loop;

/// <summary>Finds out whether a replica that applies nothing is current or cut off, for the live queries and feeds that
/// wait for its next command. It exists once the group has had one.</summary>
/// <remarks>They share each round: a pause, and then linearizable reads until one is granted or the proposal timeout
/// has passed. Only a request starts a round, so a group that nobody watches can quiesce.</remarks>
internal sealed class QuorumWatch(GroupRuntime runtime) : IGroupStage
{
    internal const long PauseNs = 2_000_000_000;
    private const long RetryNs = 250_000_000;

    /// <summary>Null between rounds. Any thread sets it, and only the end of that round clears it.</summary>
    private TaskCompletionSource<Refusal>? _round;

    /// <summary>When the round fails. Monotonic nanoseconds.</summary>
    private long _limitNs;

    /// <summary>When the next read starts. Monotonic nanoseconds.</summary>
    public long Deadline { get; private set; } = long.MaxValue;

    private long Now => runtime.Context.Shard.Now;

    /// <summary>Any thread: how long reads may fail. It is never shorter than an election.</summary>
    internal static long TimeoutNsOf(GroupRuntime runtime) =>
        long.Max(runtime.Context.Shard.ProposalTimeoutNs, runtime.Context.Shard.LeaderlessTimeoutNs);

    /// <summary>Any thread: joins the current round, or starts one. The group has a turn after it ends.</summary>
    /// <returns>Default if the replica is current. Otherwise the last read's refusal, or why the group stopped.
    /// </returns>
    internal static Task<Refusal> ConfirmAsync(GroupRuntime runtime) =>
        (runtime.Stages.Find<QuorumWatch>() ?? runtime.Stages.GetOrAdd(() => new QuorumWatch(runtime))).JoinAsync();

    public bool BeforeProposals()
    {
        if (Now < Deadline)
        {
            return false;
        }

        Deadline = long.MaxValue;
        long leftNs = long.Clamp(_limitNs - Now, RetryNs, TimeSpan.TicksPerHour * TimeSpan.NanosecondsPerTick);
        _ = ReadAsync(Read.Probe.Within(new TimeSpan(leftNs / TimeSpan.NanosecondsPerTick)));
        return true;
    }

    public void Stop(Refusal refusal)
    {
        Deadline = long.MaxValue;
        End(refusal);
    }

    private Task<Refusal> JoinAsync()
    {
        if (Volatile.Read(ref _round) is { } running)
        {
            return running.Task;
        }

        var round = new TaskCompletionSource<Refusal>(TaskCreationOptions.RunContinuationsAsynchronously);
        if (Interlocked.CompareExchange(ref _round, round, null) is { } other)
        {
            return other.Task;
        }

        runtime.Inbox.Post(() => (Deadline, _limitNs) = (Now + PauseNs, Now + PauseNs + TimeoutNsOf(runtime)), End);
        return round.Task;
    }

    private async Task ReadAsync(Read level)
    {
        var source = QuerySource<IStateMachine, bool, bool>.Rent(static (_, argument) => argument, true, level);
        var read = new ValueTask<ReadResult>(source, source.Await(CancellationToken.None));
        runtime.Inbox.Submit(source);
        Refusal refusal = (await read.ConfigureAwait(false)).Refusal;
        runtime.Inbox.Post(() => Receive(refusal), End);
    }

    private void Receive(Refusal refusal)
    {
        if (refusal.Code == RefusalCode.None || Now >= _limitNs)
        {
            End(refusal);
        }
        else
        {
            Deadline = long.Min(Now + RetryNs, _limitNs);
        }
    }

    /// <summary>Any thread once the group has stopped.</summary>
    private void End(Refusal refusal) => Interlocked.Exchange(ref _round, null)?.SetResult(refusal);
}
