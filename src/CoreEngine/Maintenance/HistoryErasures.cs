using System.Collections.Generic;
using CoreEngine.Context;
using CoreEngine.IO;
using CoreEngine.Loop;

namespace CoreEngine.Maintenance;

/// <summary>Runs an <see cref="ErasureJob"/> for each of a shard's groups that has applied a request for one.</summary>
/// <remarks>Shard's thread only. The requests that arrive during a job share the next one.</remarks>
internal sealed class HistoryErasures(EngineLoop loop)
{
    private const long PeriodNs = 20_000_000;

    /// <summary>At most one for each group.</summary>
    private readonly List<(GroupRuntime Group, ulong Index, IEnumerator<ErasureStep> Steps)> _jobs = [];

    internal long NextDeadline { get; private set; } = long.MaxValue;

    internal void Turn()
    {
        if (!loop.Shard.HasNewErasure && loop.Shard.Now < NextDeadline)
        {
            return;
        }

        _ = _jobs.RemoveAll(static job => !Step(job.Group.Context, job.Index, job.Steps));
        if (loop.Shard.HasNewErasure)
        {
            loop.Shard.HasNewErasure = false;
            BeginJobs();
        }

        NextDeadline = _jobs.Count == 0 ? long.MaxValue : loop.Shard.Now + PeriodNs;
    }

    /// <returns>False once the job has finished, or its group has stopped.</returns>
    private static bool Step(GroupContext group, ulong index, IEnumerator<ErasureStep> steps)
    {
        if (group.IsStopped(out _))
        {
            return false;
        }

        ErasureState state = group.Erasure!;
        bool isRunning = steps.MoveNext();
        group.Erasure = isRunning ? state with { Step = steps.Current } : state with { Finished = index };
        group.Shard.HasNewErasure |= !isRunning && state.Requested > index;
        if (isRunning && steps.Current.IsBlocked)
        {
            group.SetProblem(LogEvent.ErasureBlocked, $"an erasure is waiting: this replica {steps.Current.Text}");
        }
        else
        {
            group.ClearProblem(LogEvent.ErasureBlocked);
        }

        return isRunning;
    }

    private void BeginJobs()
    {
        foreach (GroupRuntime group in loop.Groups)
        {
            if (group.Context.Erasure is { } state && state.Finished < state.Requested
                && !_jobs.Exists(job => job.Group == group))
            {
                _jobs.Add((group, state.Requested, new ErasureJob(loop, group, state.Requested).Run().GetEnumerator()));
            }
        }
    }
}
