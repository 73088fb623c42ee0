using System.Collections.Generic;
using CoreEngine.Model;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt.Clients;

/// <summary>A client's unconfirmed changes, applied in ID order on top of the confirmed entries.</summary>
/// <remarks>They take the dots of actor 0 beyond the state's vector, which does not advance. They are undone before
/// the confirmed entries change or an earlier change arrives, so clients with the same changes have the same entries.
/// </remarks>
internal sealed class PendingChanges(DocumentState state, Mutation mutation)
{
    private static readonly byte[] LedgerPath = ClientLedger.PathUnder(default);

    private readonly List<Applied> _applied = [];
    private readonly ByteBuffer _removed = new(256);

    internal int Count => _applied.Count;

    internal long Bytes { get; private set; }

    /// <summary>The first sequence of actor 0 that no pending change uses.</summary>
    internal ulong NextSequence => _applied.Count == 0 ? state.Vector[0] + 1 : _applied[^1].End;

    internal ChangeId Last => _applied.Count == 0 ? default : _applied[^1].Change.Id;

    internal ClientChange this[int index] => _applied[index].Change;

    /// <summary>
    /// Applies a change that sorts after all others. If it is refused here, it has no effect for now.
    /// </summary>
    internal OperationRefusal Push(ClientChange change)
    {
        ulong first = NextSequence;
        OperationRefusal refusal = Apply(change, first);
        if (refusal != OperationRefusal.None)
        {
            bool isRecorded = Apply(change.WithoutSteps(), first) == OperationRefusal.None;
            Invariant.Holds(isRecorded);
        }

        _applied.Add(new Applied(change, first + (ulong)mutation.Count, RemovedEntries(first)));
        Bytes += change.Bytes.Length;
        state.Store.Commit();

        // A client never folds, and the list would grow with every redo.
        state.Store.Marked.Clear();
        return refusal;
    }

    /// <summary>Undoes the changes that sort after an ID, and returns them, newest first.</summary>
    internal List<ClientChange> PopAfter(ChangeId id)
    {
        var undone = new List<ClientChange>();
        DotStore store = state.Store;
        while (_applied.Count > 0 && ChangeId.Compare(_applied[^1].Change.Id, id) > 0)
        {
            Applied last = _applied[^1];
            _applied.RemoveAt(_applied.Count - 1);
            for (ulong sequence = last.End - 1; sequence >= NextSequence; sequence--)
            {
                _ = store.Remove(new Dot(0, sequence).Value);
            }

            var entries = new StateReader(store);
            var source = new ByteReader(last.Removed);
            while (!source.IsAtEnd)
            {
                bool read = entries.TryRead(ref source);
                Invariant.Holds(read);
            }

            entries.End();
            Bytes -= last.Change.Bytes.Length;
            undone.Add(last.Change);
        }

        return undone;
    }

    private OperationRefusal Apply(ClientChange change, ulong first)
    {
        ObjectTable objects = state.Store.Objects;
        int ledger = objects.Open(LedgerPath);
        objects.Hold(ledger);
        mutation.Begin(0, first, change.Id.Timestamp);
        OperationRefusal refusal = ClientChangeRule.Apply(mutation, state.Types, change, ledger, new(mutation, change));
        if (refusal != OperationRefusal.None)
        {
            state.Store.RollBack();
        }

        objects.Release(ledger);
        return refusal;
    }

    /// <summary>Encodes the older entries that the open transaction has removed.</summary>
    private byte[] RemovedEntries(ulong first)
    {
        DotStore store = state.Store;
        StateWriter? writer = null;
        _removed.Clear();
        foreach (int change in store.Changes)
        {
            if (change < 0 && new Dot(store[~change].Dot) is var dot && (dot.Actor != 0 || dot.Sequence < first))
            {
                writer ??= new StateWriter(store.Objects);
                writer.Write(_removed, store[~change], store.BytesOf(store[~change]));
            }
        }

        return _removed.Written.ToArray();
    }

    /// <param name="End">The sequence after its last one.</param>
    /// <param name="Removed">The entries to restore when it is undone.</param>
    private readonly record struct Applied(ClientChange Change, ulong End, byte[] Removed);
}
