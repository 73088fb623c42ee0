using System;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt.Sync;

/// <summary>
/// Validates remote events and proposes them to the local log in causal order. They are applied once they are durable.
/// </summary>
internal static class Receiving
{
    internal static void OnInterval(SyncState sync, SyncPeer peer, ReadOnlySpan<byte> body)
    {
        if (!Interval.TryRead(body, out Interval interval))
        {
            sync.Counters.Malformed++;
            return;
        }

        if (peer.IsForked)
        {
            // The interval is valid, but the dots that it refers to may be different events here.
            sync.Counters.Refused++;
            return;
        }

        RejectReason reason = Validate(sync, peer, interval);
        if (reason != RejectReason.None)
        {
            sync.Counters.Refused++;
            sync.Port.Refused(reason, interval.Actor, peer.Id);
            return;
        }

        if (sync.IsReplacing)
        {
            // The state is about to be replaced, which would discard these events.
            return;
        }

        peer.OwesAcknowledgement = true;
        peer.AwaitedNs = interval.Actor == peer.Actor ? null : peer.AwaitedNs;
        if (interval.Last <= sync.Proposed[interval.Actor])
        {
            // The sender may have missed our acknowledgement.
            sync.Counters.Duplicates++;
            peer.Acknowledged[interval.Actor] = 0;
            return;
        }

        if (!TryTake(sync, peer, interval))
        {
            // The sender has all of the interval's dependencies.
            sync.Counters.Early++;
            peer.Known[interval.Actor] = ulong.Max(peer.Known[interval.Actor], interval.Last);
            sync.Early.Keep(peer.Id, interval, body);
            Pulling.Consider(sync, peer);
        }
        else
        {
            TakeEarly(sync);
        }
    }

    /// <summary>Proposes the buffered intervals whose dependencies have arrived.</summary>
    internal static void TakeEarly(SyncState sync)
    {
        bool any = sync.Early.Count > 0 && !sync.IsReplacing;
        while (any)
        {
            any = false;
            for (int i = 0; i < sync.Options.EarlyMax; i++)
            {
                if (sync.Early.IsKept(i) && Interval.TryRead(sync.Early.Read(i, out uint id), out Interval interval))
                {
                    ulong before = sync.Proposed[interval.Actor];
                    SyncPeer? peer = AntiEntropy.Find(sync, id);

                    // Validate again, because its actor may have been retired since it arrived.
                    if (interval.Last <= before || peer is null || Validate(sync, peer, interval) != RejectReason.None
                        || TryTake(sync, peer, interval))
                    {
                        sync.Early.Drop(i);
                    }

                    any |= sync.Proposed[interval.Actor] > before;
                }
            }
        }
    }

    private static RejectReason Validate(SyncState sync, SyncPeer peer, in Interval interval)
    {
        if (interval.First > sync.EndOf(interval.Actor))
        {
            return RejectReason.Fenced;
        }

        if (!ClockCheck.Accepts(sync, peer, interval.MaxTimestamp))
        {
            return RejectReason.FutureStamp;
        }

        // More events under our own actor ID than we have can only come from a second writer.
        bool isForked = sync.Document.IsOwn(interval.Actor) && interval.Last > sync.Document.Vector[interval.Actor];
        return isForked || sync.Document.IsForked(interval) ? RejectReason.Forked : RejectReason.None;
    }

    /// <summary>Proposes an interval, or its leading transactions whose dependencies are present.</summary>
    /// <returns>False if part of it must still wait.</returns>
    private static bool TryTake(SyncState sync, SyncPeer peer, in Interval whole)
    {
        if (whole.First > sync.Proposed[whole.Actor] + 1)
        {
            return false;
        }

        // Writers whose events depend on each other's are taken in many turns, and each event is logged once.
        Interval interval = whole.After(sync.Proposed[whole.Actor]);
        int count = CountReady(sync, peer, interval, out int length);
        ulong last = interval.First + (ulong)count - 1;
        if (count == 0)
        {
            return false;
        }

        ByteBuffer command = sync.Body;
        command.Clear();
        command.Byte((byte)DocumentCommand.Interval);
        Interval.WriteHead(command, interval.Actor, interval.First, count, interval.BootId, interval.MaxTimestamp);
        command.Raw(interval.Events[..length]);
        if (!sync.Port.TryPropose(command.Written))
        {
            sync.Wake(sync.NowNs + sync.Options.RetryNs);
            return false;
        }

        sync.Taken++;
        sync.Proposed[interval.Actor] = last;
        return count == interval.Count || last == sync.EndOf(interval.Actor);
    }

    /// <summary>Counts the events of the leading transactions whose dependencies are applied or proposed.</summary>
    /// <param name="length">Their length in bytes.</param>
    private static int CountReady(SyncState sync, SyncPeer peer, in Interval interval, out int length)
    {
        var reader = new ByteReader(interval.Events);
        ulong end = sync.EndOf(interval.Actor);
        int count = 0;
        int ready = 0;
        length = 0;
        while (interval.First + (ulong)count <= end
            && reader.TryBytes(CrdtLimits.EventBytesMax, out ReadOnlySpan<byte> bytes))
        {
            EventFlags flags = bytes.IsEmpty ? EventFlags.None : (EventFlags)bytes[0];
            if ((flags & (EventFlags.Depends | EventFlags.Orders)) != 0 && !IsReady(sync, peer, bytes))
            {
                return ready;
            }

            count++;
            if ((flags & EventFlags.Continues) == 0)
            {
                ready = count;
                length = reader.Position;
            }
        }

        return ready;
    }

    private static bool IsReady(SyncState sync, SyncPeer peer, ReadOnlySpan<byte> bytes)
    {
        bool isReady = EventCodec.TryRead(bytes, out EventView view);
        var needs = new ByteReader(view.Needs);
        while (EventCodec.TryNeed(ref needs, out int actor, out ulong sequence))
        {
            if (sync.Proposed[actor] < sequence)
            {
                // The sender applied this event, so it has the dependency.
                peer.Known[actor] = ulong.Max(peer.Known[actor], sequence);
                isReady = false;
            }
        }

        if ((view.Flags & EventFlags.Orders) != 0
            && !DocumentState.IsReady(view.Value, sync.Proposed, out int cutActor, out ulong last))
        {
            peer.Known[cutActor] = ulong.Max(peer.Known[cutActor], last);
            isReady = false;
        }

        return isReady;
    }
}
