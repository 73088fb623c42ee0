using System;
using CoreEngine.Protocol.Time;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt.Sync;

/// <summary>Holds back timestamps from the future for as long as their sender's wall clock is ahead.</summary>
/// <remarks>
/// An acknowledged event cannot be rewritten, and all later events of its writer depend on it. Waiting for its
/// timestamp could stall replication for years, so the receiver polls the sender's clock instead and accepts the
/// sender's existing timestamps once that clock is correct.
/// </remarks>
internal static class ClockCheck
{
    private const long NsPerMs = 1_000_000;

    /// <summary>Whether a timestamp from this peer is acceptable now. If not, starts polling its clock.</summary>
    internal static bool Accepts(SyncState sync, SyncPeer peer, ulong timestamp)
    {
        if (IsAcceptable(sync, peer, timestamp))
        {
            return true;
        }

        peer.RefusedTimestamp = timestamp;
        return false;
    }

    /// <summary>Polls a peer whose events are held back, and fetches them as soon as they are acceptable.</summary>
    internal static void Poll(SyncState sync, SyncPeer peer)
    {
        if (peer.RefusedTimestamp == 0)
        {
            return;
        }

        if (IsAcceptable(sync, peer, peer.RefusedTimestamp))
        {
            // The retry timers may have backed off to half a minute.
            peer.RefusedTimestamp = 0;
            peer.EqualAt = ulong.MaxValue;
            (peer.DigestAtNs, peer.PullAtNs, peer.PullNs) = (sync.NowNs, sync.NowNs, 0);
            return;
        }

        if (sync.NowNs >= peer.ClockRequestAtNs)
        {
            sync.Body.Clear();
            _ = sync.TrySend(peer, SyncMessage.ClockRequest);
            peer.ClockRequestAtNs = sync.NowNs + sync.Options.PullNs;
        }

        sync.Wake(peer.ClockRequestAtNs);
    }

    internal static void OnRequest(SyncState sync, SyncPeer peer)
    {
        sync.Body.Clear();
        sync.Body.Varint(WallMs(sync));
        sync.Body.Varint(sync.Document.MaxTimestamp);
        _ = sync.TrySend(peer, SyncMessage.ClockReply);
    }

    internal static void OnReply(SyncState sync, SyncPeer peer, ReadOnlySpan<byte> body)
    {
        // Half of the range stays free, so that the document's clock can always advance.
        var reader = new ByteReader(body);
        if (!reader.TryVarint(out ulong wallMs) || !reader.TryVarint(out ulong timestamp) || !reader.IsAtEnd
            || timestamp > EntryRules.TimestampMax / 2)
        {
            sync.Counters.Malformed++;
        }
        else if (wallMs <= WallMs(sync) + (ulong)sync.Options.DriftMs)
        {
            // A lead rather than a timestamp, because the hybrid clock keeps running.
            peer.AcceptedLeadMs = ulong.Max(HybridClock.MillisecondsOf(timestamp), WallMs(sync)) - WallMs(sync);

            // The peer may have discarded the refused events: ask again for whatever it has now.
            peer.RefusedTimestamp = ulong.Min(peer.RefusedTimestamp, timestamp);
        }
    }

    private static bool IsAcceptable(SyncState sync, SyncPeer peer, ulong timestamp) =>
        HybridClock.MillisecondsOf(timestamp) <= WallMs(sync) + (ulong)sync.Options.DriftMs + peer.AcceptedLeadMs;

    private static ulong WallMs(SyncState sync) => (ulong)long.Max(sync.WallNs, 0) / NsPerMs;
}
