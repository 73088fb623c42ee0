using System.Collections.Generic;
using CoreEngine.Documents;
using CoreEngine.Feed;
using CoreEngine.HotStuff;
using CoreEngine.Loop;
using CoreEngine.Maintenance;
using CoreEngine.Raft;
using CoreEngine.Recovery;

namespace CoreEngine.Shards;

/// <summary>Assembles a shard, in production and in the simulator.</summary>
internal static class ShardBuilder
{
    /// <summary>The replay of each protocol's own log records.</summary>
    internal static IReadOnlyList<IProtocolRecovery> Recoveries { get; } = [new RaftRecords(), new HotStuffRecords()];

    /// <param name="watchesPeers">Whether to send keep-alives, which measure the round trips.</param>
    internal static EngineLoop Create(LoopSetup setup, bool watchesPeers = false)
    {
        var loop = new EngineLoop(setup, setup.Recovery.UnknownRanges, setup.Recovery.StateLosses);
        loop.Services.Add(new NodeLiveness(loop));
        if (loop.Shard.Options.Advertise is { } advertised)
        {
            loop.Services.Add(new AddressAdvertiser(loop, $"{advertised}"));
        }

        loop.Services.Add(new LayoutKeeper(loop));
        loop.Services.Add(new Scrubber(loop));
        loop.Services.Add(new IncarnationResolver(loop));
        loop.Services.Add(new DocumentTurns(loop));
        loop.Services.Add(new LogReclaimer(loop, setup.Recovery));
        loop.Services.AddPassive(new FeedBudget());
        if (watchesPeers)
        {
            loop.Services.Add(loop.PeerMonitor = new PeerMonitor(loop.Shard));
            loop.Services.Add(new CopyWatch(loop));
        }

        return loop;
    }
}
