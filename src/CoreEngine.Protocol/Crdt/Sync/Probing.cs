using System;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt.Sync;

/// <summary>Tells a slow link from a loss, before anything is sent or requested again.</summary>
/// <remarks>
/// A probe, <c>varint time | varint actor</c>, and its reply, <c>varint that time | varint the actor's last event that
/// has arrived</c>, travel behind the events and entries in each direction. What is still missing after the reply was
/// lost.
/// </remarks>
internal static class Probing
{
    /// <summary>Whether everything that was in flight at a past time has arrived or is lost. If not, probes.</summary>
    internal static bool HasDrained(SyncState sync, SyncPeer peer, long sinceNs)
    {
        if (peer.DrainedNs >= sinceNs)
        {
            return true;
        }

        if (peer.ProbedNs < sinceNs || sync.NowNs - peer.ProbedNs >= sync.Options.ResendNs)
        {
            sync.Body.Clear();
            sync.Body.Varint((ulong)sync.NowNs);
            sync.Body.Varint((ulong)peer.PushActor);
            if (peer.IsUp && !sync.TrySend(peer, SyncMessage.Probe))
            {
                return false;
            }

            peer.ProbedNs = sync.NowNs;
        }

        sync.Wake(peer.ProbedNs + sync.Options.ResendNs);
        return false;
    }

    internal static void OnProbe(SyncState sync, SyncPeer peer, ReadOnlySpan<byte> body)
    {
        var reader = new ByteReader(body);
        if (!reader.TryVarint(out ulong time) || !reader.TryVarint(out ulong actor) || actor > CrdtLimits.ActorsMax)
        {
            sync.Counters.Malformed++;
            return;
        }

        // The acknowledgement may be what was lost.
        peer.Acknowledged[(int)actor] = 0;
        peer.OwesAcknowledgement = true;
        peer.OwedProbe = (time, (int)actor);
    }

    /// <summary>Answers a probe. Runs after the turn's other sends.</summary>
    internal static void Reply(SyncState sync, SyncPeer peer)
    {
        if (peer is { IsUp: true, OwedProbe: (ulong time, int actor) })
        {
            (ulong missing, ulong last) = (sync.Proposed[actor] + 1, ulong.MaxValue);
            sync.Early.Narrow(actor, ref missing, ref last);
            sync.Body.Clear();
            sync.Body.Varint(time);
            sync.Body.Varint(missing - 1);
            peer.OwedProbe = sync.TrySend(peer, SyncMessage.ProbeReply) ? null : peer.OwedProbe;
        }
    }

    internal static void OnReply(SyncState sync, SyncPeer peer, ReadOnlySpan<byte> body)
    {
        var reader = new ByteReader(body);
        if (!reader.TryVarint(out ulong time) || !reader.TryVarint(out ulong arrived))
        {
            sync.Counters.Malformed++;
        }
        else if (time <= (ulong)sync.NowNs && (long)time >= peer.DrainedNs)
        {
            (peer.DrainedNs, peer.Arrived) = ((long)time, arrived);
        }
    }
}
