using System;
using CoreEngine.Model;

namespace CoreEngine.Context;

/// <summary>The replicas' states differ, and nothing shows which is right. Only those with the leader's state then
/// serve reads, so a read has one answer, and the operator can still choose a state by moving the leadership.</summary>
/// <param name="Index">Where they were compared.</param>
/// <param name="Epoch">The configuration with which the dispute ends, because a later one may have another machine
/// under an old ID. Null if the group compares again at once when its members change.</param>
/// <param name="Allies">The replicas that have reported this replica's state, including itself.</param>
internal sealed record StateDispute(ulong Index, ulong? Epoch, uint[] Allies)
{
    /// <summary>Shard's thread. Default if this replica may serve.</summary>
    internal Refusal RefusalFor(GroupContext group) =>
        (Epoch is { } epoch && group.Configuration.Epoch != epoch) || Allies.Contains(group.Core.Status.Leader)
            ? default
            : new(RefusalCode.ReplicaPaused, Index, 1);
}
