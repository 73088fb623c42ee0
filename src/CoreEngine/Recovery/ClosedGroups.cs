using System.Collections.Generic;
using CoreEngine.Protocol.Membership;

namespace CoreEngine.Recovery;

/// <summary>The groups that were closed since startup and have not been read back from disk. Shard's thread only.
/// </summary>
internal sealed class ClosedGroups
{
    internal Dictionary<uint, string> Names { get; } = [];

    internal Dictionary<uint, Configuration> Members { get; } = [];

    /// <summary>The groups for the next replay.</summary>
    internal HashSet<uint> Wanted { get; } = [];

    /// <summary>Why a group's last replay failed. There is no further attempt while it is listed.</summary>
    internal Dictionary<uint, string> Errors { get; } = [];

    /// <summary>Returns false if the group needs no replay.</summary>
    internal bool RequestReplay(uint group)
    {
        bool isClosed = Names.ContainsKey(group);
        _ = isClosed && !Errors.ContainsKey(group) && Wanted.Add(group);
        return isClosed;
    }

    internal void Remove(uint group)
    {
        _ = Names.Remove(group);
        _ = Members.Remove(group);
        _ = Wanted.Remove(group);
        _ = Errors.Remove(group);
    }
}
