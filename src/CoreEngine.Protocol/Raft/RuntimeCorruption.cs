using CoreEngine.Model;
using CoreEngine.Protocol.Log;

namespace CoreEngine.Protocol.Raft;

/// <summary>
/// Handles corruption found when a running replica reads entries back. They become a hole, as in recovery
/// (Protocol-Aware Recovery for Consensus-Based Storage, FAST'18), still identified by index and term.
/// </summary>
/// <remarks>The entries still count in votes. A leader steps down, because it could not send them.</remarks>
internal static class RuntimeCorruption
{
    /// <summary>
    /// The most entries that one failed read marks as lost. Neighbours are usually corrupt together, but intact ones
    /// are fetched needlessly.
    /// </summary>
    private const ulong HoleEntriesMax = 64;

    /// <summary>Records that <paramref name="first"/> is unreadable, in a read up to <paramref name="last"/>.</summary>
    /// <returns>False if no other replica can supply it, so the group must stop.</returns>
    internal static bool TryRecord(RaftState state, ulong first, ulong last, Outputs outputs)
    {
        Invariant.Holds(first <= last);
        if (state.IsAlone || state.Self < 0)
        {
            return false;
        }

        LogSuffix log = state.Log;
        bool isGone = first <= log.BaseIndex || first >= log.FirstCached || log.Holes.Touches(first, first);
        if (isGone)
        {
            // Meanwhile the entry was trimmed, truncated or recorded as a hole.
            return true;
        }

        ulong end = ulong.Min(ulong.Min(last, first + HoleEntriesMax - 1), log.FirstCached - 1);
        end = ulong.Min(end, ulong.Max(first, state.CommitIndex));

        // Keep applied and unapplied entries in separate holes: a local snapshot can replace only the former.
        end = first <= state.Frontiers.Applied ? ulong.Min(end, state.Frontiers.Applied) : end;
        ulong term = log.TermAt(first);
        while (log.TermAt(end) != term || log.Holes.Touches(first, end))
        {
            end--;
        }

        log.Holes.Add(new Hole(first, end, term, 0, IsChecked: false));
        state.Repair.ClearReplies();
        state.Repair.DeadlineNs = state.NowNs;
        Withdraw(state, first, outputs);
        return true;
    }

    /// <summary>Repairs entries that are corrupt on disk but still in memory, by writing a batch of copies.</summary>
    /// <returns>The last index copied; less than <paramref name="first"/> if none can be written now.</returns>
    internal static ulong Rewrite(RaftState state, ulong first, ulong last, Outputs outputs)
    {
        LogSuffix log = state.Log;
        ulong high = ulong.Min(last, log.LastIndex);
        bool mayWrite = state.Repair.CopiesTicket == 0 && first > log.BaseIndex && first <= high
            && !log.Holes.Touches(first, first);

        // Entries that are not yet durable cannot have been found corrupt on disk.
        high = ulong.Min(high, state.Frontiers.Durable);
        if (!mayWrite || first > high)
        {
            return first - 1;
        }

        // A batch of copies never spans terms.
        high = log.LastAtMost(high, log.TermAt(first));
        int bytesMax = RepairClient.CopyBytesMax(state);
        if (!log.TryRange(first, high, state.Options.AppendEntriesMax, bytesMax, out SuffixRange range))
        {
            return first - 1;
        }

        ulong written = range.First + (ulong)range.Count - 1;
        state.Repair.Copies = (first, written);
        state.Repair.CopiesTicket = state.NextTicket++;
        log.KeepCopies(first, written, log.Bytes(range));
        outputs.Write(new PersistItem(
            PersistKind.Copies, state.Repair.CopiesTicket, state.Term, 0, 0, first, written));
        return written;
    }

    private static void Withdraw(RaftState state, ulong first, Outputs outputs)
    {
        if (state.Role == Role.Leader)
        {
            Election.LeaveLeadership(state, new Refusal(RefusalCode.LogDamaged, first), outputs);
        }
        else if (state.Role != Role.Follower)
        {
            state.Role = Role.Follower;
            Election.RestartTimer(state);
        }
    }
}
