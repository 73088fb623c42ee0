using System;
using System.Buffers.Binary;
using System.Collections.Generic;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt.Clients;

/// <summary>The entries with dots above the previous range's end, up to and including this one's.</summary>
/// <param name="Hash">The sum of their <see cref="ClientVersion.HashOf"/>.</param>
internal readonly record struct HashedRange(ulong Last, ulong Hash);

/// <summary>What a client has, so that a replica or another client can send what it lacks.</summary>
/// <remarks>
/// <c>vector | varint count, count x (varint gap, u64 hash) | varint count, count x change ID</c>. The vector finds new
/// entries and the hashes find removed ones, so the sender needs no history and no record of the client.
/// </remarks>
internal sealed class ClientVersion
{
    private const int RangesMax = 128;
    private const int RangeEntriesMin = 16;

    /// <summary>A null name matches every document.</summary>
    internal DeltaSubject Subject { get; init; }

    internal VersionVector Vector { get; init; } = new();

    /// <summary>Ascending. They cover all dots, unless the client has no entries.</summary>
    internal List<HashedRange> Ranges { get; init; } = [];

    /// <summary>The timestamp of each writer's last unconfirmed change.</summary>
    internal Dictionary<ulong, ulong> Pending { get; init; } = [];

    /// <summary>Reads a version, for which no bytes mean an empty client; null if it is malformed.</summary>
    internal static ClientVersion? Parse(ReadOnlySpan<byte> bytes)
    {
        if (bytes.IsEmpty)
        {
            return new ClientVersion();
        }

        if (!DeltaEnvelope.TryOpen(bytes, DeltaEnvelope.Version, out DeltaSubject subject, out ByteReader body))
        {
            return null;
        }

        var version = new ClientVersion { Subject = subject };
        return version.Vector.TryRead(ref body) && version.TryReadRanges(ref body) && version.TryReadPending(ref body)
            && body.IsAtEnd
            ? version
            : null;
    }

    /// <summary>Folding rewrites a counter's entries in place. All others are identified by their dot.</summary>
    internal static ulong HashOf(DotStore store, int slot) => StateHash.Of(
        ClientChange.IsCounter(store.Objects[store[slot].Object].Kind) ? store.ValueOf(slot) : "-"u8, store[slot].Dot);

    /// <summary>Divides all entries of a store into ranges.</summary>
    internal static List<HashedRange> RangesOf(DotStore store)
    {
        List<int> slots = StateDelta.SlotsByDot(store, 0);
        int size = int.Max(RangeEntriesMin, (slots.Count / RangesMax) + 1);
        var ranges = new List<HashedRange>();
        ulong hash = 0;
        for (int i = 0; i < slots.Count; i++)
        {
            hash = unchecked(hash + HashOf(store, slots[i]));
            if (i == slots.Count - 1 || (i + 1) % size == 0)
            {
                ranges.Add(new HashedRange(i == slots.Count - 1 ? ulong.MaxValue : store[slots[i]].Dot, hash));
                hash = 0;
            }
        }

        return ranges;
    }

    /// <summary>Adds a store's open transaction to ranges that are not empty.</summary>
    internal static void Update(List<HashedRange> ranges, DotStore store)
    {
        foreach (int change in store.Changes)
        {
            int slot = change < 0 ? ~change : change;
            int at = ranges.FindIndex(range => range.Last >= store[slot].Dot);
            ulong hash = unchecked(change < 0 ? 0 - HashOf(store, slot) : HashOf(store, slot));
            ranges[at] = ranges[at] with { Hash = unchecked(ranges[at].Hash + hash) };
        }
    }

    internal bool BelongsTo(DeltaSubject subject) => Subject.Name is null || Subject.Matches(subject);

    internal byte[] ToBytes()
    {
        ByteBuffer target = DeltaEnvelope.Begin(DeltaEnvelope.Version, Subject);
        Vector.Write(target);
        target.Varint((ulong)Ranges.Count);
        for (int i = 0; i < Ranges.Count; i++)
        {
            target.Varint(Ranges[i].Last - (i == 0 ? 0 : Ranges[i - 1].Last));
            BinaryPrimitives.WriteUInt64LittleEndian(target.Take(sizeof(ulong)), Ranges[i].Hash);
        }

        target.Varint((ulong)Pending.Count);
        foreach ((ulong writer, ulong timestamp) in Pending)
        {
            new ChangeId(writer, timestamp).Write(target);
        }

        return DeltaEnvelope.End(target);
    }

    private bool TryReadRanges(scoped ref ByteReader source)
    {
        bool read = source.TryCount(RangesMax, sizeof(ulong) + 1, out int count);
        ulong last = 0;
        for (int i = 0; i < count && read; i++)
        {
            read = source.TryVarint(out ulong gap) & source.TryTake(sizeof(ulong), out ReadOnlySpan<byte> hash)
                && gap > 0 && gap <= ulong.MaxValue - last;
            if (read)
            {
                last += gap;
                Ranges.Add(new HashedRange(last, BinaryPrimitives.ReadUInt64LittleEndian(hash)));
            }
        }

        return read && (count == 0 || last == ulong.MaxValue);
    }

    private bool TryReadPending(scoped ref ByteReader source)
    {
        bool read = source.TryCount(int.MaxValue, ChangeId.BytesMin, out int count);
        for (int i = 0; i < count && read; i++)
        {
            read = ChangeId.TryRead(ref source, out ChangeId id) && Pending.TryAdd(id.Writer, id.Timestamp);
        }

        return read;
    }
}
