using System.Collections.Generic;
using System.Linq;
using CoreEngine.Apply;
using CoreEngine.Context;
using CoreEngine.Loop;

namespace CoreEngine.Shards;

/// <summary>Estimates the heap that snapshots of typed states need: the text, and a copy that is read back.</summary>
internal sealed class SnapshotCopies(EngineHost host)
{
    /// <summary>Objects take up to three times their JSON, and a restore holds that text twice.</summary>
    private const int BytesPerTextByte = 5;
    private const long UnmeasuredBytesMin = 4 * 1024 * 1024;
    private const int ShrinkCheckMs = 60_000;

    private long _checksAtMs;

    private IEnumerable<GroupRuntime> Groups => MemoryWatch.GroupsOf(host)
        .Where(static group => group is { Machine: ITypedMachine, Applier.Store: null, Fault: null });

    /// <summary>Any thread. Commands since the last snapshot count as growth. The copies of a snapshot in progress
    /// are in the heap already.</summary>
    internal long Estimate() => BytesPerTextByte * Groups.Where(static group => !group.Snapshots.IsTaking)
        .Sum(static group => group.Snapshots.Sizes.State + group.Snapshots.Sizes.Log);

    /// <summary>Replaces the guess with a snapshot's size before it refuses writes, and while it does.</summary>
    internal void Refine(HeapBudget budget, int percent)
    {
        if (!budget.IsLimitedByCopies || percent < HeapBudget.AmplePercent)
        {
            return;
        }

        bool mayHaveShrunk = percent >= HeapBudget.FullPercent && HeapBudget.NowMs >= _checksAtMs;
        foreach (GroupRuntime group in Groups.Where(static it => it.Options.Snapshots.LogBytes > 0))
        {
            (long state, long log) = group.Snapshots.Sizes;
            if (log > (mayHaveShrunk ? 0 : long.Max(UnmeasuredBytesMin, state)))
            {
                _checksAtMs = HeapBudget.NowMs + ShrinkCheckMs;
                group.Snapshots.Request(null);
            }
        }
    }
}
