using System;
using CoreEngine.Context;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Clients;
using CoreEngine.Protocol.Crdt.Text;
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

        if (refusal.Code == RefusalCode.None || change.FreesMemory || OnlyDeletes(change.Operations))
        {
            return default;
        }

        // A document keeps the space of deleted entries for new ones, so the heap does not show it as free.
        long free = store.Arena.BytesReserved - store.Arena.BytesInUse + (long)(tableBytes * (RefusalLoad - load));
        int reusable = int.Clamp(budget.PercentOf(free), 0, ReusablePercentMax);
        return (long)refusal.Second - reusable < HeapBudget.FullPercent ? default : refusal;
    }

    private static bool OnlyDeletes(ReadOnlySpan<byte> operations)
    {
        var reader = new ByteReader(operations);
        bool deletes = true;
        while (deletes && Operation.TryRead(ref reader, out Operation step))
        {
            deletes = step.Code switch
            {
                OperationCode.Remove or OperationCode.Reset => true,
                OperationCode.Import => ClientChange.Parse(step.Value) is { } change && OnlyDeletes(change.Steps),
                >= (OperationCode)ClientStep.PutMark and <= (OperationCode)ClientStep.HideKey => true,
                _ => ObjectPath.KindOf(step.Path) == ObjectKind.Text && TextRule.OnlyDeletes(step.Value),
            };
        }

        return deletes;
    }
}
