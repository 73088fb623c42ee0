using CoreEngine.Model;
using CoreEngine.Model.Certificates;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Raft;

/// <summary>
/// Leader leases based on the log (LeaseGuard, arXiv 2512.15659). A leader serves reads locally while a committed entry
/// of its term is certainly younger than the lease duration. A new leader commits nothing until all earlier entries
/// have certainly been in its log for that long, unless the last of them ends the previous lease.
/// </summary>
/// <remarks>
/// Leases cannot overlap: a lease depends on a committed entry, which every later leader has (leader completeness) and
/// received after the holder appended it. The holder counts from before the append and assumes that its clock is slow;
/// the successor counts from after receipt and assumes that its clock is fast. Only elapsed monotonic time is used, and
/// clocks are never compared. After a restart, the count begins at startup.
/// </remarks>
internal static class Lease
{
    /// <summary>Timestamps the log changes of the previous turn. Call it before updating the turn's time.</summary>
    internal static void BeginTurn(RaftState state, long nowNs)
    {
        LeaseState lease = state.Lease;
        if (lease == LeaseState.None)
        {
            return;
        }

        if (state.LastIndex != lease.SeenIndex || state.Log.LastTerm != lease.SeenTerm)
        {
            if (state.Role == Role.Leader && state.Options.LeaseNs > 0)
            {
                // NowNs is still the previous turn's time, which was read before the append.
                lease.Mark(state.LastIndex, state.NowNs);
            }

            // The entry may have arrived long after that turn's time was read. Only the new time is surely later.
            lease.SeenIndex = state.LastIndex;
            lease.SeenTerm = state.Log.LastTerm;
            lease.SeenNs = nowNs;
        }

        if (lease.IsInherited && lease.InheritedFromNs == LeaseState.Unknown)
        {
            lease.InheritedFromNs = nowNs;
        }
    }

    /// <summary>Starts the wait for the previous leader's lease. Call it after appending the no-op entry.</summary>
    internal static void OnElected(RaftState state, ulong noOp)
    {
        Invariant.Holds(state.Role == Role.Leader);
        LeaseState lease = state.Lease;
        if (lease == LeaseState.None)
        {
            return;
        }

        lease.Reset();
        ulong before = noOp - 1;
        lease.IsInherited = state.Options.LeaseNs > 0 && before > 0 && !EndsLease(state, before);
        bool isSeen = lease.SeenIndex == before && lease.SeenTerm == state.Log.TermAt(before);
        lease.InheritedFromNs = isSeen ? lease.SeenNs : LeaseState.Unknown;
    }

    /// <summary>False while an earlier leader may still serve lease reads.</summary>
    internal static bool MayCommit(RaftState state)
    {
        LeaseState lease = state.Lease;
        if (!lease.IsInherited)
        {
            return true;
        }

        lease.IsInherited = lease.InheritedFromNs == LeaseState.Unknown || state.NowNs < InheritedEnd(state);
        return !lease.IsInherited;
    }

    /// <summary>Whether a lease read is allowed at the given time, which must not be before this turn's.</summary>
    internal static bool Holds(RaftState state, long nowNs)
    {
        LeaseState lease = state.Lease;
        if (state.Role != Role.Leader || state.Options.LeaseNs == 0 || lease.IsRenounced || !state.HasCommittedInTerm)
        {
            return false;
        }

        lease.Commit(state.CommitIndex);
        return lease.FromNs != LeaseState.Unknown && nowNs < End(state);
    }

    /// <summary>Completes a lease read now, or queues it until the lease is renewed.</summary>
    internal static void Read(RaftState state, ulong readId, Outputs outputs)
    {
        if (state.Options.LeaseNs == 0)
        {
            Refuse(readId, new Refusal(RefusalCode.LeaseOff), outputs);
            return;
        }

        LeaseState lease = state.Lease;
        if (state.Role != Role.Leader || lease.IsRenounced)
        {
            Refuse(readId, new Refusal(RefusalCode.LeaseNotHeld, state.Leader), outputs);
            return;
        }

        lease.WantedUntilNs = state.NowNs + (2 * state.Options.LeaseNs);
        if (Holds(state, state.NowNs))
        {
            Complete(state, readId, outputs);
            return;
        }

        var read = new PendingRead(readId, LeaderReads.LocalCaller, 0, 0, 0, state.NowNs + state.Options.ElectionMaxNs);
        if (!lease.Waiting.TryAdd(read))
        {
            Refuse(readId, new Refusal(RefusalCode.QueueFull, (ulong)lease.Waiting.Count), outputs);
            return;
        }

        RenewIfDue(state, outputs);
    }

    internal static void Tick(RaftState state, Outputs outputs)
    {
        Invariant.Holds(state.Role == Role.Leader);
        if (state.Options.LeaseNs == 0)
        {
            return;
        }

        LeaseState lease = state.Lease;
        if (lease.IsInherited && MayCommit(state))
        {
            Replication.AdvanceCommit(state, outputs);
        }

        CompleteWaiting(state, outputs);
        while (lease.Waiting.Count > 0 && lease.Waiting.Oldest.DeadlineNs <= state.NowNs)
        {
            ulong timeoutMs = (ulong)(state.Options.ElectionMaxNs / 1_000_000);
            Refuse(lease.Waiting.Take().ReadId, new Refusal(RefusalCode.NoQuorum, timeoutMs), outputs);
        }

        RenewIfDue(state, outputs);
    }

    /// <summary>Completes waiting reads if a commit has renewed the lease.</summary>
    internal static void CompleteWaiting(RaftState state, Outputs outputs)
    {
        LeaseState lease = state.Lease;
        while (lease.Waiting.Count > 0 && Holds(state, state.NowNs))
        {
            Complete(state, lease.Waiting.Take().ReadId, outputs);
        }
    }

    /// <summary>Refuses waiting reads when the leader steps down or gives up its lease.</summary>
    internal static void RefuseAll(RaftState state, Outputs outputs)
    {
        while (state.Lease.Waiting.Count > 0)
        {
            Refuse(state.Lease.Waiting.Take().ReadId, new Refusal(RefusalCode.LeaseNotHeld, state.Leader), outputs);
        }
    }

    /// <summary>
    /// Gives up the lease before a leadership transfer (Raft S37), and appends an entry that lets the successor skip
    /// its wait. No entries should follow. Call <see cref="Resume"/> if the transfer fails.
    /// </summary>
    /// <remarks>No entry is written while an earlier leader's lease may be valid: it would end that one too.</remarks>
    internal static void Renounce(RaftState state, Outputs outputs)
    {
        Invariant.Holds(state.Role == Role.Leader);
        if (state.Options.LeaseNs == 0 || state.Lease.IsRenounced)
        {
            return;
        }

        state.Lease.IsRenounced = true;
        RefuseAll(state, outputs);
        if (MayCommit(state))
        {
            _ = EmptyEntry.TryAppend(state, EntryFlags.NoOp | EntryFlags.LeaseEnd, outputs);
        }
    }

    /// <summary>After a failed transfer, lets new entries establish a lease again.</summary>
    internal static void Resume(RaftState state)
    {
        if (state.Role == Role.Leader && state.Lease.IsRenounced)
        {
            state.Lease.IsRenounced = false;
            state.Lease.Forget(state.LastIndex);
        }
    }

    /// <summary>When <see cref="Tick"/> is next needed.</summary>
    internal static long Deadline(RaftState state)
    {
        LeaseState lease = state.Lease;
        if (state.Role != Role.Leader || state.Options.LeaseNs == 0)
        {
            return long.MaxValue;
        }

        long deadline = lease.Waiting.Count > 0 ? lease.Waiting.Oldest.DeadlineNs : long.MaxValue;
        if (lease.IsInherited)
        {
            return lease.InheritedFromNs == LeaseState.Unknown
                ? state.NowNs
                : long.Min(deadline, InheritedEnd(state));
        }

        bool isRenewed = IsWanted(state) && state.LastIndex == state.CommitIndex && lease.FromNs != LeaseState.Unknown;
        return isRenewed ? long.Min(deadline, lease.FromNs + (state.Options.LeaseNs / 2)) : deadline;
    }

    private static void RenewIfDue(RaftState state, Outputs outputs)
    {
        LeaseState lease = state.Lease;

        // An entry in flight renews the lease anyway.
        if (!IsWanted(state) || state.LastIndex != state.CommitIndex)
        {
            return;
        }

        lease.Commit(state.CommitIndex);
        bool isDue = lease.FromNs == LeaseState.Unknown
            || state.NowNs >= lease.FromNs + (state.Options.LeaseNs / 2);
        if (isDue)
        {
            _ = EmptyEntry.TryAppend(state, EntryFlags.NoOp, outputs);
        }
    }

    private static bool IsWanted(RaftState state) =>
        !state.Lease.IsRenounced && (state.Lease.Waiting.Count > 0 || state.NowNs < state.Lease.WantedUntilNs);

    private static long End(RaftState state) =>
        state.Options.Clock.SurelyWithin(state.Lease.FromNs, state.Options.LeaseNs);

    private static long InheritedEnd(RaftState state) =>
        state.Options.Clock.SurelyOver(state.Lease.InheritedFromNs, state.Options.LeaseNs);

    private static bool EndsLease(RaftState state, ulong index)
    {
        if (index < state.Log.FirstCached)
        {
            return false;
        }

        var flags = (EntryFlags)RecordHeader.Read(state.Log.Record(index)).Flags;
        return (flags & EntryFlags.LeaseEnd) != 0;
    }

    private static void Complete(RaftState state, ulong readId, Outputs outputs)
    {
        CommitCertificate commit = state.CommitProof;
        Invariant.Holds(commit.Index == state.CommitIndex);
        Invariant.Holds(commit.Term == state.Term);
        var proof = new ReadCertificate(
            commit.Contract,
            commit.Group,
            commit.ConfigEpoch,
            commit.Term,
            commit.Index,
            0,
            commit.Voters,
            ReadProof.Lease,
            0,
            commit.Stamp);
        outputs.CompleteRead(new ReadOutcome(readId, commit.Index, proof, default));
    }

    private static void Refuse(ulong readId, Refusal refusal, Outputs outputs) =>
        outputs.CompleteRead(new ReadOutcome(readId, 0, default, refusal));
}
