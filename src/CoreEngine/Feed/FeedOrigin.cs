using System;
using System.Text;
using CoreEngine.Context;
using CoreEngine.Model;

namespace CoreEngine.Feed;

/// <summary>The group that feed items come from. It makes and checks the fingerprints of positions.</summary>
/// <remarks>A fingerprint's upper half identifies the cluster and the group's name. Its lower half comes from the
/// entry's timestamp, which differs if a cluster was formatted again under the same ID; it is 0 for a snapshot.
/// </remarks>
internal readonly record struct FeedOrigin(uint Group, uint Owner, ulong ConfigEpoch)
{
    internal static FeedOrigin Of(GroupContext group)
    {
        byte[] identity = [.. new byte[ClusterId.Bytes], .. Encoding.UTF8.GetBytes(group.Name)];
        group.Shard.Log.Identity.Cluster.Write(identity);
        return new FeedOrigin(group.Id, (uint)(Digest.Of(identity.AsSpan()).First >> 32) | 1, 0);
    }

    internal static bool NamesEntry(in FeedPosition position) => (position.History & uint.MaxValue) != 0;

    internal FeedPosition PositionOf(ulong term, ulong index, ulong? stamp)
    {
        ulong entry = stamp is { } known ? (unchecked(known * 0x9E37_79B9_7F4A_7C15) >> 32) | 1 : 0;
        return new FeedPosition(Group, term, index, ((ulong)Owner << 32) | entry);
    }

    internal LineCoordinate CoordinateOf(ulong term, ulong index) => new(Group, ConfigEpoch, term, index);

    internal bool Owns(in FeedPosition position) =>
        position == default || (position.Group == Group && (position.History == 0 || position.History >> 32 == Owner));
}
