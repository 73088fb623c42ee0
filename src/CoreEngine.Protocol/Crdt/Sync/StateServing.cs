using System;
using System.Buffers.Binary;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt.Sync;

/// <summary>Serves the state to peers that lack events which are no longer retained.</summary>
/// <remarks>
/// <see cref="SyncMessage.Open"/> is <c>u64 request ID | u8 mode | varint last control event | covered vector</c>. The
/// reply, <see cref="SyncMessage.Opened"/>, is <c>u64 request ID | u64 transfer ID | header</c>. Chunks of all entries
/// beyond the vector follow, and coded symbols of the entries within it, from which the receiver finds our removals
/// (rateless reconciliation: Yang, Gilad, Alizadeh 2024). <see cref="SyncMessage.More"/> is <c>u64 transfer ID | u8
/// what | u64 from</c>. The transfer ID depends on the state, so a request that the network duplicates after a change
/// cannot mix two states.
/// </remarks>
internal static class StateServing
{
    internal const byte MoreEntries = 1;
    internal const byte EntriesAgain = 2;
    internal const byte MoreSymbols = 3;

    /// <summary>Mode: send every entry that is not covered.</summary>
    internal const byte Whole = 0;

    /// <summary>Mode: also send symbols, from which the receiver finds which covered entries we have removed.</summary>
    internal const byte WithSymbols = 1;

    /// <summary>Mode: send only the ranges that a later <see cref="SyncMessage.Select"/> lists.</summary>
    internal const byte InRanges = 2;

    private const int MoreBytes = (2 * sizeof(ulong)) + 1;
    private const long NsPerSecond = 1_000_000_000;

    internal static void OnOpen(SyncState sync, SyncPeer peer, ReadOnlySpan<byte> body)
    {
        var reader = new ByteReader(body);
        VersionVector covered = sync.Scratch;
        if (!reader.TryTake(sizeof(ulong), out ReadOnlySpan<byte> request)
            || !reader.TryByte(out byte mode) || mode > InRanges || !reader.TryVarint(out ulong orders)
            || !covered.TryRead(ref reader) || !reader.IsAtEnd)
        {
            sync.Counters.Malformed++;
            return;
        }

        ulong transfer = BinaryPrimitives.ReadUInt64LittleEndian(request);
        Begin(sync, transfer);
        sync.Body.Take(sizeof(ulong)).Clear();
        int head = sync.Body.Length;
        StagedState.WriteHead(sync.Body, sync.Document);
        ulong served = TransferIdOf(transfer, sync.Body.Written[head..], sync.Document.Store.Digest);
        BinaryPrimitives.WriteUInt64LittleEndian(sync.Body.Open(sizeof(ulong), sizeof(ulong)), served);
        if (Find(sync, peer) is { } old)
        {
            if (old.Transfer == served)
            {
                // A duplicate request.
                return;
            }

            Close(sync, old);
        }

        if (sync.Served.Count >= sync.Options.ViewsMax)
        {
            Refuse(sync, peer, transfer);
            return;
        }

        var state = new ServedState(peer, served, sync.Document, covered, orders, isInRanges: mode == InRanges)
        {
            Credit = sync.Options.StateBytesMax,
            EndsAtNs = sync.NowNs + sync.Options.ViewNs,
        };
        sync.Served.Add(state);
        _ = sync.TrySend(peer, SyncMessage.Opened);
        if (mode == WithSymbols)
        {
            SendSymbols(sync, state, 0);
        }
    }

    internal static void OnMore(SyncState sync, SyncPeer peer, ReadOnlySpan<byte> body)
    {
        if (body.Length != MoreBytes)
        {
            sync.Counters.Malformed++;
            return;
        }

        ulong transfer = BinaryPrimitives.ReadUInt64LittleEndian(body);
        ulong from = BinaryPrimitives.ReadUInt64LittleEndian(body[(sizeof(ulong) + 1)..]);
        if (Find(sync, peer) is not { } served || served.Transfer != transfer)
        {
            Refuse(sync, peer, transfer);
            return;
        }

        served.EndsAtNs = sync.NowNs + sync.Options.ViewNs;
        switch (body[sizeof(ulong)])
        {
            case MoreEntries:
                served.Credit += sync.Options.StateBytesMax / 2;
                break;
            case EntriesAgain:
                served.Resume(from);
                served.Credit = sync.Options.StateBytesMax;
                break;
            case MoreSymbols when from < int.MaxValue:
                SendSymbols(sync, served, (int)from);
                break;
            default:
                sync.Counters.Malformed++;
                break;
        }
    }

    /// <summary>Replies with the pages of the requested ranges.</summary>
    internal static void OnRanges(SyncState sync, SyncPeer peer, ulong transfer, ReadOnlySpan<byte> ranges)
    {
        if (Find(sync, peer) is not { } served || served.Transfer != transfer)
        {
            Refuse(sync, peer, transfer);
            return;
        }

        served.EndsAtNs = sync.NowNs + sync.Options.ViewNs;
        Begin(sync, transfer);
        if (served.TryWritePages(sync.Body, ranges, sync.Options.MessageBytesMax))
        {
            _ = sync.TrySend(peer, SyncMessage.Pages);
        }
        else
        {
            sync.Counters.Malformed++;
        }
    }

    internal static void OnSelect(SyncState sync, SyncPeer peer, ulong transfer, ReadOnlySpan<byte> ranges)
    {
        if (Find(sync, peer) is not { } served || served.Transfer != transfer)
        {
            Refuse(sync, peer, transfer);
            return;
        }

        served.EndsAtNs = sync.NowNs + sync.Options.ViewNs;
        if (served.TrySelect(ranges))
        {
            served.Credit = sync.Options.StateBytesMax;
        }
        else
        {
            sync.Counters.Malformed++;
        }
    }

    internal static void OnClose(SyncState sync, SyncPeer peer, ulong transfer)
    {
        if (Find(sync, peer) is { } served && served.Transfer == transfer)
        {
            Close(sync, served);
        }
    }

    /// <summary>Closes the transfer to a peer, if there is one.</summary>
    internal static void Forget(SyncState sync, SyncPeer peer)
    {
        if (Find(sync, peer) is { } served)
        {
            Close(sync, served);
        }
    }

    /// <summary>Sends chunks within each peer's credit and the rate limit, and closes expired transfers.</summary>
    internal static void Serve(SyncState sync)
    {
        for (int i = sync.Served.Count - 1; i >= 0; i--)
        {
            ServedState served = sync.Served[i];
            if (sync.NowNs >= served.EndsAtNs
                || sync.Document.Store.RetiredCount - served.RetiredBefore > sync.Options.RetiredMax)
            {
                Close(sync, served);
                continue;
            }

            sync.Wake(served.EndsAtNs);
            while (served.Peer.IsUp && served.IsSelected && !served.IsDone && served.Credit > 0)
            {
                if (sync.NowNs < served.NextAtNs)
                {
                    sync.Wake(served.NextAtNs);
                    break;
                }

                sync.Body.Clear();
                (int, ulong) end = served.Write(sync.Body, sync.Options.MessageBytesMax);
                if (!sync.TrySend(served.Peer, SyncMessage.Entries))
                {
                    break;
                }

                served.Advance(end);
                served.Credit -= sync.Body.Length;
                served.NextAtNs = sync.NowNs + (sync.Body.Length * NsPerSecond / sync.Options.StateBytesPerSecond);
            }
        }
    }

    /// <summary>Starts a message with the transfer ID.</summary>
    internal static void Begin(SyncState sync, ulong transfer)
    {
        sync.Body.Clear();
        BinaryPrimitives.WriteUInt64LittleEndian(sync.Body.Take(sizeof(ulong)), transfer);
    }

    /// <summary>Derives a nonzero transfer ID from the request ID and the served state.</summary>
    private static ulong TransferIdOf(ulong transfer, ReadOnlySpan<byte> head, UInt128 digest) =>
        StateHash.Mix(StateHash.Of(head, transfer), unchecked((ulong)digest ^ (ulong)(digest >> 64))) | 1;

    private static void SendSymbols(SyncState sync, ServedState served, int first)
    {
        Begin(sync, served.Transfer);
        if (served.TryWriteSymbols(sync.Body, first))
        {
            _ = sync.TrySend(served.Peer, SyncMessage.Symbols);
        }
        else
        {
            Close(sync, served);
            Refuse(sync, served.Peer, served.Transfer);
        }
    }

    private static void Refuse(SyncState sync, SyncPeer peer, ulong transfer)
    {
        Begin(sync, transfer);
        _ = sync.TrySend(peer, SyncMessage.Close);
    }

    private static void Close(SyncState sync, ServedState served)
    {
        served.Close();
        _ = sync.Served.Remove(served);
    }

    private static ServedState? Find(SyncState sync, SyncPeer peer)
    {
        foreach (ServedState served in sync.Served)
        {
            if (served.Peer == peer)
            {
                return served;
            }
        }

        return null;
    }
}
