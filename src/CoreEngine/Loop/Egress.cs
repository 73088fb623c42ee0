using System;
using CoreEngine.Context;
using CoreEngine.IO.Transport;
using CoreEngine.Model;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Log;
using CoreEngine.Storage;

namespace CoreEngine.Loop;

/// <summary>Turns outbound messages into frames, attaching entries from memory or from a peer's log window.</summary>
internal static class Egress
{
    /// <summary>Sends the messages that may leave now, and holds those that must wait for an fsync.</summary>
    internal static bool Send(ShardContext shard, GroupRuntime group)
    {
        // After a refused frame of entries, the peer could only reject the following ones.
        ulong refused = 0;
        foreach (ref readonly OutboundMessage message in group.Outputs.SendNow)
        {
            ulong peer = message.Source == EntrySource.None ? 0 : 1UL << (int)(message.Header.To % 64);
            if ((refused & peer) != 0 || !Send(shard, group, message))
            {
                refused |= peer;
                group.Driver.Refused(message);
            }
        }

        ReadOnlySpan<OutboundMessage> after = group.Outputs.SendAfterDurable;
        for (int i = 0; i < after.Length; i++)
        {
            group.Log.Held.Add(after[i], group.Outputs.SendAfterDurableTickets[i]);
        }

        return group.Outputs.SendNow.Length > 0;
    }

    /// <summary>Sends one message, or drops and counts it if the link is full. The protocol retries.</summary>
    internal static bool Send(ShardContext shard, GroupRuntime group, in OutboundMessage message)
    {
        ReadOnlySpan<byte> entries = EntriesOf(group, message);
        MessageHeader header = message.Header;
        var frame = new FrameHeader(
            (byte)header.Type,
            header.Flags,
            header.Group,
            header.From,
            header.To,
            header.Term,
            header.Sequence,
            GroupIdentity.IsCarriedBy(header.Type) ? group.IdentityHash : header.Correlation);
        ReadOnlySpan<byte> body = message.Body;
        Lane lane = message.Source == EntrySource.None ? Lane.Control : Lane.Bulk;
        return shard.TrySend(lane, frame, body[..message.BodyLength], entries);
    }

    private static ReadOnlySpan<byte> EntriesOf(GroupRuntime group, in OutboundMessage message)
    {
        switch (message.Source)
        {
            case EntrySource.Suffix:
                bool held = group.Suffix.TryRange(
                    message.FirstEntry,
                    message.FirstEntry + (ulong)message.EntryCount - 1,
                    message.EntryCount,
                    int.MaxValue,
                    out SuffixRange range);
                Invariant.Holds(held);
                Invariant.Holds(range.Count == message.EntryCount);
                return group.Suffix.Bytes(range);
            case EntrySource.Window:
                LogWindow? window = group.Log.PeerWindows[group.Log.SlotOf(message.Header.To)];
                Invariant.Holds(window is not null);
                return window.Bytes(message.FirstEntry, message.EntryCount);
            case EntrySource.OwnWindow:
                LogWindow? own = group.Log.PeerWindows[group.Log.SlotOf(message.Header.From)];
                Invariant.Holds(own is not null);
                return own.Bytes(message.FirstEntry, message.EntryCount);
            default:
                return default;
        }
    }
}
