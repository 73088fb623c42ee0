using CoreEngine.Context;
using CoreEngine.Model;

namespace CoreEngine.Apply;

/// <summary>Times how long a group's state machine has been unavailable. Shard's thread only.</summary>
internal sealed class StallClock(GroupContext group)
{
    /// <summary>When the state machine was last seen free. Monotonic nanoseconds.</summary>
    private long? _freeAtNs;

    /// <summary>One call has held the state machine for longer than the proposal timeout.</summary>
    internal bool IsStalled { get; private set; }

    /// <summary>When the current call will count as stalled. Monotonic nanoseconds.</summary>
    internal long Deadline { get; private set; } = long.MaxValue;

    internal Refusal Refusal => group.Pause?.Refusal
        ?? new(RefusalCode.StateMachineBusy, (ulong)(group.Shard.Now - _freeAtNs!.Value) / 1_000_000);

    internal void MarkFree()
    {
        // The engine's own state machines do not block, and their readers must wait out a long restore.
        (_freeAtNs, IsStalled) = (group.Shard.Now, false);
        Deadline = group.IsInternal ? long.MaxValue : group.Shard.Now + group.Shard.ProposalTimeoutNs;
    }

    internal void MarkStalled() => (IsStalled, Deadline) = (true, long.MaxValue);

    /// <summary>Call it in each turn. Returns true if a stall begins.</summary>
    internal bool Tick(bool isBusy)
    {
        if (_freeAtNs is null || !isBusy)
        {
            MarkFree();
        }
        else if (group.Shard.Now >= Deadline)
        {
            MarkStalled();
            return true;
        }

        return false;
    }
}
