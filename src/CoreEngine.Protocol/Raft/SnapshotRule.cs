using System;
using CoreEngine.Model;
using CoreEngine.Model.Certificates;
using CoreEngine.Protocol.Log;
using CoreEngine.Protocol.Membership;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Raft;

/// <summary>Trims or replaces the log after a snapshot (Raft paper, 7).</summary>
internal static class SnapshotRule
{
    /// <summary>Deletes the log prefix that the certificate covers.</summary>
    internal static void Trim(RaftState state, in TrimCertificate proof, Outputs outputs)
    {
        Invariant.Holds(proof.Commit.Contract == state.Options.Contract);
        Invariant.Holds(proof.Commit.Group == state.Options.Group);
        Invariant.Holds(state.Log.TermAt(proof.SnapshotIndex) == proof.SnapshotTerm);
        state.Frontiers.Trim(proof);
        ulong term = state.Log.TermAt(proof.Index);
        state.Log.TrimTo(proof.Index);
        Write(state, PersistKind.Trim, proof.Index, term, outputs);
    }

    /// <summary>Commits up to a snapshot whose last entry is in the log, so the prefix matches (Raft S40).</summary>
    /// <returns>False if the log is shorter or has a different entry at that index.</returns>
    internal static bool TryFastForward(RaftState state, in TrimCertificate proof, Outputs outputs)
    {
        ulong index = proof.SnapshotIndex;
        if (index <= state.CommitIndex)
        {
            return true;
        }

        if (index > state.LastIndex || state.Log.TermAt(index) != proof.SnapshotTerm)
        {
            return false;
        }

        CommitCertificate commit = proof.CommitAtSnapshot;
        state.Frontiers.Commit(commit);
        state.CommitProof = commit;
        state.Log.Configurations.Commit(index);
        outputs.Committed(commit);
        return true;
    }

    /// <summary>
    /// Updates the log after the state machine was restored from a snapshot. A shorter or conflicting log is replaced
    /// (Raft S38).
    /// </summary>
    internal static bool Install(
        RaftState state, in TrimCertificate proof, ReadOnlyMemory<byte> section, Outputs outputs)
    {
        Invariant.Holds(proof.IsValid);
        if (!ConfigurationSection.TryRead(section.Span, out Configuration? configuration)
            || LevelRule.IsBeyond(state, configuration))
        {
            return false;
        }

        ulong index = proof.SnapshotIndex;
        if (TryFastForward(state, proof, outputs))
        {
            if (state.Frontiers.Applied < index)
            {
                state.Frontiers.Apply(new ApplyResult(index));
            }

            ulong covered = ulong.Min(index, state.Frontiers.Durable);
            if (state.Log.Holes.Touches(1, covered))
            {
                // The snapshot covers corrupt entries, so trim them instead of repairing them.
                Trim(state, proof with { Index = covered }, outputs);
            }

            return true;
        }

        Invariant.Holds(state.Role != Role.Leader);
        outputs.VoidLog();
        state.Log.Reset(index, proof.SnapshotTerm);
        state.Appends.CapTo(0);
        state.Frontiers.Install(proof);
        state.CommitProof = proof.CommitAtSnapshot;
        state.Clock.Observe(proof.Commit.Stamp);
        if (configuration is not null && configuration.Epoch >= state.Log.Configurations.Base.Epoch)
        {
            state.Log.Configurations.SetBase(configuration);
        }

        ConfigurationRule.Follow(state);
        Write(state, PersistKind.Snapshot, index, proof.SnapshotTerm, outputs);
        Write(state, PersistKind.Trim, index, proof.SnapshotTerm, outputs);
        if (state.Role == Role.Follower && state.Leader != 0)
        {
            // Committed entries match every leader's log.
            state.Matched = ulong.Max(state.Matched, index);
            FollowerAppend.AcknowledgeDurable(state, outputs);
        }

        return true;
    }

    /// <summary>The highest index that is durable on every member; 0 unless this replica leads.</summary>
    internal static ulong SlowestNeed(RaftState state)
    {
        if (state.Role != Role.Leader)
        {
            return 0;
        }

        ulong slowest = state.Frontiers.Durable;
        for (int i = 0; i < state.Peers.Length; i++)
        {
            slowest = i == state.Self ? slowest : ulong.Min(slowest, state.Peers[i].Match);
        }

        return slowest;
    }

    /// <summary>Whether the follower needs a snapshot because the next entry that it needs was trimmed.</summary>
    internal static bool NeedsSnapshot(RaftState state, Progress peer) =>
        TrimBoundary.Validate(peer.Next - 1, state.Log.BaseIndex).Code != RefusalCode.None;

    /// <summary>
    /// Leader: sends a snapshot to a member that lost entries which are trimmed here, whatever it acknowledged before.
    /// </summary>
    internal static void OnLostBelowBase(RaftState state, int member, ulong first)
    {
        if (state.Role != Role.Leader)
        {
            return;
        }

        Progress peer = state.Peers[member];
        peer.ForgetAbove(first - 1, state.NowNs);
        if (peer.State != ProgressState.Snapshot && peer.Match < state.Log.BaseIndex)
        {
            peer.BecomeSnapshot();
        }
    }

    /// <summary>A mask, by member index, of the members that need a snapshot.</summary>
    internal static ulong Waiting(RaftState state)
    {
        ulong waiting = 0;
        for (int i = 0; i < state.Peers.Length && state.Role == Role.Leader; i++)
        {
            bool isWaiting = i != state.Self && state.Peers[i].State == ProgressState.Snapshot;
            waiting |= isWaiting ? 1UL << i : 0;
        }

        return waiting;
    }

    private static void Write(RaftState state, PersistKind kind, ulong index, ulong term, Outputs outputs) =>
        outputs.Write(new PersistItem(kind, state.NextTicket++, term, 0, 0, 0, index));
}
