using System;
using CoreEngine.Model;
using CoreEngine.Model.Certificates;

namespace CoreEngine.Protocol.Raft;

/// <summary>Decides which entries are committed (Raft paper, 5.3 and 5.4.2).</summary>
/// <remarks>
/// A commit waits for fsync on a quorum, which need not include the leader; see <see cref="Durability"/>.
/// </remarks>
internal static class CommitRule
{
    /// <summary>Advances the commit index to the highest index that a quorum has made durable.</summary>
    /// <returns>True when it moved.</returns>
    internal static bool TryAdvance(RaftState state, Outputs outputs)
    {
        Invariant.Holds(state.Role == Role.Leader);
        Span<ulong> durable = stackalloc ulong[Limits.ReplicasMax];
        durable = durable[..state.Quorum.Count];
        for (int i = 0; i < durable.Length; i++)
        {
            durable[i] = DurableAt(state, i);
        }

        ulong candidate = state.Quorum.Reached(durable);
        if (candidate <= state.CommitIndex)
        {
            return false;
        }

        // Count only our own term: in Figure 8 a majority holds an older entry, and it is overwritten all the same.
        if (state.Log.TermAt(candidate) != state.Term)
        {
            return false;
        }

        if (!Lease.MayCommit(state))
        {
            return false;
        }

        CommitCertificate proof = Certify(state, candidate);
        state.CommitProof = proof;
        state.Frontiers.Commit(proof);
        state.Log.Configurations.Commit(candidate);
        outputs.Committed(proof);
        return true;
    }

    private static CommitCertificate Certify(RaftState state, ulong index)
    {
        ulong voters = 0;
        for (int i = 0; i < state.Quorum.Count; i++)
        {
            if (state.Quorum.IsVoter(i) && DurableAt(state, i) >= index)
            {
                voters |= 1UL << i;
            }
        }

        Invariant.Holds(state.Quorum.IsQuorum(voters));
        ulong stamp = index >= state.Log.FirstCached ? state.Log.StampAt(index) : state.Clock.Last;
        return new CommitCertificate(
            state.Options.Contract, state.Options.Group, state.ConfigEpoch, state.Term, index, voters, stamp);
    }

    // The leader counts like any other member: up to its last fsynced entry, not its last appended one.
    private static ulong DurableAt(RaftState state, int member) =>
        member == state.Self ? state.Frontiers.Durable : state.Peers[member].Match;
}
