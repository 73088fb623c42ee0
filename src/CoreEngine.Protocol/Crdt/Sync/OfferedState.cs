using System;

namespace CoreEngine.Protocol.Crdt.Sync;

/// <summary>The header that a peer sends before the entries of its state.</summary>
/// <param name="View">The events that the state reflects.</param>
/// <param name="Boots">The boots that wrote them.</param>
/// <param name="MaxTimestamp">An upper bound on its timestamps.</param>
/// <param name="Writer">The peer's actor ID.</param>
internal readonly record struct OfferedState(VersionVector View, ActorBoots Boots, ulong MaxTimestamp, int Writer)
{
    /// <param name="head">The output of <see cref="StagedState.WriteHead"/>.</param>
    internal static bool TryRead(ReadOnlySpan<byte> head, out OfferedState offered)
    {
        var view = new VersionVector();
        var boots = new ActorBoots();
        bool isRead = StagedState.TryReadHead(head, view, boots, out ulong timestamp, out int writer, out _);
        offered = new OfferedState(view, boots, timestamp, writer);
        return isRead;
    }

    /// <summary>Whether the state may be joined with ours or replace it. If not, aborts or reports the cause.</summary>
    internal bool IsWanted(SyncState sync, SyncPeer peer)
    {
        DocumentState document = sync.Document;
        if (document.IsBeyondEnds(View, Boots, Writer))
        {
            // The peer may have to discard events itself, so try another peer.
            StateFetching.Abort(sync);
            return false;
        }

        bool isReplacing = sync.Fetch.Use == StateUse.Replace;
        int lacking = isReplacing ? document.FirstLacking(View) : -1;
        if (lacking >= 0)
        {
            // The peer can still pull those events from us if we retain them, but it will not fetch our state.
            sync.Port.Lacks(lacking);
            StateFetching.Abort(sync);
            return false;
        }

        int forked = isReplacing ? 0 : document.IsCopied(View) ? document.Actor : document.FindForked(View, Boots);
        bool isFuture = !ClockCheck.Accepts(sync, peer, MaxTimestamp);
        if (forked != 0 || isFuture)
        {
            sync.Counters.Refused++;
            sync.Port.Refused(forked != 0 ? RejectReason.Forked : RejectReason.FutureStamp, forked, peer.Id);
        }

        return forked == 0 && !isFuture;
    }
}
