using System;
using CoreEngine.Context;

namespace CoreEngine.Snapshots;

/// <summary>Decides when a replica takes an automatic snapshot. The default value has no entries to cover.</summary>
/// <remarks>Members reach a trigger together. If capturing holds up commands, each then waits for its own slot in a
/// cycle of wall-clock time, so that one pauses at a time. The wait is measured on the monotonic clock, and ends before
/// the log is twice as large or as old as the options say.</remarks>
internal struct SnapshotSchedule
{
    /// <summary>Pauses do not overlap if they are shorter than this, less the difference between the clocks.</summary>
    internal const long SlotNs = 4_000_000_000;

    /// <summary>A snapshot of this size costs little more than its fsyncs.</summary>
    internal const long SmallStateBytes = 4 * 1024 * 1024;

    /// <summary>A larger state waits so many periods of Age, unless the log reaches one such part of it.</summary>
    private const int QuietPeriods = 24;
    private const int StateParts = 8;

    /// <summary>The size of the newest snapshot when a trigger was last reached; 0 if it is small.</summary>
    private long _stateBytes;

    /// <summary>The bytes of the applied entries that no snapshot covers.</summary>
    private long _bytes;

    /// <summary>When the first of them was applied, or 0. Monotonic nanoseconds.</summary>
    private long _sinceNs;

    /// <summary>When the awaited slot begins, or 0. Monotonic nanoseconds.</summary>
    private long _slotAtNs;

    /// <summary>When time alone next changes <see cref="IsDue"/>. Monotonic nanoseconds.</summary>
    internal readonly long DeadlineFor(SnapshotOptions options)
    {
        if (_slotAtNs != 0)
        {
            return _slotAtNs;
        }

        if (options.Age.Ticks <= 0 || _sinceNs == 0)
        {
            return long.MaxValue;
        }

        Int128 periods = _bytes < _stateBytes / StateParts ? QuietPeriods : 1;
        return long.CreateSaturating(_sinceNs + (periods * ShardContext.Nanoseconds(options.Age)));
    }

    internal void Applied(int bytes, long nowNs)
    {
        _bytes += bytes;
        _sinceNs = _sinceNs == 0 ? nowNs : _sinceNs;
    }

    /// <param name="isStaggered">A trigger starts the wait for this member's slot.</param>
    internal bool IsDue(GroupContext group, bool isStaggered)
    {
        SnapshotOptions options = group.Options.Snapshots;
        if (_bytes >= options.LogBytes || group.Shard.Now >= DeadlineFor(options))
        {
            long lastBytes = group.Shard.Snapshots.Newest(group.Id)?.Manifest.RawBytes ?? 0;
            _stateBytes = lastBytes > SmallStateBytes ? lastBytes : 0;
        }

        // Writing a large state again for less log than its size would multiply the bytes that reach the disk.
        long dueBytes = long.Max(options.LogBytes, _stateBytes);
        bool isLarge = options.LogBytes > 0 && _bytes >= dueBytes;
        bool isTriggered = isLarge || group.Shard.Now >= DeadlineFor(options);
        if (!isTriggered || !isStaggered)
        {
            return isTriggered;
        }

        AwaitSlot(group);
        return group.Shard.Now >= _slotAtNs || (isLarge && _bytes >= dueBytes * (1 + SlackOf(group)));
    }

    /// <summary>Makes a snapshot due in this member's next slot, unless one is scheduled already.</summary>
    internal void AwaitSlot(GroupContext group)
    {
        if (_slotAtNs != 0)
        {
            return;
        }

        int index = group.Configuration.IndexOf(group.Shard.Replica);
        long cycleNs = group.Configuration.Members.Length * SlotNs;
        long waitNs = index < 0 || cycleNs == SlotNs
            ? 0
            : (cycleNs + (index * SlotNs) - (group.Shard.WallNs % cycleNs)) % cycleNs;
        double waitNsMax = ShardContext.Nanoseconds(group.Options.Snapshots.Age) * SlackOf(group);
        _slotAtNs = group.Shard.Now + (waitNsMax > 0 && waitNsMax < waitNs ? (long)waitNsMax : waitNs);
    }

    /// <summary>The share of a trigger by which the wait may exceed it, from a half to one. It differs between members,
    /// so that those that cannot wait for their slots do not pause together either.</summary>
    private static double SlackOf(GroupContext group) =>
        0.5 + (0.5 * (group.Configuration.IndexOf(group.Shard.Replica) + 1)
            / int.Max(1, group.Configuration.Members.Length));
}
