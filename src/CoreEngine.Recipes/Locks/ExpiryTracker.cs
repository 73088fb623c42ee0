using System;
using System.Collections.Generic;

namespace CoreEngine.Recipes.Locks;

/// <summary>Finds the sessions for which this replica has seen no renewal for a whole lease.</summary>
/// <remarks>The command names the renewal count that was seen, and does nothing if the count has risen. It is therefore
/// safe from any replica, however much it lags, and at any later time. Neither leadership nor wall clocks matter.
/// </remarks>
internal sealed class ExpiryTracker
{
    internal const int BatchMax = 256;

    private Dictionary<SessionKey, (ulong Renewals, TimeSpan Since)> _seen = [];
    private Dictionary<SessionKey, (ulong Renewals, TimeSpan Since)> _spare = [];

    /// <summary>Returns up to <see cref="BatchMax"/> Expire commands.</summary>
    /// <param name="table">This replica's table.</param>
    /// <param name="now">The monotonic time, read after the table last changed.</param>
    /// <param name="extra">How long to wait beyond the lease.</param>
    internal List<LockCommand> Scan(LockTable table, TimeSpan now, TimeSpan extra)
    {
        List<LockCommand> due = [];
        foreach (SessionRecord session in table.Sessions)
        {
            bool isSame = _seen.TryGetValue(session.Key, out var seen) && seen.Renewals == session.Renewals;
            TimeSpan since = isSame ? seen.Since : now;
            _spare[session.Key] = (session.Renewals, since);
            if (now - since >= TimeSpan.FromMilliseconds(session.LeaseMs) + extra && due.Count < BatchMax)
            {
                due.Add(new LockCommand(LockOperation.Expire, session.Key, session.Renewals));
            }
        }

        (_seen, _spare) = (_spare, _seen);
        _spare.Clear();
        return due;
    }
}
