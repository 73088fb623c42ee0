using System;
using System.Buffers.Binary;
using System.Collections.Generic;
using CoreEngine.Model;
using CoreEngine.Protocol.Time;

namespace CoreEngine.Protocol.Crdt.Clients;

/// <summary>What a document knows about a client's change.</summary>
internal enum ChangeStatus : byte
{
    New,

    Applied,

    /// <summary>It is older than the ledger remembers, so it may have been applied.</summary>
    Expired,
}

/// <summary>Records the last applied change of each client session, in a hidden object of the document.</summary>
/// <remarks>
/// The entries are tombstones of a two-phase set, which every version replicates but never folds or shows. The element
/// is the writer and the value its last timestamp. Writer 0 holds the latest timestamp that was evicted. A refused
/// change also leaves <c>writer | timestamp</c> with the value <c>timestamp | u8 refusal code</c>, evicted likewise.
/// </remarks>
internal static class ClientLedger
{
    /// <summary>A session is remembered for at least this long after its last change.</summary>
    internal const ulong RetentionMs = 30UL * 24 * 60 * 60 * 1000;

    /// <summary>Old sessions are looked for whenever the ledger has grown to a multiple of this.</summary>
    internal const int SweepEvery = 1024;

    private const int SweptMax = 4 * SweepEvery;
    private const ObjectKind Kind = ObjectKind.TwoPhaseSet;

    /// <summary>Not UTF-8, so that no application can name it.</summary>
    private static ReadOnlySpan<byte> Name => [0xFF];

    /// <summary>The ledger's path in the document with this path, which may be empty.</summary>
    internal static byte[] PathUnder(ReadOnlySpan<byte> root) => ObjectPath.Join(root, [1, (byte)Kind, 1, .. Name]);

    /// <summary>The ledger's row; -1 if it is empty.</summary>
    /// <param name="root">The document's row, or -1.</param>
    internal static int Find(DotStore store, int root) => root < 0 ? -1 : store.Objects.Find(root, Kind, Name);

    internal static bool Is(ObjectTable objects, int row) =>
        objects[row].Kind == Kind && objects.NameOf(row).SequenceEqual(Name);

    internal static ChangeStatus StatusOf(DotStore store, int ledger, ChangeId id) =>
        StatusOf(id, LastOf(store, ledger, id.Writer), LastOf(store, ledger, 0));

    /// <summary>Copies what the ledger knows of some writers, for use on another thread.</summary>
    internal static Func<ChangeId, ChangeStatus> Extract(DotStore store, int ledger, HashSet<ulong> writers)
    {
        var last = new Dictionary<ulong, ulong>(writers.Count);
        foreach (ulong writer in writers)
        {
            last[writer] = LastOf(store, ledger, writer);
        }

        ulong forgotten = LastOf(store, ledger, 0);
        return id => StatusOf(id, last[id.Writer], forgotten);
    }

    /// <summary>Raises a vector, if any, to the events that wrote the ledger's entries among some slots.</summary>
    internal static void CoverEntries(DocumentState state, int root, List<int> slots, VersionVector? events)
    {
        int ledger = Find(state.Store, root);
        for (int i = 0; events is not null && ledger >= 0 && i < slots.Count; i++)
        {
            // The control group has stored the events of actor 0, and every member has the stable ones.
            ref readonly DotEntry entry = ref state.Store[slots[i]];
            if (entry.Object == ledger && new Dot(entry.Dot) is { Actor: > 0 } dot && !state.Stable.Covers(dot.Value))
            {
                events[dot.Actor] = ulong.Max(events[dot.Actor], dot.Sequence);
            }
        }
    }

    /// <summary>Records a change, and forgets old sessions if it begins a new one.</summary>
    internal static void Record(Mutation mutation, int ledger, ChangeId id)
    {
        bool isNewSession = LastOf(mutation.Store, ledger, id.Writer) == 0;
        int sessions = mutation.Store.Objects[ledger].Entries;
        if (isNewSession && sessions > 0 && sessions % SweepEvery == 0 && !mutation.IsTentative)
        {
            Sweep(mutation, ledger);
        }

        Write(mutation, ledger, id);
    }

    /// <summary>Records why a change was recorded without its effects.</summary>
    internal static void RecordRefusal(Mutation mutation, int ledger, ChangeId id, byte code) =>
        mutation.Add(ledger, KeyOf(id), [.. KeyOf(id).AsSpan(sizeof(ulong)), code], mark: 1);

    /// <summary>Why a change in the ledger had no effect; None if it had, and DeltaExpired if that is unknown.
    /// </summary>
    internal static RefusalCode RefusalOf(DotStore store, int ledger, ChangeId id)
    {
        if (store.First(ledger, KeyOf(id)) is >= 0 and int slot && store.ValueOf(slot) is [.., byte code])
        {
            return (RefusalCode)code;
        }

        // A later change can keep the session through a sweep that evicts this one's refusal. A session that is itself
        // older than the sweep was recorded after it, with its refusals.
        ulong forgotten = LastOf(store, ledger, 0);
        return id.Timestamp <= forgotten && forgotten <= LastOf(store, ledger, id.Writer)
            ? RefusalCode.DeltaExpired
            : RefusalCode.None;
    }

    private static byte[] KeyOf(ChangeId id)
    {
        byte[] key = new byte[2 * sizeof(ulong)];
        BinaryPrimitives.WriteUInt64LittleEndian(key, id.Writer);
        BinaryPrimitives.WriteUInt64LittleEndian(key.AsSpan(sizeof(ulong)), id.Timestamp);
        return key;
    }

    private static ChangeStatus StatusOf(ChangeId id, ulong last, ulong forgotten) =>
        id.Timestamp <= last ? ChangeStatus.Applied
        : id.Timestamp <= forgotten ? ChangeStatus.Expired
        : ChangeStatus.New;

    private static void Sweep(Mutation mutation, int ledger)
    {
        DotStore store = mutation.Store;
        ulong now = HybridClock.MillisecondsOf(mutation.WriteTimestamp);
        var old = new List<(ulong Stamp, ulong Dot)>();
        for (int slot = store.FirstOf(ledger); slot >= 0; slot = store[slot].NextInObject)
        {
            ulong timestamp = NumberIn(store.ValueOf(slot));
            if (NumberIn(store.ElementOf(slot)) != 0 && HybridClock.MillisecondsOf(timestamp) + RetentionMs < now)
            {
                old.Add((timestamp, store[slot].Dot));
            }
        }

        old.Sort();
        int count = int.Min(old.Count, SweptMax);
        for (int i = 0; i < count; i++)
        {
            mutation.Remove(store.Find(old[i].Dot));
        }

        if (count > 0)
        {
            Write(mutation, ledger, new ChangeId(0, ulong.Max(old[count - 1].Stamp, LastOf(store, ledger, 0))));
        }
    }

    private static void Write(Mutation mutation, int ledger, ChangeId id)
    {
        Span<byte> entry = KeyOf(id);
        mutation.RemoveAll(ledger, entry[..sizeof(ulong)]);
        mutation.Add(ledger, entry[..sizeof(ulong)], entry[sizeof(ulong)..], mark: 1);
    }

    private static ulong LastOf(DotStore store, int ledger, ulong writer)
    {
        Span<byte> element = stackalloc byte[sizeof(ulong)];
        BinaryPrimitives.WriteUInt64LittleEndian(element, writer);
        ulong last = 0;
        for (int slot = ledger < 0 ? -1 : store.First(ledger, element); slot >= 0; slot = store.Next(slot))
        {
            last = ulong.Max(last, NumberIn(store.ValueOf(slot)));
        }

        return last;
    }

    private static ulong NumberIn(ReadOnlySpan<byte> bytes) =>
        BinaryPrimitives.TryReadUInt64LittleEndian(bytes, out ulong number) ? number : 0;
}
