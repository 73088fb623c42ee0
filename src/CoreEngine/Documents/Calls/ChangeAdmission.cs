using System;
using CoreEngine.Context;
using CoreEngine.IO;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Clients;
using CoreEngine.Protocol.Crdt.Sequences;
using CoreEngine.Protocol.Crdt.Text;
using CoreEngine.Protocol.Crdt.Types;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Documents;

/// <summary>Refuses the changes that add data while memory is full.</summary>
internal static class ChangeAdmission
{
    /// <summary>Free blocks may have the wrong size for new values, so only this much of them counts.</summary>
    private const int ReusablePercentMax = 15;

    /// <summary>From these loads, the doubling of a document's table counts for health and then for refusals. The rest
    /// of the table is left to changes in flight.</summary>
    private const double WarningLoad = 0.75;
    private const double RefusalLoad = 0.875;

    private const int GateWaitMs = 100;

    internal static Refusal Check(Document document, DocumentChange change)
    {
        if (document.Replication.Loop.Shard.Options.Budget is not { } budget)
        {
            return default;
        }

        DotStore store = document.State.Store;
        (long tableBytes, double load) = store.Table;
        Refusal refusal = document.Control.CheckMemory(change.Operations.Length);
        int doubled = load < WarningLoad ? 0 : budget.Forecast(tableBytes);
        if (load >= RefusalLoad && doubled >= HeapBudget.FullPercent)
        {
            refusal = new Refusal(RefusalCode.MemoryFull, document.Control.Replica, (ulong)doubled);
        }

        if (refusal.Code == RefusalCode.None || change.FreesMemory || OnlyDeletes(document, [], change.Operations))
        {
            return default;
        }

        if (store.RetiredCount > 0)
        {
            document.Replication.Machine.IsShortOfMemory = true;
            document.Replication.WakeFromAnyThread();
        }

        // A document keeps the space of deleted entries for new ones, so the heap does not show it as free.
        long free = store.Arena.BytesReserved - store.Arena.BytesInUse + (long)(tableBytes * (RefusalLoad - load));
        int reusable = int.Clamp(budget.PercentOf(free), 0, ReusablePercentMax);
        return (long)refusal.Second - reusable < HeapBudget.FullPercent ? default : refusal;
    }

    /// <param name="root">Where the operations' paths start.</param>
    private static bool OnlyDeletes(Document document, byte[] root, ReadOnlySpan<byte> operations)
    {
        var reader = new ByteReader(operations);
        bool deletes = true;
        while (deletes && Operation.TryRead(ref reader, out Operation step))
        {
            ObjectKind kind = ObjectPath.KindOf(step.Path);
            deletes = step.Code switch
            {
                OperationCode.Remove or (OperationCode)ClientStep.PutMark
                    when kind is ObjectKind.RemoveWinsSet or ObjectKind.DisableWinsFlag =>
                    HasEntry(document, ObjectPath.Join(root, step.Path), step.Element),
                (OperationCode)ClientStep.Put when kind == ObjectKind.Tree => SequenceEntries.IsPlacement(step.Element)
                    && SequenceEntries.ItemOf(step.Value[LwwRule.TimestampBytes..]) == SequenceEntries.Trash,
                OperationCode.Remove or OperationCode.Reset => true,
                OperationCode.Import =>
                    ClientChange.Parse(step.Value) is { } change && OnlyDeletes(document, document.Root, change.Steps),
                >= (OperationCode)ClientStep.PutMark and <= (OperationCode)ClientStep.HideKey => true,
                _ => kind == ObjectKind.Text && TextRule.OnlyDeletes(step.Value),
            };
        }

        return deletes;
    }

    /// <summary>Whether a tombstone would replace an entry. False if the state stays busy: the caller can retry.
    /// </summary>
    private static bool HasEntry(Document document, byte[] path, ReadOnlySpan<byte> element)
    {
        StateGate gate = document.Replication.Machine.Gate;
        if (!Ambient.SpinUntil(gate.TryEnterRead, GateWaitMs))
        {
            return false;
        }

        try
        {
            DotStore store = document.State.Store;
            return store.Objects.Find(path) is >= 0 and int row && store.First(row, element) >= 0;
        }
        finally
        {
            gate.ExitRead();
        }
    }
}
