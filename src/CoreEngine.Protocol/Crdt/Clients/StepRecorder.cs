using System;
using System.Buffers.Binary;
using System.Collections.Generic;
using CoreEngine.Protocol.Crdt.Types;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt.Clients;

/// <summary>Executes a client's operations with the ordinary rules and writes down their effects as steps.</summary>
/// <remarks>The caller begins the mutation and rolls it back afterwards.</remarks>
internal sealed class StepRecorder(DocumentState state, Mutation mutation)
{
    /// <summary>A part of a large removal. Its events fit an ordered change.</summary>
    private const int PartBytes = 16 * 1024;

    private readonly ByteBuffer _path = new(64);
    private readonly ByteBuffer _value = new(64);
    private readonly List<ulong> _dots = [];
    private readonly HashSet<int> _added = [];
    private readonly SortedDictionary<int, List<int>> _texts = [];
    private readonly byte[] _tag = new byte[sizeof(ulong)];
    private int _recorded;

    /// <summary>The size of the removals' steps since the last break.</summary>
    private int _partBytes;

    /// <summary>The ascending offsets in the steps at which a change can be divided. Only removals have them.</summary>
    internal List<int> Breaks { get; } = [];

    private DotStore Store => state.Store;

    /// <param name="steps">Receives the steps.</param>
    /// <param name="results">Receives a zig-zag varint for each operation.</param>
    internal OperationRefusal Record(ReadOnlySpan<byte> operations, ChangeId id, ByteBuffer steps, ByteBuffer results)
    {
        BinaryPrimitives.WriteUInt64LittleEndian(_tag, StateHash.Mix(id.Writer, id.Timestamp));
        (_recorded, _partBytes, int otherBytes) = (0, 0, 0);
        Breaks.Clear();
        var reader = new ByteReader(operations);
        OperationRefusal refusal = OperationRefusal.None;
        while (refusal == OperationRefusal.None && !reader.IsAtEnd)
        {
            if (!Operation.TryRead(ref reader, out Operation operation))
            {
                return OperationRefusal.Malformed;
            }

            int row = Store.Objects.Open(operation.Path);
            Store.Objects.Hold(row);
            mutation.Object = row;
            (int start, mutation.HasReset) = (steps.Length, false);
            refusal = Record(operation, steps, out long result);
            otherBytes += mutation.HasReset ? operation.Value.Length : steps.Length - start;
            AddBreaks(steps, mutation.HasReset ? start : steps.Length);
            Store.Objects.Release(row);
            results.Varint(Varint.ZigZag(result));
            bool isTooLarge = mutation.IsOverLimit || otherBytes > ClientChange.BytesMax;
            refusal = refusal == OperationRefusal.None && isTooLarge ? OperationRefusal.TooLarge : refusal;
        }

        return refusal;
    }

    private void AddBreaks(ByteBuffer steps, int start)
    {
        var reader = new ByteReader(steps.Written[start..]);
        for (int at = 0; Operation.TryRead(ref reader, out _); at = reader.Position)
        {
            if (_partBytes >= PartBytes)
            {
                Breaks.Add(start + at);
                _partBytes = 0;
            }

            _partBytes += reader.Position - at;
        }
    }

    private OperationRefusal Record(in Operation operation, ByteBuffer steps, out long result)
    {
        result = 0;
        if (BoundedCounterRule.UsesRights(operation))
        {
            return OperationRefusal.TooFewRights;
        }

        int row = mutation.Object;
        bool isReplayed = ClientChange.IsReplayed(operation.Code);
        if (isReplayed && UpdateWinsRule.IsHidden(Store, row))
        {
            // Recorded separately, because the effects of the operation on its own object are left out below.
            UpdateWinsRule.ClearHidden(mutation, row);
            if (!TryWriteEffects(operation.Path, skipped: -1, steps))
            {
                return OperationRefusal.NeedsOrder;
            }
        }

        OperationRefusal refusal = TypeRules.Execute(mutation, state.Types, operation, out result);
        mutation.End();
        if (refusal != OperationRefusal.None)
        {
            return refusal;
        }

        if (isReplayed)
        {
            Operation.Write(steps, operation.Code, operation.Path, operation.Element, operation.Value);
        }

        return TryWriteEffects(operation.Path, isReplayed ? row : -1, steps)
            ? OperationRefusal.None
            : OperationRefusal.NeedsOrder;
    }

    /// <summary>Writes the removals and then the additions since the last call.</summary>
    /// <param name="skipped">An object whose entries are left out.</param>
    /// <returns>False if a bounded counter was reset.</returns>
    private bool TryWriteEffects(ReadOnlySpan<byte> path, int skipped, ByteBuffer steps)
    {
        IReadOnlyList<int> changes = Store.Changes;
        _dots.Clear();
        _added.Clear();
        _texts.Clear();
        for (int i = _recorded; i < changes.Count; i++)
        {
            int slot = changes[i] < 0 ? ~changes[i] : changes[i];
            int row = Store[slot].Object;
            if (row != skipped && Store.Objects[row].Kind == ObjectKind.BoundedCounter)
            {
                return false;
            }

            if (row != skipped && !(changes[i] < 0 ? _added.Remove(slot) : _added.Add(slot)))
            {
                WriteRemoval(slot, steps);
            }
        }

        foreach (List<int> text in _texts.Values)
        {
            TextRemoval.Write(Store, text, StateHash.Of(_tag, (ulong)_recorded), steps);
        }

        WriteDots(path, steps);
        for (; _recorded < changes.Count; _recorded++)
        {
            if (_added.Contains(changes[_recorded]))
            {
                WriteAddition(changes[_recorded], steps);
            }
        }

        return true;
    }

    private void WriteRemoval(int slot, ByteBuffer steps)
    {
        if (ClientChange.IsCounter(Store.Objects[Store[slot].Object].Kind))
        {
            // The reset's tombstone says what was removed.
            return;
        }

        if (Store.Objects[Store[slot].Object].Kind == ObjectKind.Text)
        {
            _ = _texts.TryAdd(Store[slot].Object, []);
            _texts[Store[slot].Object].Add(slot);
            return;
        }

        if (state.Vector.Covers(Store[slot].Dot))
        {
            _dots.Add(Store[slot].Dot);
            return;
        }

        Span<byte> match = stackalloc byte[2 * sizeof(ulong)];
        BinaryPrimitives.WriteUInt64LittleEndian(match, EntryContent.HashOf(Store, slot, _tag));
        BinaryPrimitives.WriteUInt64LittleEndian(match[sizeof(ulong)..], EntryContent.TimestampOf(Store, slot));
        Write(ClientStep.DropMatch, slot, match, steps);
    }

    private void WriteDots(ReadOnlySpan<byte> path, ByteBuffer steps)
    {
        _dots.Sort();
        _value.Clear();
        for (int i = 0; i < _dots.Count; i++)
        {
            _value.Varint(_dots[i] - (_value.Length == 0 ? 0 : _dots[i - 1]));
            if (_value.Length >= PartBytes || i == _dots.Count - 1)
            {
                Operation.Write(steps, (OperationCode)ClientStep.Drop, path, default, _value.Written);
                _value.Clear();
            }
        }
    }

    private void WriteAddition(int slot, ByteBuffer steps)
    {
        ObjectKind kind = Store.Objects[Store[slot].Object].Kind;
        if (kind != ObjectKind.UpdateWinsMap)
        {
            ClientStep step = ClientChange.IsCounter(kind) ? ClientStep.ResetCounter
                : Store[slot].Mark == 0 ? ClientStep.Put
                : ClientStep.PutMark;
            Write(step, slot, EntryContent.IsTagged(kind) ? _tag : Store.ValueOf(slot), steps);
            return;
        }

        _value.Clear();
        foreach (int hidden in EntryContent.Under(Store, Store[slot].Object, Store.ElementOf(slot)))
        {
            if (Store[hidden].Mark == 0 && !state.Vector.Covers(Store[hidden].Dot))
            {
                ulong hash = EntryContent.HashOf(Store, hidden, _tag);
                BinaryPrimitives.WriteUInt64LittleEndian(_value.Take(sizeof(ulong)), hash);
            }

            int row = Store[hidden].Object;
            if (Store.Objects[row].Kind == ObjectKind.Text && hidden == Store.FirstOf(row))
            {
                BinaryPrimitives.WriteUInt64LittleEndian(_value.Take(sizeof(ulong)), TextRemoval.HashOf(Store, row));
            }
        }

        Write(ClientStep.HideKey, slot, _value.Written, steps);
    }

    private void Write(ClientStep step, int slot, ReadOnlySpan<byte> value, ByteBuffer steps)
    {
        _path.Clear();
        Store.Objects.WritePath(Store[slot].Object, _path);
        Operation.Write(steps, (OperationCode)step, _path.Written, Store.ElementOf(slot), value);
    }
}
