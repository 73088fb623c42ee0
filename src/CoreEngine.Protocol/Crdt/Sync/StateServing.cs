using System;
using System.Buffers.Binary;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt.Sync;

/// <summary>Serves the state to peers that lack events which are not kept any more.</summary>
/// <remarks>
/// <see cref="SyncMessage.Open"/>: <c>u64 transfer | u8 wish | varint orders | vector</c> of what the asker has or
/// knows to be removed. The answer, <see cref="SyncMessage.Opened"/>: <c>u64 transfer | u64 name</c> and
/// what the state reflects; then under that name all entries beyond that vector in pieces, and coded symbols of the
/// entries up to it, from which the asker finds what was removed here (rateless reconciliation: Yang, Gilad, Alizadeh
/// 2024). <see cref="SyncMessage.More"/>: <c>u64 name | u8 what | u64 from</c>. The name says what is served: a
/// question that the network repeats when the state is another one does not mix the two.
/// </remarks>
internal static class StateServing
{
    internal const byte MoreEntries = 1;
    internal const byte EntriesAgain = 2;
    internal const byte MoreSymbols = 3;

    /// <summary>The asker wants all that it does not cover.</summary>
    internal const byte Whole = 0;

    /// <summary>The same; and it has entries: symbols tell it which of them were removed here.</summary>
    internal const byte WithSymbols = 1;

    /// <summary>It wants entries of some ranges, and names those later (<see cref="SyncMessage.Select"/>).</summary>
    internal const byte InRanges = 2;

    private const int MoreBytes = (2 * sizeof(ulong)) + 1;
    private const long NsPerSecond = 1_000_000_000;

    /// <summary>A peer asks for the state.</summary>
    internal static void OnOpen(SyncState sync, SyncPeer peer, ReadOnlySpan<byte> body)
    {
        var reader = new ByteReader(body);
        VersionVector covered = sync.Scratch;
        if (!reader.TryTake(sizeof(ulong), out ReadOnlySpan<byte> name)
            || !reader.TryByte(out byte wish) || wish > InRanges || !reader.TryVarint(out ulong orders)
            || !covered.TryRead(ref reader) || !reader.IsAtEnd)
        {
            sync.Counters.Malformed++;
            return;
        }

        ulong transfer = BinaryPrimitives.ReadUInt64LittleEndian(name);
        Begin(sync, transfer);
        sync.Body.Take(sizeof(ulong)).Clear();
        int head = sync.Body.Length;
        StagedState.WriteHead(sync.Body, sync.Document);
        ulong served = NameOf(transfer, sync.Body.Written[head..], sync.Document.Store.Digest);
        BinaryPrimitives.WriteUInt64LittleEndian(sync.Body.Open(sizeof(ulong), sizeof(ulong)), served);
        if (Find(sync, peer) is { } old)
        {
            if (old.Transfer == served)
            {
                // The question came twice.
                return;
            }

            Close(sync, old);
        }

        if (sync.Served.Count >= sync.Options.ViewsMax)
        {
            Refuse(sync, peer, transfer);
            return;
        }

        var state = new ServedState(peer, served, sync.Document, covered, orders, isInRanges: wish == InRanges)
        {
            Room = sync.Options.StateBytesMax,
            EndsAtNs = sync.NowNs + sync.Options.ViewNs,
        };
        sync.Served.Add(state);
        sync.Counters.StatesServed++;
        _ = sync.TrySend(peer, SyncMessage.Opened);
        if (wish == WithSymbols)
        {
            SendSymbols(sync, state, 0);
        }
    }

    /// <summary>A peer asks for more of the state that is served to it.</summary>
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
                served.Room += sync.Options.StateBytesMax / 2;
                break;
            case EntriesAgain:
                served.Resume(from);
                served.Room = sync.Options.StateBytesMax;
                break;
            case MoreSymbols when from < int.MaxValue:
                SendSymbols(sync, served, (int)from);
                break;
            default:
                sync.Counters.Malformed++;
                break;
        }
    }

    /// <summary>A peer asks what some ranges hold.</summary>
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

    /// <summary>A peer names the ranges whose entries it wants.</summary>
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
            served.Room = sync.Options.StateBytesMax;
        }
        else
        {
            sync.Counters.Malformed++;
        }
    }

    /// <summary>A peer has all that it asked for.</summary>
    internal static void OnClose(SyncState sync, SyncPeer peer, ulong transfer)
    {
        if (Find(sync, peer) is { } served && served.Transfer == transfer)
        {
            Close(sync, served);
        }
    }

    /// <summary>A peer is served no longer.</summary>
    internal static void Forget(SyncState sync, SyncPeer peer)
    {
        if (Find(sync, peer) is { } served)
        {
            Close(sync, served);
        }
    }

    /// <summary>Sends entries, as far as peers have room and the link has other work to do.</summary>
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
            while (served.Peer.IsUp && served.IsSelected && !served.IsDone && served.Room > 0)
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
                served.Room -= sync.Body.Length;
                served.NextAtNs = sync.NowNs + (sync.Body.Length * NsPerSecond / sync.Options.StateBytesPerSecond);
            }
        }
    }

    /// <summary>Writes the transfer's name, with which every message about it begins.</summary>
    internal static void Begin(SyncState sync, ulong transfer)
    {
        sync.Body.Clear();
        BinaryPrimitives.WriteUInt64LittleEndian(sync.Body.Take(sizeof(ulong)), transfer);
    }

    /// <summary>Another one for each state that is served, and for each question.</summary>
    private static ulong NameOf(ulong transfer, ReadOnlySpan<byte> head, UInt128 digest) =>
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
