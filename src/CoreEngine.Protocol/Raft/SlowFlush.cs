using System;
using CoreEngine.Model;

namespace CoreEngine.Protocol.Raft;

/// <summary>
/// Transfers leadership away from a leader whose fsync is much slower than its peers', a gray failure that no timeout
/// detects (Raft S20; Huang and others, Gray Failure, 2017).
/// </summary>
/// <remarks>
/// Followers report their latency in acknowledgements. The leader compares itself with the slower half, because with
/// two slow replicas of three every commit waits for a slow one, whichever leads. To avoid flapping, the timeout
/// doubles with each attempt until the disk recovers.
/// </remarks>
internal static class SlowFlush
{
    private const int TimeoutFactorMax = 64;

    /// <summary>Starts a transfer if the disk has been too slow for too long.</summary>
    internal static void TryYield(RaftState state, Outputs outputs)
    {
        Invariant.Holds(state.Role == Role.Leader);
        uint own = state.Flush.MedianMicros;
        if (state.Options.SlowFlushFactor == 0 || own == 0 || state.Transfer.IsOpen)
        {
            return;
        }

        if (state.IsCrowded && !state.Flush.IsMeasuring)
        {
            return;
        }

        ulong peers = SlowerHalfMicros(state);
        ulong bound = (ulong)state.Options.SlowFlushFactor * peers;
        bool isSlow = peers > 0 && own >= bound && own * 1000L >= state.Options.HeartbeatNs / 5;
        if (isSlow)
        {
            YieldIfProven(state, outputs);
        }
        else if (own < bound / 2 || peers == 0)
        {
            // Hysteresis: reset only at half the threshold, so that a borderline disk does not restart the timer.
            state.SlowSinceNs = 0;
            state.SlowTimeoutNs = state.Options.StallNs;
        }
    }

    private static void YieldIfProven(RaftState state, Outputs outputs)
    {
        if (state.SlowSinceNs == 0)
        {
            state.SlowSinceNs = state.NowNs;
            state.SlowSinceCount = state.Flush.Count;
            return;
        }

        bool isProven = state.NowNs - state.SlowSinceNs >= state.SlowTimeoutNs
            && state.Flush.Count - state.SlowSinceCount >= FlushMeter.SamplesMin;
        if (!isProven)
        {
            return;
        }

        state.SlowSinceNs = 0;
        state.SlowTimeoutNs = long.Min(2 * state.SlowTimeoutNs, TimeoutFactorMax * state.Options.StallNs);
        uint target = LeaderTransfer.Fittest(state, state.Flush.MedianMicros / state.Options.SlowFlushFactor);
        int member = target == 0 ? -1 : state.Quorum.IndexOf(target);
        uint flush = member < 0 ? 0 : state.Peers[member].FlushMicros;
        if (flush != 0 && state.Flush.MedianMicros >= (ulong)state.Options.SlowFlushFactor * flush)
        {
            LeaderTransfer.Yield(state, target, StepDownCause.SlowFlush, outputs);
        }
    }

    /// <summary>
    /// The lowest latency in the slower half of the peers; 0 unless most are in contact and report one.
    /// </summary>
    internal static ulong SlowerHalfMicros(RaftState state)
    {
        Span<uint> known = stackalloc uint[Limits.ReplicasMax];
        int count = 0;
        int peers = 0;
        for (int i = 0; i < state.Quorum.Count; i++)
        {
            if (i == state.Self || !LeaderTransfer.MayLead(state, i))
            {
                continue;
            }

            peers++;
            if (LeaderTransfer.IsInContact(state, i) && state.Peers[i].FlushMicros != 0)
            {
                known[count++] = state.Peers[i].FlushMicros;
            }
        }

        if (count == 0 || count * 2 <= peers)
        {
            return 0;
        }

        known = known[..count];
        known.Sort();
        return known[count / 2];
    }
}
