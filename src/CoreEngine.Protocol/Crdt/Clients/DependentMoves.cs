using System;
using System.Buffers.Binary;
using System.Collections.Generic;
using CoreEngine.Protocol.Crdt.Sequences;
using CoreEngine.Protocol.Crdt.Types;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt.Clients;

/// <summary>Lets the retry of a refused change bring back the tree nodes that later changes put under its own.
/// </summary>
/// <remarks>A replica moves such orphans to the trash, and soon forgets where they were.</remarks>
internal sealed class DependentMoves
{
    /// <summary>A change grows only to this size, so that a replica can still apply it.</summary>
    private const int BytesMax = 32 * 1024;

    /// <summary>Each node's last move, by its new parent.</summary>
    private readonly Dictionary<(string Tree, long Parent), List<Move>> _children = [];

    /// <param name="accepted">The changes that were pending with the refused ones, oldest first.</param>
    internal DependentMoves(List<ClientChange> accepted)
    {
        HashSet<(string Tree, long Node)> seen = [];
        List<Move> moves = [];
        accepted.ForEach(change => moves.AddRange(MovesOf(change)));
        moves.Reverse();
        foreach (Move move in moves.FindAll(move => seen.Add((move.Tree, move.Node))))
        {
            _ = _children.TryAdd((move.Tree, move.Parent), []);
            _children[(move.Tree, move.Parent)].Add(move);
        }
    }

    internal ClientChange AppendTo(ClientChange refused)
    {
        var bytes = new ByteBuffer(refused.Bytes.Length);
        bytes.Raw(refused.Steps);
        ChangeId id = refused.Id;
        List<Move> children = [];
        MovesOf(refused).ForEach(move => children.AddRange(_children.GetValueOrDefault((move.Tree, move.Node), [])));
        foreach (Move child in children)
        {
            if (ChangeId.Compare(child.Change, refused.Id) > 0 && bytes.Length + child.Step.Length <= BytesMax)
            {
                // A change holds no timestamp beyond its own.
                id = id with { Timestamp = ulong.Max(id.Timestamp, child.Change.Timestamp + 2) };
                bytes.Raw(child.Step);
            }
        }

        // A timestamp at its upper limit cannot be raised. The nodes then stay in the trash.
        VersionVector basis = ClientChange.BasisOf([refused]);
        ChangeId[] parents = id == refused.Id ? [] : [refused.Id with { Writer = WriterOfMoves(id) }];
        return ClientChange.Parse(ClientChange.Encode(id, parents, basis, bytes.Written)) ?? refused;
    }

    /// <summary>Separates a result of <see cref="AppendTo"/> into the refused change with its own ID, and the moves.
    /// Clients differ in the moves that they know, so only the first part is the same at all of them.</summary>
    /// <remarks>A retry has no use for the parents, so the only parent keeps the refused change's timestamp.</remarks>
    internal static (ClientChange Refused, ClientChange? Moves) Split(ClientChange change)
    {
        if (change.Parents is not [var mark] || mark.Writer != WriterOfMoves(change.Id))
        {
            return (change, null);
        }

        (var own, var moves) = (new ByteBuffer(change.Bytes.Length), new ByteBuffer(256));
        for (var steps = new ByteReader(change.Steps); Operation.TryRead(ref steps, out Operation step);)
        {
            bool isAppended = IsMove(step) && LwwRule.TimestampOf(step.Value) > mark.Timestamp;
            Operation.Write(isAppended ? moves : own, step.Code, step.Path, step.Element, step.Value);
        }

        return PartOf(change.Id with { Timestamp = mark.Timestamp }, own) is { } refused
            ? (refused, PartOf(change.Id with { Writer = mark.Writer }, moves))
            : (change, null);

        ClientChange? PartOf(ChangeId id, ByteBuffer steps) =>
            ClientChange.Parse(ClientChange.Encode(id, [], ClientChange.BasisOf([change]), steps.Written));
    }

    private static ulong WriterOfMoves(ChangeId refused) => StateHash.Mix(refused.Writer, 0) | 1;

    private static bool IsMove(in Operation step) => (ClientStep)step.Code == ClientStep.Put
        && ObjectPath.KindOf(step.Path) == ObjectKind.Tree && SequenceEntries.IsPlacement(step.Element);

    private static List<Move> MovesOf(ClientChange change)
    {
        List<Move> moves = [];
        for (var steps = new ByteReader(change.Steps); Operation.TryRead(ref steps, out Operation step);)
        {
            if (IsMove(step))
            {
                // The move to the trash takes the next timestamp. This one follows it, and precedes a user's later one.
                byte[] value = step.Value.ToArray();
                BinaryPrimitives.WriteUInt64LittleEndian(value, unchecked(LwwRule.TimestampOf(value) + 2));
                var repeated = new ByteBuffer(64);
                Operation.Write(repeated, step.Code, step.Path, step.Element, value);
                long node = SequenceEntries.ItemOf(step.Element);
                long parent = SequenceEntries.ItemOf(step.Value[LwwRule.TimestampBytes..]);
                moves.Add(new(change.Id, Convert.ToHexString(step.Path), node, parent, repeated.Written.ToArray()));
            }
        }

        return moves;
    }

    private sealed record Move(ChangeId Change, string Tree, long Node, long Parent, byte[] Step);
}
