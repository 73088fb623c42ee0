using System;
using System.Buffers.Binary;
using CoreEngine.Context;
using CoreEngine.Loop;
using CoreEngine.Protocol;
using CoreEngine.Protocol.HotStuff;
using CoreEngine.Protocol.Log;

namespace CoreEngine.HotStuff;

/// <summary>Serves log records to lagging members: one stream per peer, within its credit and at a limited rate.
/// </summary>
internal sealed class SyncServer(ShardContext shard, GroupRuntime group, GroupLinks links)
{
    internal const int ReplyBytesMax = 256 * 1024;

    private const long CachedPauseNs = 1_000_000;
    private const long DiskPauseNs = 2_000_000;
    private const long RefusedPauseNs = 20_000_000;

    internal long Deadline { get; private set; } = long.MaxValue;

    internal DropReason Request(PeerReport peer, ulong first, ReadOnlySpan<byte> body)
    {
        ulong last = links.LastIndexFor(peer.Replica);
        if (first > last)
        {
            return last == 0 ? DropReason.NonMember : DropReason.Stale;
        }

        if (first == 0 || body.Length != SyncCredit.Size)
        {
            return DropReason.Malformed;
        }

        SyncStream stream = peer.Served;
        var credit = SyncCredit.Read(body);
        bool isNew = credit.Stream != stream.Credit.Stream;
        if (isNew)
        {
            (stream.Next, stream.SentBytes, stream.IsLoading) = (first, 0, false);
        }

        stream.Credit = isNew || credit.Bytes > stream.Credit.Bytes ? credit : stream.Credit;
        Deadline = long.Min(Deadline, stream.NextServiceNs);
        return DropReason.None;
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
            SyncStream stream = peer.Served;
            if (stream is { HasCredit: true, IsLoading: false } && shard.Now >= stream.NextServiceNs)
            {
                Serve(peer);
            }

            bool isWaiting = stream is { HasCredit: true, IsLoading: false };
            Deadline = isWaiting ? long.Min(Deadline, stream.NextServiceNs) : Deadline;
        }
    }

    internal void Loaded(uint replica, ulong first, ulong last)
    {
        if (links.Find(replica) is { Served: { IsLoading: true } stream } peer && stream.Next == first)
        {
            int count = (int)(last + 1 - ulong.Min(first, last + 1));
            Reply(peer, count == 0 ? default : group.Log.WindowOf(replica).Bytes(first, count), count);
            (stream.IsLoading, Deadline) = (false, long.Min(Deadline, stream.NextServiceNs));
        }
    }

    private void Serve(PeerReport peer)
    {
        (LogSuffix log, SyncStream stream) = (group.Suffix, peer.Served);
        (ulong first, ulong last) = (stream.Next, ulong.Min(stream.Credit.Last, links.LastIndexFor(peer.Replica)));
        ulong lastOnDisk = ulong.Min(last, group.Frontiers.Durable);
        SuffixRange range = default;
        bool isCached = first <= last && log.TryRange(first, last, int.MaxValue, ReplyBytesMax, out range);
        stream.NextServiceNs = shard.Now + (isCached ? CachedPauseNs : DiskPauseNs);
        stream.IsLoading = !isCached && first > log.BaseIndex && first <= lastOnDisk;
        if (stream.IsLoading)
        {
            group.Outputs.Load(new LoadRequest(peer.Replica, first, lastOnDisk, ReplyBytesMax));
        }
        else
        {
            Reply(peer, isCached ? log.Bytes(range) : default, isCached ? range.Count : 0);
        }
    }

    /// <summary>A reply without records ends the stream. So does the end of the link, which removes the peer.</summary>
    private void Reply(PeerReport peer, ReadOnlySpan<byte> records, int count)
    {
        SyncStream stream = peer.Served;
        if (links.Send(peer.Replica, MessageType.HotStuffSyncReply, stream.Next, records))
        {
            (stream.Next, stream.SentBytes) = (stream.Next + (ulong)count, stream.SentBytes + (ulong)records.Length);
        }
        else
        {
            stream.NextServiceNs = shard.Now + RefusedPauseNs;
        }

        stream.Next = count == 0 ? 0 : stream.Next;
    }
}

/// <summary>The body of a sync request: <c>u64 stream | u64 last | u64 bytes</c>.</summary>
/// <param name="Stream">A new value starts a stream at the index in the request's header.</param>
/// <param name="Last">The last index wanted.</param>
/// <param name="Bytes">Replies follow each other until the stream has had this many bytes.</param>
internal readonly record struct SyncCredit(ulong Stream, ulong Last, ulong Bytes)
{
    internal const int Size = 3 * sizeof(ulong);

    internal static SyncCredit Read(ReadOnlySpan<byte> body) => new(
        BinaryPrimitives.ReadUInt64LittleEndian(body),
        BinaryPrimitives.ReadUInt64LittleEndian(body[8..]),
        BinaryPrimitives.ReadUInt64LittleEndian(body[16..]));

    internal void Write(Span<byte> body)
    {
        BinaryPrimitives.WriteUInt64LittleEndian(body, Stream);
        BinaryPrimitives.WriteUInt64LittleEndian(body[8..], Last);
        BinaryPrimitives.WriteUInt64LittleEndian(body[16..], Bytes);
    }
}

/// <summary>The records that a peer is being sent.</summary>
internal sealed class SyncStream
{
    internal SyncCredit Credit { get; set; }

    /// <summary>The next entry to send, or 0 if the stream has ended.</summary>
    internal ulong Next { get; set; }

    internal ulong SentBytes { get; set; }

    /// <summary>The next entry is being read from the disk.</summary>
    internal bool IsLoading { get; set; }

    /// <summary>The earliest time for the next reply.</summary>
    internal long NextServiceNs { get; set; }

    internal bool HasCredit => Next != 0 && Next <= Credit.Last && SentBytes < Credit.Bytes;
}
