using CoreEngine.Model;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Raft;

/// <summary>
/// Makes a leader step down if its heartbeats reach a quorum but its entries do not, as when bulk connections stall or
/// a path drops large packets.
/// </summary>
/// <remarks>
/// Followers flag their replies while any bulk bytes arrive, so a slow link is never taken for a stalled one. A leader
/// that waits for its followers' disks stays, because a successor would wait for them too.
/// </remarks>
internal static class CommitStall
{
    /// <summary>In the flags of AppendReply: see <see cref="StallState.IsReceiving"/>.</summary>
    internal const ushort ReceivingFlag = 0x100;

    /// <summary>The follower's disk is full, so it may ignore entries.</summary>
    internal const ushort FullFlag = 0x200;

    /// <summary>The follower's forwarded proposals are overdue.</summary>
    internal const ushort OverdueFlag = 0x400;

    /// <summary>The time for one byte at 5 Mbit/s. A follower without flags reports only whole appends.</summary>
    private const long SlowByteNs = 1600;

    internal static ushort ReplyFlags(RaftState state) =>
        (ushort)((state.Stall.IsReceiving ? ReceivingFlag : 0) | (state.HasSpace ? 0 : FullFlag));

    /// <summary>Records what a follower waits for. Call it before its match index is updated.</summary>
    internal static void OnReply(RaftState state, Progress peer, ushort flags, in AppendReplyBody body)
    {
        bool hasAll = body.Received == state.LastIndex;
        bool hasMoved = body.Durable > peer.Match;
        bool waitsForDisk = body.Received > body.Durable || ((flags & FullFlag) != 0 && !hasAll);
        if (!waitsForDisk || hasMoved || peer.DiskWaitsSinceNs == 0)
        {
            peer.DiskWaitsSinceNs = waitsForDisk ? state.NowNs : 0;
        }

        if (hasAll || hasMoved || waitsForDisk || (flags & ReceivingFlag) != 0)
        {
            peer.ReachedNs = state.NowNs;
        }

        if ((flags & OverdueFlag) != 0)
        {
            state.Stall.IsTestWanted = true;
            Quiescence.Touch(state);
        }
    }

    /// <summary>Notes whether the commit index has moved. Call it first in a leader's tick.</summary>
    internal static void Observe(RaftState state)
    {
        ref StallState stall = ref state.Stall;
        bool waits = state.CommitIndex < state.LastIndex;
        if (!waits || stall.WaitsSinceNs == 0 || stall.Commit != state.CommitIndex || stall.Term != state.Term)
        {
            stall.LeaveAtNs = stall.Term == state.Term ? stall.LeaveAtNs : 0;
            (stall.Term, stall.Commit, stall.WaitsSinceNs) = (state.Term, state.CommitIndex, waits ? state.NowNs : 0);
        }
    }

    /// <summary>Steps down, and returns true, if entries have reached no quorum for too long.</summary>
    internal static bool TryStepDown(RaftState state, Outputs outputs)
    {
        Invariant.Holds(state.Role == Role.Leader);
        TestIfWanted(state, outputs);
        if (!HasWaited(state, state.Options.CommitStallNs))
        {
            return false;
        }

        long sendNs = int.Min(state.Peers.Length - 1, 2) * SlowByteNs * state.Options.AppendBytesMax;
        long timeoutNs = Handover.Factor(state) * (state.Options.CommitStallNs + sendNs + (4 * state.RoundTripNs));
        ulong reached = Everyone(state) & ~UnreachedFor(state, timeoutNs);
        if (!HasWaited(state, timeoutNs) || state.Quorum.IsQuorum(reached) || !Handover.IsPossible(state))
        {
            return false;
        }

        Handover.Count(state);
        var refusal = new Refusal(RefusalCode.NoQuorum, (ulong)(timeoutNs / 1_000_000));
        Handover.StepDown(state, StepDownCause.EntriesStuck, refusal, outputs);
        return true;
    }

    /// <summary>Whether this replica leads and has committed none of its waiting entries for so long.</summary>
    internal static bool HasWaited(RaftState state, long spanNs) => state.Role == Role.Leader
        && state.Stall.WaitsSinceNs != 0 && state.NowNs - state.Stall.WaitsSinceNs >= spanNs;

    /// <summary>The other voters that have lacked entries for so long, while nothing arrived.</summary>
    internal static ulong UnreachedFor(RaftState state, long spanNs)
    {
        ulong members = 0;
        for (int i = 0; i < state.Peers.Length; i++)
        {
            bool isUnreached = state.NowNs - state.Peers[i].ReachedNs >= spanNs;
            members |= i != state.Self && state.Quorum.IsVoter(i) && isUnreached ? 1UL << i : 0;
        }

        return members;
    }

    /// <summary>The other voters that answer, but whose disks have completed nothing for unusually long.</summary>
    internal static ulong StalledDisks(RaftState state)
    {
        ulong members = 0;
        for (int i = 0; i < state.Peers.Length; i++)
        {
            Progress peer = state.Peers[i];
            bool isStalled = peer.DiskWaitsSinceNs != 0
                && state.NowNs - peer.DiskWaitsSinceNs >= long.Max(state.Options.StallNs / 2, 2000L * peer.FlushMicros);
            members |= isStalled && state.Quorum.IsVoter(i) && LeaderTransfer.IsInContact(state, i) ? 1UL << i : 0;
        }

        return members;
    }

    internal static ulong Everyone(RaftState state) => ulong.MaxValue >> (64 - state.Peers.Length);

    /// <summary>If bulk connections stall both ways, no proposal arrives that could reveal it. A no-op does.</summary>
    private static void TestIfWanted(RaftState state, Outputs outputs)
    {
        if (state.Stall.IsTestWanted && state.CommitIndex == state.LastIndex && !state.Transfer.IsOpen
            && state.HasSpace)
        {
            _ = EmptyEntry.TryAppend(state, EntryFlags.NoOp, outputs);
        }

        state.Stall.IsTestWanted = false;
    }
}
