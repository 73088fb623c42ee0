using System.Collections.Generic;
using System.Linq;
using CoreEngine.Apply;
using CoreEngine.Context;
using CoreEngine.Loop;
using CoreEngine.Snapshots;

namespace CoreEngine.Shards;

/// <summary>Estimates the heap that typed states take, and that their snapshots need: the text, and a copy that is
/// read back.</summary>
internal sealed class SnapshotCopies(EngineHost host)
{
    /// <summary>Objects take up to so many times their JSON, and escaped JSON so many times its objects.</summary>
    private const int RatioMax = 3;

    /// <summary>From here a guess that is too high would soon refuse writes.</summary>
    private const int NearlyFullPercent = 90;

    /// <summary>Beside a large application heap the guess counts many times over, so it is corrected sooner.</summary>
    private const int GuessedSharePercent = 25;

    /// <summary>A signed snapshot may have to be sorted, which takes the text three more times, and an index.</summary>
    private const int SortingFactor = 2;
    private const long UnmeasuredBytesMin = 4 * 1024 * 1024;
    private const int ShrinkCheckMs = 60_000;

    private long _checksAtMs;

    /// <summary>The live heap at the last check. Once it has lost a quarter, the next check does not wait.</summary>
    private long _checkedLiveBytes;
    private (long Heap, long Text) _quiet;

    private IEnumerable<GroupRuntime> Groups => MemoryWatch.GroupsOf(host).Where(HasTypedState);

    /// <summary>The most that the states' objects are likely to take.</summary>
    internal long StateBytes()
    {
        long live = Groups.Any() ? HeapBudget.LiveBytes() : 0;
        return RatioMax * Groups.Sum(group => group.Snapshots.Size.Bytes + group.Snapshots.Size.GrowthIn(live));
    }

    /// <summary>Under the budget's lock, and without allocating. Commands since the last snapshot count as growth.
    /// </summary>
    internal long Estimate(long heap)
    {
        (long text, bool isTaking, bool isSigned) = (0, false, false);
        foreach (EngineShard shard in host.Shards)
        {
            foreach (GroupRuntime group in shard.Meter.Groups)
            {
                // Without automatic snapshots, nothing would correct a guess that is too high.
                if (HasTypedState(group) && (TakesSnapshots(group) || host.Options.Budget!.CountsWholeHeap))
                {
                    text += group.Snapshots.Size.Bytes + group.Snapshots.Size.GrowthIn(heap);
                    isTaking |= group.Snapshots.IsTaking;
                    isSigned |= group.Options.Protocol.CertifiesSnapshots;
                }
            }
        }

        if (!isTaking)
        {
            _quiet = (heap, text);
        }

        // The heap has some copies of a snapshot in progress, so the state's size is carried forward from before it.
        long state = long.Min(heap, _quiet.Heap + (RatioMax * long.Max(0, text - _quiet.Text)));
        text = long.Min(text, RatioMax * state);

        // A restore holds the text twice beside the objects. A migration, or a buffer that grows, holds it three times.
        long copies = (2 * text) + long.Max(text, long.Min(RatioMax * text, state));
        if (isSigned)
        {
            copies *= SortingFactor;
        }

        return long.Max(0, state + copies - heap);
    }

    /// <summary>Replaces the guess with a snapshot's size before it refuses writes, and while it does.</summary>
    internal void Refine(HeapBudget budget, int percent)
    {
        long live = percent < GuessedSharePercent ? 0 : HeapBudget.LiveBytes();
        bool isLimitedByShare = !budget.CountsWholeHeap && budget.PercentOf(live) >= HeapBudget.AmplePercent;
        if (!isLimitedByShare && (!budget.IsLimitedByCopies || percent < HeapBudget.AmplePercent))
        {
            return;
        }

        bool mayHaveShrunk = percent >= HeapBudget.FullPercent
            && (HeapBudget.NowMs >= _checksAtMs || live < _checkedLiveBytes / 4 * 3);
        foreach (GroupRuntime group in Groups.Where(TakesSnapshots))
        {
            StateSize size = group.Snapshots.Size;
            long tolerated = percent < NearlyFullPercent ? size.Bytes : size.Bytes / 4;
            if (size.GrowthIn(live) > (mayHaveShrunk ? 0 : long.Max(UnmeasuredBytesMin, tolerated)))
            {
                (_checksAtMs, _checkedLiveBytes) = (HeapBudget.NowMs + ShrinkCheckMs, live);
                group.Snapshots.Request(null);
            }
        }
    }

    private static bool HasTypedState(GroupRuntime group) =>
        group is { Machine: ITypedMachine, Applier.Store: null, Fault: null };

    private static bool TakesSnapshots(GroupRuntime group) => group.Options.Snapshots.LogBytes > 0;
}
