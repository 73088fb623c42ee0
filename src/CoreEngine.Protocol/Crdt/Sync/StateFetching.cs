using System;
using System.Buffers.Binary;
using CoreEngine.Protocol.Crdt.Reconciliation;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt.Sync;

/// <summary>Fetches a peer's entries if the events that we lack are no longer retained.</summary>
/// <remarks>
/// Everything is staged through the local log until one command joins it, so the vector never covers missing data. A
/// transfer resumes after the peer, the link or this process fails.
/// </remarks>
internal static class StateFetching
{
    /// <summary>Removed dots per command.</summary>
    private const int RemovedMax = 16 * 1024;

    /// <summary>Starts a transfer from a peer, unless one is running.</summary>
    internal static void Start(SyncState sync, SyncPeer peer)
    {
        if (sync.Fetch.Peer is null)
        {
            sync.Fetch.Peer = peer;
            sync.Fetch.Tries = 0;
            Open(sync);
        }
    }

    /// <summary>Starts a repair from a peer that has the same events but different entries.</summary>
    internal static void Repair(SyncState sync, SyncPeer peer)
    {
        if (sync.Fetch.Peer is null)
        {
            sync.Fetch.IsWhole = true;
            sync.Fetch.Use = StateUse.Repair;
            Start(sync, peer);
        }
    }

    /// <summary>Resumes, retries or finishes the transfer, as due.</summary>
    internal static void Run(SyncState sync)
    {
        FetchState fetch = sync.Fetch;
        StagedState staged = sync.Document.Staged;
        if (fetch.Peer is null)
        {
            if (staged.Transfer != 0 || sync.Document.IsReplaceable)
            {
                Resume(sync);
            }

            return;
        }

        if (fetch.IsJoining && staged.Joined == fetch.Transfer)
        {
            End(sync);
            return;
        }

        if (sync.NowNs < fetch.RetryAtNs)
        {
            sync.Wake(fetch.RetryAtNs);
        }
        else if (fetch.IsRefused || fetch.IsJoining || Probing.HasDrained(sync, fetch.Peer, fetch.RetryAtNs))
        {
            Retry(sync);
            sync.Wake(fetch.RetryAtNs);
        }
        else if (sync.NowNs - fetch.RetryAtNs >= sync.Options.FetchTriesMax * sync.Options.PullNs)
        {
            Abort(sync);
        }
    }

    /// <summary>Handles the header of the peer's state.</summary>
    internal static void OnOpened(SyncState sync, SyncPeer peer, ulong transfer, ReadOnlySpan<byte> head)
    {
        FetchState fetch = sync.Fetch;
        if (fetch.Peer != peer || fetch.Transfer != transfer || fetch.IsOpen)
        {
            return;
        }

        ReadOnlySpan<byte> state = head.Length < sizeof(ulong) ? default : head[sizeof(ulong)..];
        if (!OfferedState.TryRead(state, out OfferedState offered))
        {
            sync.Counters.Malformed++;
            return;
        }

        if (!offered.IsWanted(sync, peer))
        {
            return;
        }

        if (!fetch.IsNew && !offered.View.Includes(sync.Document.Staged.View))
        {
            // This peer is behind the one that we staged from, so resuming could lose entries for good.
            fetch.IsFresh = true;
            Open(sync);
            return;
        }

        ulong transferId = BinaryPrimitives.ReadUInt64LittleEndian(head);
        sync.Body.Clear();
        StagedState.WriteBegin(sync.Body, transferId, fetch.IsNew, fetch.Covered, state);
        if (TryPropose(sync))
        {
            fetch.Transfer = transferId;
            fetch.Begun = transferId;
            fetch.IsOpen = true;
            fetch.IsFresh = false;
            fetch.MaxTimestamp = offered.MaxTimestamp;
            fetch.HasRemoved = !fetch.HasEntries;
            if (!fetch.HasRemoved)
            {
                KnownEntries.Collect(sync, offered.View);
            }
            else if (fetch.Use == StateUse.Repair)
            {
                StateComparing.BeginByValue(sync);
            }
        }
    }

    internal static void OnEntries(SyncState sync, SyncPeer peer, ReadOnlySpan<byte> body)
    {
        var reader = new ByteReader(body);
        FetchState fetch = sync.Fetch;
        if (!reader.TryTake(sizeof(ulong), out ReadOnlySpan<byte> transferId)
            || !StateChunk.TryReadHead(ref reader, out ulong from, out ulong to)
            || body.Length > CrdtLimits.IntervalBytesMax)
        {
            sync.Counters.Malformed++;
            return;
        }

        if (fetch.Peer != peer || fetch.Transfer != BinaryPrimitives.ReadUInt64LittleEndian(transferId) || !fetch.IsOpen
            || from != fetch.Position)
        {
            return;
        }

        if (!StateChunk.AreValid(reader.Rest, from, to, fetch.MaxTimestamp))
        {
            sync.Counters.Malformed++;
            return;
        }

        sync.Body.Clear();
        sync.Body.Byte((byte)DocumentCommand.Stage);
        sync.Body.Byte((byte)StageKind.Entries);
        sync.Body.Raw(body);
        if (TryPropose(sync))
        {
            fetch.Position = to;
            fetch.Received += body.Length;
            sync.Measure(peer.FetchPath, body.Length);
            int step = sync.Options.StateBytesMax / 2;
            long window = SyncState.WindowOf(peer.FetchPath, sync.Options.StateBytesMax);
            while (to != ulong.MaxValue && sync.Options.StateBytesMax - fetch.Received + step <= window)
            {
                fetch.Received -= step;
                RequestMore(sync, StateServing.MoreEntries, to);
            }

            TryJoin(sync);
        }
    }

    /// <summary>Handles coded symbols of the peer's covered entries.</summary>
    internal static void OnSymbols(SyncState sync, SyncPeer peer, ulong transfer, ReadOnlySpan<byte> body)
    {
        FetchState fetch = sync.Fetch;
        if (fetch.Peer != peer || fetch.Transfer != transfer || !fetch.IsOpen || fetch.HasRemoved
            || fetch.Comparison is not null)
        {
            return;
        }

        if (!SketchBlock.TryReadHead(body, out SketchBlock block))
        {
            sync.Counters.Malformed++;
            return;
        }

        var theirs = new CodedSymbol[block.Symbols];
        if (block.First != fetch.Difference.Count || !block.TryReadSymbols(body, theirs))
        {
            return;
        }

        var ours = new CodedSymbol[block.Symbols];
        fetch.Ours.Produce(ours);
        fetch.Tries = 0;
        fetch.RetryAtNs = sync.NowNs + sync.Options.PullNs;
        switch (fetch.Difference.Add(theirs, ours))
        {
            case SketchResult.More:
                RequestMore(sync, StateServing.MoreSymbols, (ulong)fetch.Difference.Count);
                break;
            case SketchResult.Complete:
                ProposeRemoved(sync);
                TryJoin(sync);
                break;
            default:
                StateComparing.BeginByDots(sync);
                break;
        }
    }

    /// <summary>Handles the peer's refusal or expiry of the transfer.</summary>
    internal static void OnClosed(SyncState sync, SyncPeer peer, ulong transfer)
    {
        FetchState fetch = sync.Fetch;
        if (fetch.Peer == peer && fetch.Transfer == transfer && !fetch.IsJoining)
        {
            bool wasOpen = fetch.IsOpen;
            (fetch.IsOpen, fetch.IsRefused) = (false, true);
            fetch.RetryAtNs = sync.NowNs + (wasOpen ? 0 : sync.Options.PullNs);
        }
    }

    /// <summary>Drops a removed member as the source, so that another peer resumes the transfer.</summary>
    internal static void Forget(SyncState sync, SyncPeer peer)
    {
        if (sync.Fetch.Peer == peer)
        {
            sync.Fetch.Peer = null;
            sync.Fetch.Use = StateUse.Join;
            sync.Fetch.RetryAtNs = sync.NowNs;
        }
    }

    /// <summary>Picks a peer to resume an interrupted transfer or to supply a replacement state.</summary>
    private static void Resume(SyncState sync)
    {
        FetchState fetch = sync.Fetch;
        if (sync.NowNs < fetch.RetryAtNs)
        {
            sync.Wake(fetch.RetryAtNs);
            return;
        }

        for (int i = 0; i < sync.Peers.Count; i++)
        {
            SyncPeer peer = sync.Peers[(int)((fetch.Count + (ulong)i) % (ulong)sync.Peers.Count)];
            if (peer.IsUp && peer.HasSentDigest)
            {
                bool isReplacing = sync.Document.IsReplaceable;
                fetch.IsWhole |= isReplacing;
                fetch.Use = isReplacing ? StateUse.Replace : fetch.Use;
                Start(sync, peer);
                return;
            }
        }
    }

    /// <summary>Requests the entries that neither our state nor the staged one covers.</summary>
    private static void Open(SyncState sync)
    {
        FetchState fetch = sync.Fetch;
        DocumentState document = sync.Document;
        StagedState staged = document.Staged;

        // The staged state is about to change if a proposed start is not applied yet.
        bool isSettled = fetch.Begun == 0 || fetch.Begun == staged.Transfer;
        fetch.IsNew = staged.Transfer == 0 || !isSettled || fetch.IsWhole || fetch.IsFresh;
        ulong orders = document.Vector[0];
        if (fetch.IsWhole)
        {
            fetch.Covered.Clear();
            orders = 0;
        }
        else if (fetch.IsNew)
        {
            fetch.Covered.CopyFrom(document.Vector);
        }
        else
        {
            staged.CopyReached(fetch.Covered);
            orders = staged.Base[0];
        }

        // The ID also seeds the sketch. It need not be unpredictable, because peers are trusted.
        fetch.Count++;
        ulong transferId = StateHash.Mix(StateHash.Mix(sync.Self, fetch.Count), (ulong)sync.WallNs);
        fetch.Transfer = transferId | 1;
        fetch.IsOpen = false;
        fetch.IsJoining = false;
        fetch.HasRemoved = false;
        fetch.Comparison = null;
        fetch.Position = 0;
        fetch.Received = 0;
        fetch.RetryAtNs = sync.NowNs + sync.Options.PullNs;
        StateServing.Begin(sync, fetch.Transfer);
        fetch.HasEntries = fetch.Covered.Length > 0 && document.Store.Count + staged.Entries.Count > 0;
        byte mode = fetch.HasEntries ? StateServing.WithSymbols : StateServing.Whole;
        sync.Body.Byte(fetch.Use == StateUse.Repair ? StateServing.InRanges : mode);
        sync.Body.Varint(orders);
        fetch.Covered.Write(sync.Body);
        _ = sync.TrySend(fetch.Peer!, SyncMessage.Open);
        sync.Wake(fetch.RetryAtNs);
    }

    /// <summary>Proposes the covered dots that only we have, which the peer must have removed.</summary>
    internal static void ProposeRemoved(SyncState sync)
    {
        ulong[] removed = sync.Fetch.OnlyHere.ToArray();
        Array.Sort(removed);
        for (int at = 0; at < removed.Length; at += RemovedMax)
        {
            ByteBuffer command = sync.Body;
            command.Clear();
            command.Byte((byte)DocumentCommand.Stage);
            command.Byte((byte)StageKind.Removed);
            BinaryPrimitives.WriteUInt64LittleEndian(command.Take(sizeof(ulong)), sync.Fetch.Transfer);
            ulong last = 0;
            foreach (ulong dot in removed.AsSpan(at, int.Min(RemovedMax, removed.Length - at)))
            {
                command.Varint(dot - last);
                last = dot;
            }

            if (!TryPropose(sync))
            {
                return;
            }
        }

        sync.Fetch.EndComparison();
    }

    /// <summary>Proposes the join once all entries and removals are proposed.</summary>
    internal static void TryJoin(SyncState sync)
    {
        FetchState fetch = sync.Fetch;
        if (!fetch.IsJoining && fetch.HasRemoved && fetch.Position == ulong.MaxValue)
        {
            sync.Body.Clear();
            sync.Body.Byte((byte)DocumentCommand.Join);
            BinaryPrimitives.WriteUInt64LittleEndian(sync.Body.Take(sizeof(ulong)), fetch.Transfer);
            sync.Body.Byte((byte)fetch.Use);
            fetch.IsJoining = TryPropose(sync);
            fetch.RetryAtNs = sync.NowNs + (fetch.IsJoining ? sync.Options.ApplyNs : sync.Options.RetryNs);
        }
    }

    /// <summary>Retries after a loss, or after the local log had no space.</summary>
    private static void Retry(SyncState sync)
    {
        FetchState fetch = sync.Fetch;
        fetch.Tries++;
        fetch.IsRefused = false;
        if (fetch.Tries > sync.Options.FetchTriesMax)
        {
            // Keep what is staged; the next peer resumes from it.
            Abort(sync);
            return;
        }

        fetch.RetryAtNs = sync.NowNs + sync.Options.PullNs;
        if (!fetch.IsOpen || fetch.IsJoining)
        {
            Open(sync);
            return;
        }

        if (fetch.Use == StateUse.Repair && fetch.Position == 0)
        {
            // A repair sends no entries until ranges are selected.
            StateComparing.Continue(sync);
            return;
        }

        if (fetch.Position != ulong.MaxValue)
        {
            fetch.Received = 0;
            RequestMore(sync, StateServing.EntriesAgain, fetch.Position);
        }

        RetryRemoved(sync);
        TryJoin(sync);
    }

    private static void RetryRemoved(SyncState sync)
    {
        FetchState fetch = sync.Fetch;
        if (fetch.HasRemoved)
        {
            return;
        }

        if (fetch.IsDifferenceKnown)
        {
            ProposeRemoved(sync);
        }
        else if (fetch.Comparison is not null)
        {
            StateComparing.Continue(sync);
        }
        else
        {
            RequestMore(sync, StateServing.MoreSymbols, (ulong)fetch.Difference.Count);
        }
    }

    /// <summary>Stops using the current peer. The transfer may resume later from any peer.</summary>
    internal static void Abort(SyncState sync)
    {
        sync.Fetch.Peer = null;
        sync.Fetch.Use = StateUse.Join;
        sync.Fetch.RetryAtNs = sync.NowNs + sync.Options.PullNs;
        sync.Wake(sync.Fetch.RetryAtNs);
    }

    private static void End(SyncState sync)
    {
        StateServing.Begin(sync, sync.Fetch.Transfer);
        _ = sync.TrySend(sync.Fetch.Peer!, SyncMessage.Close);
        if (sync.Fetch.Use == StateUse.Replace)
        {
            ResetProgress(sync);
        }

        Abort(sync);
        sync.Fetch.IsWhole = false;
        sync.Changes++;
        sync.Counters.StatesFetched++;
        foreach (SyncPeer peer in sync.Peers)
        {
            peer.PullNs = 0;
            peer.PullAtNs = sync.NowNs;
        }

        sync.Wake(sync.NowNs);
    }

    /// <summary>Resets the progress of replication after the state was replaced.</summary>
    private static void ResetProgress(SyncState sync)
    {
        sync.Applied.CopyFrom(sync.Document.Vector);
        sync.Proposed.CopyFrom(sync.Document.Vector);
        foreach (SyncPeer peer in sync.Peers)
        {
            Digests.Begin(sync, peer);
        }
    }

    private static void RequestMore(SyncState sync, byte what, ulong from)
    {
        StateServing.Begin(sync, sync.Fetch.Transfer);
        sync.Body.Byte(what);
        BinaryPrimitives.WriteUInt64LittleEndian(sync.Body.Take(sizeof(ulong)), from);
        _ = sync.TrySend(sync.Fetch.Peer!, SyncMessage.More);
    }

    /// <summary>Proposes the command in <see cref="SyncState.Body"/>.</summary>
    private static bool TryPropose(SyncState sync)
    {
        FetchState fetch = sync.Fetch;
        if (!sync.Port.TryPropose(sync.Body.Written))
        {
            fetch.IsRefused = true;
            fetch.RetryAtNs = sync.NowNs + sync.Options.RetryNs;
            sync.Wake(fetch.RetryAtNs);
            return false;
        }

        fetch.Tries = 0;
        fetch.RetryAtNs = sync.NowNs + sync.Options.PullNs;
        return true;
    }
}
