using CoreEngine.Model;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Raft;

/// <summary>Appends and replicates a no-op entry.</summary>
internal static class EmptyEntry
{
    /// <returns>False if the in-memory log is full.</returns>
    internal static bool TryAppend(RaftState state, EntryFlags flags, Outputs outputs)
    {
        Invariant.Holds(state.Role == Role.Leader);
        Invariant.Holds((flags & EntryFlags.NoOp) != 0);
        if (!state.Log.Append(state.Term, state.Clock.Next(state.WallNs), flags, default, default))
        {
            return false;
        }

        Raft.Durability.WriteEntries(state, state.LastIndex, outputs);
        Replication.PumpAll(state, outputs);
        return true;
    }
}
