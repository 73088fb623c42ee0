using System.Collections.Generic;
using CoreEngine.Fuzz.Stateful;

namespace CoreEngine.Fuzz.Targets;

/// <summary>The decoders of disk, network and user input, then the stateful targets.</summary>
internal static class AllTargets
{
    internal static IReadOnlyList<Target> List { get; } =
    [
        .. TransportTargets.List,
        .. LogTargets.List,
        .. SnapshotTargets.List,
        .. CheckpointTargets.List,
        .. ReleaseTargets.List,
        .. GeneratedTargets.List,
        .. OutboxTargets.List,
        .. ProtocolTargets.List,
        .. DocumentTargets.List,
        .. ClientTargets.List,
        .. SyncTargets.List,
        .. TextTargets.List,
        .. YjsTargets.List,
        .. ToolTargets.List,
        .. KeyTargets.List,
        .. HotStuffTargets.List,
        HotStuffCoreTarget.Create(),
        HotStuffPeerTarget.Target,
        ShapeTarget.Target,
        BackupTarget.Target,
        ContextTarget.Target,
        OutboxFeedTarget.Target,
        CacheTarget.Target,
        ClientCallsTarget.Target,
        .. WebFarmTargets.All,
        ServerTarget.Create(),
        ApiTarget.Target,
        PeerTarget.Target,
    ];
}
