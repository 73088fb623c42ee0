using System;
using CoreEngine.Model;

namespace CoreEngine.Protocol.Raft;

/// <summary>Collects progress figures for status reports. Makes no protocol decisions.</summary>
internal static class ProgressFacts
{
    /// <summary>Records that a message of any kind arrived from a member.</summary>
    internal static void RecordMessage(RaftState state, int member)
    {
        if (member >= 0)
        {
            state.Peers[member].LastMessageNs = state.NowNs;
        }
    }

    internal static CoreProgress Of(RaftState state)
    {
        bool waits = state.DurableTicket + 1 < state.NextTicket;
        long contactNs = SlowHeartbeats.CoverAll(state) ? state.NowNs : QuorumContactNs(state);
        long longNs = state.Options.ElectionMaxNs;
        bool isStuck = CommitStall.HasWaited(state, longNs);
        ulong ownDisk = state.NowNs - state.DiskProgressNs >= longNs ? state.SelfBit : 0;
        return new CoreProgress(
            contactNs,
            waits ? state.DiskProgressNs : 0,
            state.Campaign,
            state.Round,
            LagMax(state),
            state.CommitProof.Stamp,
            Lease.Holds(state, state.NowNs),
            state.IsQuiescent || (contactNs == state.NowNs && SlowHeartbeats.AreOn(state)),
            MissingInitialMembers: Bootstrap.IsPending(state) ? MissingInitialMembers(state) : 0,
            DiskLagsSinceNs: DiskLag.SinceNs(state),
            Unreached: isStuck ? CommitStall.UnreachedFor(state, state.Options.CommitStallNs / 2) : 0,
            StalledDisks: isStuck ? CommitStall.StalledDisks(state) | ownDisk : 0);
    }

    internal static PeerProgress OfPeer(RaftState state, uint replica)
    {
        int index = state.Quorum.IndexOf(replica);
        if (index < 0)
        {
            return default;
        }

        Progress peer = state.Peers[index];
        ulong? match = peer.IsMatchKnown ? peer.Match : null;
        return state.Role == Role.Leader
            ? new PeerProgress(peer.LastMessageNs, match, peer.State == ProgressState.Snapshot)
            : new PeerProgress(peer.LastMessageNs, null, false);
    }

    /// <summary>Those that have not replied; once all have, those that have not confirmed the same members.</summary>
    private static ulong MissingInitialMembers(RaftState state)
    {
        int self = state.Options.InitialMembers!.IndexOf(state.Options.Replica);
        ulong silent = state.ExcusedMembers;
        ulong unconfirmed = 0;
        for (int i = 0; i < state.InitialIncarnations!.Length; i++)
        {
            silent |= i != self && state.InitialIncarnations[i] == 0 ? 1UL << i : 0;
            unconfirmed |= state.IncarnationDigests![i] != state.IncarnationDigests[self] ? 1UL << i : 0;
        }

        return silent != 0 ? silent : unconfirmed;
    }

    private static long QuorumContactNs(RaftState state)
    {
        Span<ulong> contacts = stackalloc ulong[Limits.ReplicasMax];
        contacts = contacts[..state.Quorum.Count];
        for (int i = 0; i < contacts.Length; i++)
        {
            // Add one, because zero means unknown.
            Progress peer = state.Peers[i];
            bool isInContact = i == state.Self
                || (state.Role == Role.Leader && SlowHeartbeats.ContactNs(state, peer) != peer.ContactNs);
            contacts[i] = (ulong)(isInContact ? state.NowNs : peer.LastMessageNs) + 1;
        }

        ulong reached = state.Quorum.Reached(contacts);
        return reached == 0 ? 0 : (long)(reached - 1);
    }

    private static ulong LagMax(RaftState state)
    {
        ulong lag = 0;
        for (int i = 0; state.Role == Role.Leader && i < state.Quorum.Count; i++)
        {
            // A voter that has not answered this leader lacks at least the entries from the probe on.
            Progress peer = state.Peers[i];
            bool counts = i != state.Self && state.Quorum.IsVoter(i);
            lag = counts ? ulong.Max(lag, state.LastIndex - (peer.IsMatchKnown ? peer.Match : peer.Next - 1)) : lag;
        }

        return lag;
    }
}
