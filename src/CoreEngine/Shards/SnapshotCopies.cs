using System.Collections.Generic;
using System.Linq;
using CoreEngine.Apply;
using CoreEngine.Context;
using CoreEngine.Loop;
using CoreEngine.Snapshots;

namespace CoreEngine.Shards;

/// <summary>Estimates the heap that snapshots of typed states need: the text, and a copy that is read back.</summary>
internal sealed class SnapshotCopies(EngineHost host)
{
    /// <summary>Objects take up to so many times their JSON, and escaped JSON so many times its objects.</summary>
    private const int RatioMax = 3;

    /// <summary>From here a guess that is too high would soon refuse writes.</summary>
    private const int NearlyFullPercent = 90;

    /// <summary>A signed snapshot may have to be sorted, which takes the text three more times, and an index.</summary>
    private const int SortingFactor = 2;
    private const long UnmeasuredBytesMin = 4 * 1024 * 1024;
    private const int ShrinkCheckMs = 60_000;

    private long _checksAtMs;
    private (long Heap, long Text) _quiet;

    private IEnumerable<GroupRuntime> Groups => MemoryWatch.GroupsOf(host)
        .Where(static group => group is { Machine: ITypedMachine, Applier.Store: null, Fault: null });

    /// <summary>Under the budget's lock. Commands since the last snapshot count as growth.</summary>
    internal long Estimate(long heap)
    {
        GroupRuntime[] groups = [.. Groups];
        long text = groups.Sum(static group => group.Snapshots.Size.Bytes + group.Snapshots.Size.Growth);
        if (!groups.Any(static group => group.Snapshots.IsTaking))
        {
            _quiet = (heap, text);
        }

        // The heap has some copies of a snapshot in progress, so the state's size is carried forward from before it.
        long state = long.Min(heap, _quiet.Heap + (RatioMax * long.Max(0, text - _quiet.Text)));
        text = long.Min(text, RatioMax * state);

        // A restore holds the text twice beside the objects. A migration, or a buffer that grows, holds it three times.
        long copies = (2 * text) + long.Max(text, long.Min(RatioMax * text, state));
        if (groups.Any(static group => group.Options.Protocol.CertifiesSnapshots))
        {
            copies *= SortingFactor;
        }

        return long.Max(0, state + copies - heap);
    }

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
            StateSize size = group.Snapshots.Size;
            long tolerated = percent < NearlyFullPercent ? size.Bytes : size.Bytes / 4;
            if (size.Growth > (mayHaveShrunk ? 0 : long.Max(UnmeasuredBytesMin, tolerated)))
            {
                _checksAtMs = HeapBudget.NowMs + ShrinkCheckMs;
                group.Snapshots.Request(null);
            }
        }
    }
}
