using CoreEngine.Model;

namespace CoreEngine.Protocol.Raft;

/// <summary>
/// Decides which messages wait for fsync (Raft paper, figure 2: "updated on stable storage before responding").
/// </summary>
/// <remarks>
/// Vote requests, votes and append replies wait for the fsync of term and vote. A follower acknowledges as durable only
/// fsynced entries, and a commit needs a quorum of those. The leader sends entries in parallel with its own fsync. Each
/// write has a ticket; completing a ticket completes all earlier ones.
/// </remarks>
internal static class Durability
{
    /// <summary>Writes term, vote and commit index.</summary>
    internal static void WriteHardState(RaftState state, Outputs outputs)
    {
        state.HardStateTicket = state.NextTicket++;
        state.HardStateNs = state.NowNs;
        Measure(state, state.HardStateTicket);
        outputs.Write(new PersistItem(
            PersistKind.HardState, state.HardStateTicket, state.Term, state.Vote, state.CommitIndex, 0, 0));
    }

    /// <summary>Writes the log from <paramref name="first"/> on, extending the previous write if possible.</summary>
    internal static void WriteEntries(RaftState state, ulong first, Outputs outputs)
    {
        ulong last = state.LastIndex;
        Invariant.Holds(first <= last);
        state.Frontiers.Append(new AppendTicket(last));
        if (outputs.TryExtendEntries(first, last))
        {
            state.Appends.Add(state.NextTicket - 1, last);
            return;
        }

        ulong ticket = state.NextTicket++;
        state.Appends.Add(ticket, last);
        Measure(state, ticket);
        outputs.Write(new PersistItem(PersistKind.Entries, ticket, state.Term, 0, 0, first, last));
    }

    /// <summary>Writes the first configuration, ordered before all later writes.</summary>
    internal static void WriteBootstrap(RaftState state, Outputs outputs) => outputs.Write(
        new PersistItem(PersistKind.Bootstrap, state.NextTicket++, state.Term, 0, 0, 0, 0));

    /// <summary>Drops the entries after <paramref name="index"/> from memory and writes a truncation marker.</summary>
    internal static void Truncate(RaftState state, ulong index, Outputs outputs)
    {
        Invariant.Holds(state.Role == Role.Follower);
        Invariant.Holds(index >= state.CommitIndex);
        Invariant.Holds(index >= state.Matched);
        outputs.VoidEntries(index);
        state.Log.TruncateTo(index);
        ConfigurationRule.Follow(state);
        state.Frontiers.Truncate(index);
        state.Appends.CapTo(index);
        outputs.Write(new PersistItem(PersistKind.Truncate, state.NextTicket++, state.Term, 0, 0, 0, index));
    }

    /// <summary>Reserves an outgoing message that is held back until the current term and vote are fsynced.</summary>
    internal static ref OutboundMessage Reply(RaftState state, Outputs outputs)
    {
        if (state.HardStateTicket > state.DurableTicket)
        {
            return ref outputs.SendAfter(state.HardStateTicket);
        }

        return ref outputs.Send();
    }

    /// <summary>Handles the fsync of all writes up to a ticket: counts our own vote, commits or acknowledges.</summary>
    internal static void OnPersisted(RaftState state, ulong ticket, Outputs outputs)
    {
        Invariant.Holds(ticket < state.NextTicket);
        if (ticket <= state.DurableTicket)
        {
            return;
        }

        if (state.DurableTicket < state.HardStateTicket && state.HardStateTicket <= ticket)
        {
            ElectionTimer.OnHardStateDurable(state);
        }

        ulong durableBefore = state.Frontiers.Durable;
        state.DurableTicket = ticket;
        state.Flush.End(ticket, state.NowNs);
        state.DiskProgressNs = state.NowNs;
        state.Frontiers.Persist(new SyncCompletion(state.Appends.Complete(ticket)));
        RepairClient.OnPersisted(state);
        RepairClient.CompleteIfCaughtUp(state, outputs);
        switch (state.Role)
        {
            case Role.Candidate:
                Election.OnVoteDurable(state, outputs);
                break;
            case Role.Leader:
                Replication.AdvanceCommit(state, outputs);
                PairQuorum.OnDurable(state, durableBefore, outputs);
                break;
            default:
                FollowerAppend.AcknowledgeDurable(state, outputs);
                PairQuorum.Commit(state, outputs);
                break;
        }
    }

    private static void Measure(RaftState state, ulong ticket)
    {
        // The groups of a crowded shard share their writes, so each needs to time only a few.
        const int SampledOneIn = 16;
        bool isSampled = !(state.IsCrowded || state.TrustsLeaderNode) || ticket % SampledOneIn == 0;
        if (state.Options.SlowFlushFactor != 0 && isSampled)
        {
            state.Flush.Begin(ticket, state.NowNs);
        }
    }
}
