using System;
using System.Buffers.Binary;
using System.Collections.Generic;
using CoreEngine.Protocol.Crdt.Custom;
using CoreEngine.Protocol.Crdt.Sequences;
using CoreEngine.Protocol.Crdt.Types;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt.Clients;

/// <summary>The element of <see cref="OperationCode.Import"/>, which may be left out. A second byte is the
/// refusal code of a change whose steps were removed.</summary>
[Flags]
internal enum ImportMode : byte
{
    None = 0,

    EvenIfExpired = 1,

    /// <summary>Increments need no order. Two replicas may then both count them.</summary>
    CountsLocally = 2,
}

/// <summary>Applies a client's change as events of the executing actor.</summary>
/// <remarks>Because the events are new, they follow every cut, however long the client was offline.</remarks>
internal static class ClientChangeRule
{
    /// <summary>Added to the result of an import that left out a removal of a text (see
    /// <see cref="TextRemoval.Protects"/>) or a move of a purged node.</summary>
    internal const long Partial = 1L << 32;

    /// <summary>Executes <see cref="OperationCode.Import"/> on the ledger. The result is 1 unless the change was
    /// applied before.</summary>
    internal static OperationRefusal Execute(
        Mutation mutation, ObjectTypes types, in Operation operation, out long result)
    {
        result = 0;
        DotStore store = mutation.Store;
        int ledger = mutation.Object;
        if (ClientChange.Parse(operation.Value) is not { } change || !ClientLedger.Is(store.Objects, ledger))
        {
            return OperationRefusal.Malformed;
        }

        ChangeStatus status = ClientLedger.StatusOf(store, ledger, change.Id);
        if (status == ChangeStatus.Applied)
        {
            return OperationRefusal.None;
        }

        ImportMode mode = operation.Element.IsEmpty ? ImportMode.None : (ImportMode)operation.Element[0];
        if (status == ChangeStatus.Expired && !mode.HasFlag(ImportMode.EvenIfExpired))
        {
            return OperationRefusal.Expired;
        }

        foreach (ChangeId parent in change.Parents)
        {
            if (ClientLedger.StatusOf(store, ledger, parent) == ChangeStatus.New)
            {
                return OperationRefusal.OutOfOrder;
            }
        }

        if (operation.Element is [_, not 0 and byte refusal])
        {
            ClientLedger.RecordRefusal(mutation, ledger, change.Id, refusal);
        }

        TextRemoval? texts = mutation.IsLegacy ? null : new(mutation, change);
        bool losesMove = MovesPurgedNode(mutation, store.Objects[ledger].Parent, change);
        OperationRefusal outcome = change.NeedsOrderIn(mode) && mutation.Actor != 0
            ? OperationRefusal.NeedsOrder
            : Apply(mutation, types, change, ledger, texts);
        result = losesMove || texts is { HasProtected: true } ? 1 + Partial : 1;
        return outcome;
    }

    /// <summary>Applies the steps and records the change, without checking the ledger.</summary>
    internal static OperationRefusal Apply(
        Mutation mutation, ObjectTypes types, ClientChange change, int ledger, TextRemoval? texts)
    {
        ObjectTable objects = mutation.Store.Objects;
        var reader = new ByteReader(change.Steps);
        var sequences = new SortedDictionary<ulong, (int Row, int Writes)>();
        OperationRefusal refusal = OperationRefusal.None;
        while (refusal == OperationRefusal.None && Operation.TryRead(ref reader, out Operation step))
        {
            int row = Open(objects, objects[ledger].Parent, step.Path);
            if (row < 0)
            {
                return OperationRefusal.Malformed;
            }

            objects.Hold(row);
            mutation.Object = row;
            refusal = ApplyStep(mutation, types, change, step, ledger, texts);
            if (SequenceEntries.IsSequence(objects[row].Kind) && (ClientStep)step.Code == ClientStep.Put)
            {
                // The new entry keeps the row until the transaction ends.
                sequences[objects[row].Path] = (row, sequences.GetValueOrDefault(objects[row].Path).Writes + 1);
            }

            objects.Release(row);
        }

        if (refusal == OperationRefusal.None)
        {
            foreach ((int row, int writes) in sequences.Values)
            {
                SequenceGarbage.Collect(mutation, row, writes);
            }

            ClientLedger.Record(mutation, ledger, change.Id);
        }

        return refusal;
    }

    /// <summary>Whether a change moves a node that the tree no longer has, and neither writes nor removes it.
    /// </summary>
    private static bool MovesPurgedNode(Mutation mutation, int root, ClientChange change)
    {
        DotStore store = mutation.Store;
        Dictionary<(ulong Tree, long Node), bool>? isLost = null;
        var reader = new ByteReader(mutation.IsLegacy ? default : change.Steps);
        while (Operation.TryRead(ref reader, out Operation step))
        {
            if ((ClientStep)step.Code == ClientStep.Put && ObjectPath.KindOf(step.Path) == ObjectKind.Tree
                && Open(store.Objects, root, step.Path) is >= 0 and int row)
            {
                store.Objects.Hold(row);
                (ulong Tree, long Node) key = (store.Objects[row].Path, SequenceEntries.ItemOf(step.Element));
                isLost ??= [];
                isLost[key] = isLost.GetValueOrDefault(key, true) && SequenceEntries.IsPlacement(step.Element)
                    && SequenceEntries.ItemOf(step.Value[LwwRule.TimestampBytes..]) != SequenceEntries.Trash
                    && SequenceEntries.Find(store, row, key.Node, isPlacement: false) < 0;
                store.Objects.Release(row);
            }
        }

        return isLost?.ContainsValue(true) == true;
    }

    /// <summary>Opens a path that starts at the document's row; -1 if it would be too deep.</summary>
    private static int Open(ObjectTable objects, int root, ReadOnlySpan<byte> path)
    {
        int depth = path[0];
        for (int at = root; at != 0; at = objects[at].Parent)
        {
            depth++;
        }

        var reader = new ByteReader(path[1..]);
        int row = depth <= CrdtLimits.DepthMax ? root : -1;
        while (row >= 0 && reader.TryByte(out byte kind)
            && reader.TryBytes(CrdtLimits.NameBytesMax, out ReadOnlySpan<byte> name))
        {
            row = objects.Open(row, (ObjectKind)kind, name);
        }

        return row;
    }

    private static OperationRefusal ApplyStep(
        Mutation mutation, ObjectTypes types, ClientChange change, in Operation step, int ledger, TextRemoval? texts)
    {
        switch ((ClientStep)step.Code)
        {
            case ClientStep.Put:
            case ClientStep.PutMark:
                Put(mutation, step);
                break;
            case ClientStep.Drop when step.Value.IsEmpty:
                texts?.DropIfEmpty();
                break;
            case ClientStep.Drop:
                Drop(mutation, step.Value, ledger, texts);
                break;
            case ClientStep.DropMatch:
                DropMatch(mutation, change, step, texts);
                break;
            case ClientStep.ResetCounter:
                ClientCounterReset.Apply(mutation, step.Value);
                break;
            case ClientStep.HideKey:
                HideKey(mutation, change, step, texts);
                break;
            default:
                return TypeRules.ExecuteHere(mutation, types, step, out _);
        }

        return OperationRefusal.None;
    }

    private static void Put(Mutation mutation, in Operation step)
    {
        ByteBuffer value = mutation.Scratch;
        value.Clear();
        value.Raw(step.Value);
        if (EntryContent.HasTimestamp(mutation.Store.Objects[mutation.Object].Kind))
        {
            // Other replicas would refuse a timestamp from a client whose clock is ahead.
            ulong timestamp = ulong.Min(LwwRule.TimestampOf(step.Value), mutation.WriteTimestamp);
            BinaryPrimitives.WriteUInt64LittleEndian(value.Open(0, LwwRule.TimestampBytes), timestamp);
            mutation.UsedTimestamp = ulong.Max(mutation.UsedTimestamp, timestamp);
        }

        byte mark = (ClientStep)step.Code == ClientStep.PutMark ? (byte)1 : (byte)0;
        if (mutation.Store.Objects[mutation.Object].Kind == ObjectKind.Tree && !mutation.IsLegacy)
        {
            SequenceGarbage.AddFromClient(mutation, step.Element, value.Written);
            return;
        }

        mutation.Add(mutation.Object, step.Element, value.Written, mark);
    }

    private static void Drop(Mutation mutation, ReadOnlySpan<byte> gaps, int ledger, TextRemoval? texts)
    {
        var reader = new ByteReader(gaps);
        for (ulong dot = 0; reader.TryVarint(out ulong gap);)
        {
            dot = unchecked(dot + gap);
            int slot = mutation.Store.Find(dot);
            if (slot >= 0 && MayDrop(mutation.Store.Objects, mutation.Store[slot].Object, ledger)
                && texts?.Protects(mutation.Store[slot].Object) != true)
            {
                mutation.Remove(slot);
            }
        }
    }

    /// <summary>Several documents can share a store, and counters are only ever reset.</summary>
    private static bool MayDrop(ObjectTable objects, int row, int ledger)
    {
        int root = objects[ledger].Parent;
        int at = objects[row].Parent;
        while (at != root && at != 0)
        {
            at = objects[at].Parent;
        }

        return at == root && row != ledger && !IsCounted(objects[row].Kind);
    }

    private static bool IsCounted(ObjectKind kind) =>
        ClientChange.IsCounter(kind) || kind == ObjectKind.BoundedCounter;

    private static void DropMatch(Mutation mutation, ClientChange change, in Operation step, TextRemoval? texts)
    {
        DotStore store = mutation.Store;
        ObjectKind kind = store.Objects[mutation.Object].Kind;
        ulong hash = BinaryPrimitives.ReadUInt64LittleEndian(step.Value);
        ulong timestamp = BinaryPrimitives.ReadUInt64LittleEndian(step.Value[sizeof(ulong)..]);
        List<ulong> dots = mutation.Dots;
        dots.Clear();
        bool isKept = IsCounted(kind) || texts?.Protects(mutation.Object) == true;
        int slot = isKept ? -1 : store.First(mutation.Object, step.Element);
        for (; slot >= 0; slot = store.Next(slot))
        {
            if (!change.HasSeen(store[slot].Dot) && EntryContent.HashOf(store, slot) == hash
                && EntryContent.TimestampOf(store, slot) <= timestamp)
            {
                dots.Add(store[slot].Dot);
            }
        }

        // Several matches are one write that was imported at two replicas, unless the kind has nothing to tell equal
        // writes apart.
        dots.Sort();
        bool areDistinct = kind is ObjectKind.MvRegister or ObjectKind.MaxRegister or ObjectKind.MinRegister
            or >= ObjectKind.Custom;
        for (int i = 0; i < (areDistinct ? int.Min(dots.Count, 1) : dots.Count); i++)
        {
            mutation.Remove(store.Find(dots[i]));
        }
    }

    /// <summary>Removes the key unless something under it is concurrent with the change.</summary>
    private static void HideKey(Mutation mutation, ClientChange change, in Operation step, TextRemoval? texts)
    {
        var seen = new HashSet<ulong>();
        for (int at = 0; at < step.Value.Length; at += sizeof(ulong))
        {
            _ = seen.Add(BinaryPrimitives.ReadUInt64LittleEndian(step.Value[at..]));
        }

        DotStore store = mutation.Store;
        foreach (int slot in EntryContent.Under(store, mutation.Object, step.Element))
        {
            if (store[slot].Mark == 0 && !change.HasSeen(store[slot].Dot)
                && !seen.Contains(EntryContent.HashOf(store, slot)) && texts?.ShowsOnly(seen, slot) != true)
            {
                return;
            }
        }

        // A refusal changes nothing: the key stays, as it does after a concurrent change.
        _ = UpdateWinsRule.Remove(mutation, step.Element, out _);
    }
}
