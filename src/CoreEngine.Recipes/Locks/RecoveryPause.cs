using System;
using System.Threading;
using CoreEngine.IO;
using CoreEngine.Recipes.Storage;

namespace CoreEngine.Recipes.Locks;

/// <summary>Keeps a lock table from answering for one lease after a restore or a forced recovery. Thread-safe.
/// </summary>
/// <remarks>The table may have forgotten grants, also those of sessions that it still has. Every holder's last renewal
/// precedes the new history, and none succeeds during the pause, so all holders have given up by its end.</remarks>
internal sealed class RecoveryPause(Group group)
{
    private static readonly TimeSpan DefaultLease = new LockOptions().LeaseDuration;

    /// <summary>Guards the fields after it.</summary>
    private readonly Lock _gate = new();
    private ulong? _history;

    /// <summary>When that history began, on the monotonic clock.</summary>
    private TimeSpan _began;

    /// <summary>The sessions that the table had then have given up.</summary>
    private bool _isOver;

    /// <param name="table">Null while it has not been found.</param>
    /// <param name="lease">That of a new session. A forgotten holder of its locks probably had the same.</param>
    internal bool IsOn(LockTable? table, TimeSpan lease)
    {
        using Lock.Scope scope = _gate.EnterScope();
        ulong history = group.History;
        if (history != _history)
        {
            // The wall clock is read once, so that a replica that starts much later does not pause again.
            long beganMs = HybridTime.MillisecondsOf(HybridTime.StartOf(history));
            long ageMs = long.Max(Ambient.UtcNow.ToUnixTimeMilliseconds() - beganMs, 0);
            (_history, _began, _isOver) = (history, LeaseClock.Now() - TimeSpan.FromMilliseconds(ageMs), false);
        }

        TimeSpan age = LeaseClock.Now() - _began;
        if (age.TotalMilliseconds >= LockLimits.LeaseMsMax
            || (group.OldestHistory >= history && !group.FollowsRecovery))
        {
            return false;
        }

        _isOver = _isOver || (age >= DefaultLease && age.TotalMilliseconds >= table?.LongestLeaseMs());
        return !_isOver || age < lease;
    }
}
