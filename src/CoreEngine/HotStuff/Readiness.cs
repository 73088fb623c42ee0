using System;
using System.Threading;
using CoreEngine.Model;
using CoreEngine.Model.Signing;

namespace CoreEngine.HotStuff;

/// <summary>Tells from the members' reports how far a ready replica must have applied. It costs no block.</summary>
internal sealed class Readiness
{
    private const ulong InDoubt = ulong.MaxValue;

    private ulong _index = InDoubt;

    /// <summary>Any thread. An index that a quorum of voters, with this one, had not passed at their last reports.
    /// Null if there is no such quorum or the group may be unable to commit.</summary>
    internal ulong? QuorumIndex => Volatile.Read(ref _index) is var index and not InDoubt ? index : null;

    /// <summary>Runs once per heartbeat. While a quorum is honest and up, no liar can raise the index.</summary>
    internal void Update(bool canCommit, GroupLinks links, KeyRing ring, ulong ownIndex)
    {
        Span<ulong> reported = stackalloc ulong[Limits.ReplicasMax];
        reported = reported[..ring.Count];
        for (int i = 0; i < ring.Count; i++)
        {
            uint replica = ring[i].Replica;
            reported[i] = links.IsUpAndVoting(replica) ? links.Find(replica)?.LastIndex ?? ownIndex : InDoubt;
        }

        reported.Sort();
        Volatile.Write(ref _index, canCommit ? ulong.Max(reported[ring.Quorum - 1], ownIndex) : InDoubt);
    }
}
