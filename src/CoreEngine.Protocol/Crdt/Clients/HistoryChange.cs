using System;
using System.Collections.Generic;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt.Sequences;
using CoreEngine.Protocol.Crdt.Types;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt.Clients;

/// <summary>Rewrites pending changes for the whole state of another history, where a dot can name anything.</summary>
/// <remarks>A change keeps its ID, so the new history's ledger decides whether it has been applied.</remarks>
internal sealed class HistoryChange
{
    private readonly DotStore _before;
    private readonly DotStore _after;

    /// <summary>The client already had every entry of the new state that this vector covers.</summary>
    private readonly VersionVector _known;

    /// <summary>The rows of the old state with an entry that the new one lacks.</summary>
    private readonly HashSet<int> _altered;

    internal HistoryChange(DotStore before, StateDelta after)
    {
        (_before, _after, _known) = (before, after.Entries, new VersionVector(after.To));
        foreach (int slot in StateDelta.SlotsByDot(_after, 0))
        {
            var dot = new Dot(_after[slot].Dot);
            _known[dot.Actor] = ulong.Min(_known[dot.Actor], IsShared(dot.Value) ? ulong.MaxValue : dot.Sequence - 1);
        }

        List<int> lost = StateDelta.SlotsByDot(before, 0).FindAll(slot => !IsShared(before[slot].Dot));
        _altered = [.. lost.ConvertAll(slot => before[slot].Object)];
    }

    /// <summary>Whether the old state shows something that the new one lacks. The ledger shows nothing.</summary>
    internal bool LosesEntries => _altered.Count > (_altered.Contains(ClientLedger.Find(_before, 0)) ? 1 : 0);

    /// <summary>Leaves out whatever could affect an entry that the change's writer never saw.</summary>
    /// <param name="isExact">False if the change referred to something that the new history lacks.</param>
    internal ClientChange Carry(ClientChange change, out bool isExact)
    {
        VersionVector basis = ClientChange.BasisOf([change]);
        bool keepsBasis = _known.Includes(basis);
        basis.Meet(_known);
        var target = new ByteBuffer(change.Bytes.Length);
        ClientChange.WriteHead(target, change.Id, change.Parents, basis);
        isExact = true;
        for (var steps = new ByteReader(change.Steps); Operation.TryRead(ref steps, out Operation step);)
        {
            isExact &= (ClientStep)step.Code == ClientStep.Drop
                ? CarryDrop(step, target)
                : CarryOther(step, target) && (keepsBasis || (ClientStep)step.Code != ClientStep.HideKey);
        }

        return ClientChange.Parse(target.Written)!;
    }

    private bool CarryDrop(in Operation step, ByteBuffer target)
    {
        (var gaps, bool isExact) = (new ByteBuffer(step.Value.Length), true);
        var reader = new ByteReader(step.Value);
        for (ulong dot = 0, kept = 0; reader.TryVarint(out ulong gap);)
        {
            dot = unchecked(dot + gap);
            isExact &= IsShared(dot);
            if (IsShared(dot))
            {
                gaps.Varint(unchecked(dot - kept));
                kept = dot;
            }
        }

        Operation.Write(target, step.Code, step.Path, step.Element, gaps.Written);
        return isExact;
    }

    private bool CarryOther(in Operation step, ByteBuffer target)
    {
        (ObjectKind kind, byte[] value) = (ObjectPath.KindOf(step.Path), step.Value.ToArray());
        bool isAltered = _altered.Contains(_before.Objects.Find(step.Path));
        if (isAltered && (ClientStep)step.Code == ClientStep.ResetCounter)
        {
            // Its totals would take away increments that were made in the new history.
            return false;
        }

        if (kind == ObjectKind.Tree && (ClientStep)step.Code == ClientStep.Put
            && SequenceEntries.IsPlacement(step.Element) && HasParent(_before, step) && !HasParent(_after, step))
        {
            // Under a lost parent the node would be collected, so it goes to the root.
            value.AsSpan(LwwRule.TimestampBytes, sizeof(long)).Clear();
        }

        Operation.Write(target, step.Code, step.Path, step.Element, value);
        return !isAltered || kind is not (ObjectKind.Text or ObjectKind.Tree);
    }

    private static bool HasParent(DotStore store, in Operation move) => SequenceEntries.Find(
        store, store.Objects.Find(move.Path), SequenceEntries.ItemOf(move.Value[LwwRule.TimestampBytes..]), false) >= 0;

    private bool IsShared(ulong dot) => _before.Find(dot) is >= 0 and int mine
        && _after.Find(dot) is >= 0 and int theirs && _before[mine].Weight == _after[theirs].Weight;
}
