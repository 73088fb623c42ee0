using CoreEngine.Loop;

namespace CoreEngine.Feed;

/// <summary>The disk reads that all feeds of a shard may still start. Shard's thread only.</summary>
internal sealed class FeedBudget : IShardService
{
    /// <summary>The log's other cursors are left to replication and the state machines.</summary>
    internal int Cursors { get; set; } = 2;

    internal int SnapshotFiles { get; set; } = 16;
}
