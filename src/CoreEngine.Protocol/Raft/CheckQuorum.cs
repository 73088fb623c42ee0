using System;
using CoreEngine.Model;

namespace CoreEngine.Protocol.Raft;

/// <summary>
/// Makes a leader step down if a quorum stops replying (Raft thesis, 6.2), so that its clients find out and another
/// replica can be elected.
/// </summary>
internal static class CheckQuorum
{
    /// <summary>The time since a quorum, including this replica, was last in contact.</summary>
    internal static long SilenceNs(RaftState state)
    {
        Invariant.Holds(state.Role == Role.Leader);
        return SlowHeartbeats.CoverAll(state) ? 0 : state.NowNs - ContactNs(state);
    }

    /// <summary>Steps down, and returns true, after an election timeout without contact.</summary>
    internal static bool TryStepDown(RaftState state, Outputs outputs)
    {
        if (SilenceNs(state) < state.Options.ElectionMaxNs)
        {
            return false;
        }

        ulong timeoutMs = (ulong)(state.Options.ElectionMaxNs / 1_000_000);
        Election.LeaveLeadership(state, new Refusal(RefusalCode.NoQuorum, timeoutMs), outputs);
        return true;
    }

    private static long ContactNs(RaftState state)
    {
        Span<ulong> contacts = stackalloc ulong[Limits.ReplicasMax];
        contacts = contacts[..state.Quorum.Count];
        for (int i = 0; i < contacts.Length; i++)
        {
            // Add one, because zero means unknown.
            contacts[i] = (ulong)(i == state.Self ? state.NowNs : SlowHeartbeats.ContactNs(state, state.Peers[i])) + 1;
        }

        return (long)(state.Quorum.Reached(contacts) - 1);
    }
}
