using CoreEngine.Model;
using CoreEngine.Protocol.Raft;

namespace CoreEngine.Simulation.Monitoring;

/// <summary>Checks at every step that trimmed &lt;= committed, durable &lt;= log end, and applied &lt;= committed &lt;=
/// log end. Until a restart, only the log end and durable index may fall: by truncation, never below the commit index.
/// The term never falls. A restart must recover the log up to the durable index.</summary>
internal sealed class FrontierChecker(World world)
{
    private readonly (int BootId, ulong Term, FrontierValues Values)[] _seen =
        new (int, ulong, FrontierValues)[world.Options.Replicas + 1];

    /// <returns>True when a tail was truncated since the last check.</returns>
    internal bool Observe(SimulatedReplica replica)
    {
        RaftState core = replica.Core;
        FrontierValues now = replica.Runtime.Frontiers.Values;
        (int bootId, ulong term, FrontierValues before) = _seen[replica.Id];
        _seen[replica.Id] = (replica.BootId, core.Term, now);
        ulong taken = replica.Machine.Entries.Count > 0 ? replica.Machine.Entries[^1].Index : 0;
        world.Check(
            Monitor.AppliedCommitted,
            ulong.Max(taken, now.Applied) <= now.Committed,
            $"replica {replica.Id}'s machine was given index {taken}, it is at {now}");
        world.Check(
            Monitor.BoundaryOrder,
            now.Trimmed <= now.Committed && now.Durable <= now.Appended && now.Committed <= now.Appended,
            $"replica {replica.Id} is at {now}");
        if (bootId != replica.BootId)
        {
            return false;
        }

        world.Check(
            Monitor.MonotoneBoundaries,
            now.Committed >= before.Committed && now.Applied >= before.Applied && now.Trimmed >= before.Trimmed
            && core.Term >= term,
            $"replica {replica.Id} went from {before} to {now}, term {term} to {core.Term}");
        world.Check(
            Monitor.Truncation,
            now.Appended >= before.Committed && (now.Durable >= before.Durable || now.Durable >= before.Committed
            || before.Committed > before.Durable),
            $"replica {replica.Id} went from {before} to {now}");
        return now.Appended < before.Appended;
    }

    /// <summary>Resets the expectations for a replica whose disk was deliberately wiped.</summary>
    internal void Wiped(SimulatedReplica replica) => _seen[replica.Id] = default;

    /// <summary>Called when a replica has recovered after a restart.</summary>
    /// <param name="isInDoubt">Whether corruption may have destroyed the log's tail. The replica has detected this and
    /// does not vote.</param>
    /// <param name="isReplaced">Whether a received snapshot replaces a conflicting uncommitted tail (Raft S38), which
    /// the log had not recorded yet.</param>
    internal void Restarted(SimulatedReplica replica, ulong recovered, bool isInDoubt, bool isReplaced)
    {
        FrontierValues before = _seen[replica.Id].Values;
        ulong durable = isReplaced ? ulong.Min(before.Durable, before.Committed) : before.Durable;
        world.Check(
            Monitor.DurableTail,
            recovered >= durable || isInDoubt,
            $"replica {replica.Id} claimed {durable} and recovered {recovered}");
    }
}
