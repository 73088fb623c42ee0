using System;

namespace CoreEngine.Protocol.Crdt.Sync;

/// <summary>What a peer says of its state before it sends any of it.</summary>
/// <param name="View">The events that it reflects.</param>
/// <param name="Lives">Who wrote them.</param>
/// <param name="LatestStamp">No hybrid clock in it is later.</param>
/// <param name="Writer">The number under which the peer writes.</param>
internal readonly record struct OfferedState(VersionVector View, ActorLives Lives, ulong LatestStamp, int Writer)
{
    /// <param name="head">As <see cref="StagedState.WriteHead"/> wrote it there.</param>
    internal static bool TryRead(ReadOnlySpan<byte> head, out OfferedState offered)
    {
        var view = new VersionVector();
        var lives = new ActorLives();
        bool isRead = StagedState.TryReadHead(head, view, lives, out ulong stamp, out int writer, out _);
        offered = new OfferedState(view, lives, stamp, writer);
        return isRead;
    }

    /// <summary>It may become part of our state, or take its place, as is wished now. Where it may not, somebody is
    /// told who can do something about it.</summary>
    internal bool IsWanted(SyncState sync, SyncPeer peer)
    {
        DocumentState document = sync.Document;
        if (document.IsBeyondEnds(View, Lives, Writer))
        {
            // It has to give up some of its state itself, or may have to: another one is asked.
            StateFetching.GiveUp(sync);
            return false;
        }

        bool isReplacing = sync.Fetch.Use == StateUse.Replace;
        int lacking = isReplacing ? document.FirstLacking(View) : -1;
        if (lacking >= 0)
        {
            // It may get it from us event by event, if we still have those; from our state it takes nothing.
            sync.Port.Lacks(lacking);
            StateFetching.GiveUp(sync);
            return false;
        }

        int forked = isReplacing ? 0 : document.IsCopied(View) ? document.Actor : document.FindApart(View, Lives);
        bool isFuture = !ClockCheck.Accepts(sync, peer, LatestStamp);
        if (forked != 0 || isFuture)
        {
            sync.Counters.Refused++;
            sync.Port.Refused(forked != 0 ? RejectReason.Forked : RejectReason.FutureStamp, forked, peer.Id);
        }

        return forked == 0 && !isFuture;
    }
}
