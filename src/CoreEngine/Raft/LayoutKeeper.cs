using CoreEngine.Context;
using CoreEngine.Loop;
using CoreEngine.Protocol.Raft;

namespace CoreEngine.Raft;

/// <summary>Steps the <see cref="GroupLayout"/> of each Raft group once per minimum election timeout.</summary>
/// <remarks>It never runs without one of the settings, and wakes no group that needs no change.</remarks>
internal sealed class LayoutKeeper(EngineLoop loop) : IShardService
{
    /// <summary>A returning replica must not have to win thousands of elections at once.</summary>
    private const int HandoversPerStepMax = 32;

    private readonly bool _keepsAll = IsNeededBy(loop.Shard.Options);
    private bool _isOn;
    private long _nextNs;

    public long NextDeadline => _isOn ? _nextNs : long.MaxValue;

    internal static bool IsNeededBy(EngineOptions options) => options is not
    { Zone: null, PreferredZones: [], LeaderFollowsWriters: false, GridFailures: null, InSyncTimeout: null };

    /// <summary>A Raft group is opening.</summary>
    internal void Admit(GroupOptions group) => _isOn |= Keeps(group);

    public bool Turn()
    {
        if (loop.Shard.Now < NextDeadline)
        {
            return false;
        }

        _nextNs = loop.Shard.Now + ShardContext.Nanoseconds(loop.Shard.Options.ElectionMin);
        int handovers = 0;
        foreach (GroupRuntime group in loop.Groups)
        {
            if (group.Driver is RaftDriver { Core: RaftCore core } driver && Keeps(group.Options)
                && !group.Context.IsStopped(out _))
            {
                driver.Layout ??= new(group, core.State);
                handovers += driver.Layout.Step(mayHandOver: handovers < HandoversPerStepMax) ? 1 : 0;
            }
        }

        return false;
    }

    private bool Keeps(GroupOptions group) => !group.IsLocal && (_keepsAll || group.PreferredZones is [_, ..]);
}
