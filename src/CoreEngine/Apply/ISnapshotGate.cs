using System;

namespace CoreEngine.Apply;

/// <summary>How snapshots, which share the state machine with the applier, hold it back.</summary>
internal interface ISnapshotGate
{
    /// <summary>The state machine is being captured or restored, so nothing may be applied or queried.</summary>
    bool HoldsApply { get; }

    /// <summary>A snapshot is due, so only durable entries may be applied.</summary>
    bool IsDue { get; }

    /// <summary>Snapshot work is pending or in progress.</summary>
    bool IsBusy { get; }

    /// <summary>Counts applied records towards the next snapshot.</summary>
    void Applied(ReadOnlySpan<byte> records);
}
