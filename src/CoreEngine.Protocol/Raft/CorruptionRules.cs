using CoreEngine.Protocol.Log;

namespace CoreEngine.Protocol.Raft;

/// <summary>
/// Limits what a replica with a corrupt log may do (Protocol-Aware Recovery for Consensus-Based Storage, FAST'18,
/// CTRL). It votes by the entries it once had, but leads and applies only with entries it can read.
/// </summary>
/// <remarks>
/// The index and term of a corrupt entry still count in elections, so no candidate wins without an entry that may be
/// committed. If those are lost too, the replica does not vote until it has durably caught up with a current leader.
/// For a wiped disk, see <see cref="Bootstrap"/>.
/// </remarks>
internal static class CorruptionRules
{
    /// <summary>Whether entries are corrupt or state may have been lost.</summary>
    internal static bool NeedsRepair(RaftState state) =>
        state.Log.Holes.Count > 0 || state.Repair.PossibleLoss != StateLoss.None;

    /// <summary>A leader must be able to send every entry of its log.</summary>
    internal static bool MayLead(RaftState state) => !NeedsRepair(state);

    /// <summary>A vote asserts that the voter's log is not newer. After state loss the voter cannot know.</summary>
    internal static bool MayVote(RaftState state) => state.Repair.PossibleLoss == StateLoss.None;

    /// <summary>The highest index that may be acknowledged: all entries up to it are readable.</summary>
    internal static ulong Readable(RaftState state) => state.Log.Holes.ReadableLast;
}
