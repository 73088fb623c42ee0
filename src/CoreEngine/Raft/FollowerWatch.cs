using System;
using CoreEngine.Protocol.Membership;
using CoreEngine.Protocol.Raft;

namespace CoreEngine.Raft;

/// <summary>Records, for one term of a leader, how long each member has kept up or been behind.</summary>
/// <remarks>Time is counted in steps, so that a pause of the leader is not held against its followers.</remarks>
internal sealed class FollowerWatch(RaftState state)
{
    private Configuration _configuration = Configuration.None;

    internal ulong Term { get; } = state.Term;

    /// <summary>By member index, as of the last step.</summary>
    internal Record[] Members { get; private set; } = [];

    /// <summary>The mask of the members that keep up, with the leader.</summary>
    internal ulong InSync { get; private set; }

    internal long Steps { get; private set; }

    internal Record? Find(uint replica) => _configuration.IndexOf(replica) is >= 0 and var at ? Members[at] : null;

    /// <summary>The mask of the members that have been down or behind for at least so many steps.</summary>
    internal ulong BehindFor(long steps)
    {
        ulong behind = 0;
        for (int i = 0; i < Members.Length; i++)
        {
            behind |= Members[i].BehindSteps >= steps ? 1UL << i : 0;
        }

        return behind;
    }

    internal void Observe()
    {
        if (_configuration != state.Configuration)
        {
            Members = Array.ConvertAll(state.Configuration.Members.ToArray(), row => Find(row.Replica) ?? new());
            _configuration = state.Configuration;
        }

        (InSync, Steps) = (state.SelfBit, Steps + 1);
        for (int i = 0; i < Members.Length; i++)
        {
            InSync |= i != state.Self && KeepsUp(i) ? 1UL << i : 0;
        }
    }

    private bool KeepsUp(int member)
    {
        Record record = Members[member];
        bool keepsUp = CatchUp.KeepsUp(state, member);
        bool isFit = keepsUp && !state.Peers[member].HasStalled && !LeaderRank.HasSlowDisk(state, member);
        record.BehindSteps = keepsUp ? 0 : record.BehindSteps + 1;
        record.StableSteps = isFit ? record.StableSteps + 1 : 0;
        return keepsUp;
    }

    internal sealed class Record
    {
        /// <summary>For how many steps in a row it has not kept up.</summary>
        internal long BehindSteps { get; set; }

        /// <summary>For how many steps in a row it has been fit to lead.</summary>
        internal long StableSteps { get; set; }

        /// <summary>Its proposals in the current window of <see cref="LeaderPlacement"/>.</summary>
        internal long Proposals { get; set; }

        /// <summary>For how many windows in a row its region has made most proposals.</summary>
        internal long BusyWindows { get; set; }
    }
}
