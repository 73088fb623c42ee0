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

    /// <summary>
    /// The silence that ends a leadership. Replies can be late by a queue, a retransmission and the fsync of a term.
    /// </summary>
    internal static long TimeoutNs(RaftState state) => long.Max(
        state.Options.ElectionMaxNs,
        state.Options.ElectionMinNs + (4 * state.RoundTripNs) + (2 * DiskStepDown.UsualFlushNs(state)));

    /// <summary>Steps down, and returns true, after <see cref="TimeoutNs"/> without contact.</summary>
    internal static bool TryStepDown(RaftState state, Outputs outputs)
    {
        long silenceNs = SilenceNs(state);
        if (silenceNs < state.Options.ElectionMaxNs || silenceNs < TimeoutNs(state))
        {
            return false;
        }

        ulong timeoutMs = (ulong)(TimeoutNs(state) / 1_000_000);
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
