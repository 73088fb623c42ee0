using CoreEngine.Context;
using CoreEngine.Loop;
using CoreEngine.Protocol;
using CoreEngine.Protocol.HotStuff;
using CoreEngine.Protocol.Log;

namespace CoreEngine.HotStuff;

/// <summary>Serves log records to lagging members: one request per peer at a time, at a limited rate.</summary>
internal sealed class SyncServer(ShardContext shard, GroupRuntime group, GroupLinks links)
{
    private const int ReplyBytesMax = 256 * 1024;
    private const long CachedPauseNs = 1_000_000;
    private const long DiskPauseNs = 2_000_000;

    internal long Deadline { get; private set; } = long.MaxValue;

    internal DropReason Request(PeerReport peer, ulong first)
    {
        ulong last = links.LastIndexFor(peer.Replica);
        if (first > last)
        {
            return last == 0 ? DropReason.NonMember : DropReason.Stale;
        }

        bool replaces = peer.Requested != 0;
        peer.Requested = first;
        Deadline = long.Min(Deadline, peer.NextServiceNs);
        return replaces ? DropReason.OverBudget : DropReason.None;
    }

    internal void Step()
    {
        if (shard.Now < Deadline)
        {
            return;
        }

        Deadline = long.MaxValue;
        foreach (PeerReport peer in links.Peers)
        {
            if (peer.Requested != 0 && shard.Now >= peer.NextServiceNs)
            {
                Serve(peer);
                peer.Requested = 0;
            }

            Deadline = peer.Requested == 0 ? Deadline : long.Min(Deadline, peer.NextServiceNs);
        }
    }

    internal void Loaded(uint peer, ulong first, ulong last) => links.Send(
        peer,
        MessageType.HotStuffSyncReply,
        first,
        last < first ? default : group.Log.WindowOf(peer).Bytes(first, (int)(last - first + 1)));

    private void Serve(PeerReport peer)
    {
        LogSuffix log = group.Suffix;
        (ulong first, ulong last) = (peer.Requested, links.LastIndexFor(peer.Replica));
        ulong lastOnDisk = ulong.Min(last, group.Frontiers.Durable);
        bool isCached = log.TryRange(first, last, int.MaxValue, ReplyBytesMax, out SuffixRange range);
        peer.NextServiceNs = shard.Now + (isCached ? CachedPauseNs : DiskPauseNs);
        if (!isCached && first > log.BaseIndex && first <= lastOnDisk)
        {
            group.Outputs.Load(new LoadRequest(peer.Replica, first, lastOnDisk, ReplyBytesMax));
        }
        else
        {
            links.Send(peer.Replica, MessageType.HotStuffSyncReply, first, isCached ? log.Bytes(range) : default);
        }
    }
}
