using CoreEngine.Model.Certificates;

namespace CoreEngine.Snapshots;

/// <summary>How a protocol moves snapshots between replicas. Shard's thread only.</summary>
/// <remarks>It passes a received snapshot to <see cref="GroupSnapshots.Offer"/>.</remarks>
internal interface ISnapshotTransfer
{
    /// <summary>A transfer is in progress, so the group takes part in every turn.</summary>
    bool IsBusy { get; }

    /// <summary>The index of the oldest snapshot being sent; <see cref="ulong.MaxValue"/> if there is none.</summary>
    ulong OldestSent { get; }

    /// <summary>The highest index that every member is known to hold; 0 if unknown.</summary>
    ulong SlowestNeed { get; }

    /// <summary>When <see cref="Step"/> must run next. Monotonic nanoseconds.</summary>
    long Deadline { get; }

    /// <returns>True if any work was done.</returns>
    bool Step();

    /// <summary>Aborts all transfers.</summary>
    void Stop();

    /// <summary>Aborts the download of a snapshot before an index, which its sender may have abandoned.</summary>
    void AbortBefore(ulong index)
    {
    }

    /// <summary>Commits up to a received snapshot if the log holds its last entry.</summary>
    /// <returns>False if the state machine must be restored from the snapshot.</returns>
    bool TryFastForward(in TrimCertificate proof);
}
