using System;
using CoreEngine.Documents;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Sequences;

namespace CoreEngine;

/// <content>Operations on lists and trees.</content>
public sealed partial class DocumentChange
{
    /// <summary>Inserts an item with an ID from <see cref="ItemId.New"/>. If the ID exists, nothing changes.</summary>
    public DocumentChange Insert(DocumentList list, ItemId item, ItemPosition position, ReadOnlySpan<byte> value) =>
        WriteItem(OperationCode.Insert, list.Handle, position.For(item), value);

    /// <inheritdoc cref="Insert(DocumentList, ItemId, ItemPosition, ReadOnlySpan{byte})"/>
    public DocumentChange Insert(DocumentList list, ItemId item, ItemPosition position, string value) =>
        Insert(list, item, position, StrictUtf8.GetBytes(value));

    /// <summary>Moves an item.</summary>
    public DocumentChange Move(DocumentList list, ItemId item, ItemPosition position) =>
        WriteItem(OperationCode.Move, list.Handle, position.For(item), default);

    /// <summary>Replaces the value of an item.</summary>
    public DocumentChange Set(DocumentList list, ItemId item, ReadOnlySpan<byte> value) =>
        WriteItem(OperationCode.Assign, list.Handle, new SequenceTarget(item.Value), value);

    /// <inheritdoc cref="Set(DocumentList, ItemId, ReadOnlySpan{byte})"/>
    public DocumentChange Set(DocumentList list, ItemId item, string value) =>
        Set(list, item, StrictUtf8.GetBytes(value));

    /// <summary>Removes an item.</summary>
    public DocumentChange Remove(DocumentList list, ItemId item) =>
        WriteItem(OperationCode.Remove, list.Handle, new SequenceTarget(item.Value), default);

    /// <summary>Inserts a node with an ID from <see cref="ItemId.New"/>. If the ID exists, nothing changes.</summary>
    public DocumentChange Insert(DocumentTree tree, ItemId node, ItemPosition position, ReadOnlySpan<byte> value) =>
        WriteItem(OperationCode.Insert, tree.Handle, position.For(node), value);

    /// <inheritdoc cref="Insert(DocumentTree, ItemId, ItemPosition, ReadOnlySpan{byte})"/>
    public DocumentChange Insert(DocumentTree tree, ItemId node, ItemPosition position, string value) =>
        Insert(tree, node, position, StrictUtf8.GetBytes(value));

    /// <summary>Moves a node.</summary>
    public DocumentChange Move(DocumentTree tree, ItemId node, ItemPosition position) =>
        WriteItem(OperationCode.Move, tree.Handle, position.For(node), default);

    /// <summary>Replaces the value of a node.</summary>
    public DocumentChange Set(DocumentTree tree, ItemId node, ReadOnlySpan<byte> value) =>
        WriteItem(OperationCode.Assign, tree.Handle, new SequenceTarget(node.Value), value);

    /// <inheritdoc cref="Set(DocumentTree, ItemId, ReadOnlySpan{byte})"/>
    public DocumentChange Set(DocumentTree tree, ItemId node, string value) =>
        Set(tree, node, StrictUtf8.GetBytes(value));

    /// <summary>Moves a node to <see cref="ItemId.Trash"/>.</summary>
    public DocumentChange Remove(DocumentTree tree, ItemId node) =>
        WriteItem(OperationCode.Remove, tree.Handle, new SequenceTarget(node.Value), default);

    private DocumentChange WriteItem(
        OperationCode code, ObjectHandle handle, SequenceTarget target, ReadOnlySpan<byte> value)
    {
        if (target.Item <= SequenceEntries.Trash)
        {
            throw new ArgumentException("The ID is not that of an item. Get one from ItemId.New or from a read.");
        }

        Span<byte> element = stackalloc byte[SequenceTarget.Bytes];
        target.Write(element);
        return Write(code, handle, element, value);
    }
}
