using System.Collections.Generic;
using System.Linq;
using System.Text;
using CoreEngine.Documents;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Text;
using CoreEngine.Protocol.Crdt.Types;

namespace CoreEngine;

/// <content>Reads of whole collections, and of values as bytes.</content>
public readonly ref partial struct DocumentView
{
    /// <summary>The elements of a set as text, sorted by their UTF-8 bytes.</summary>
    public IReadOnlyList<string> Read(DocumentSet set) => [.. KeysIn(set.Handle).Select(Encoding.UTF8.GetString)];

    /// <inheritdoc cref="Read(DocumentSet)"/>
    public IReadOnlyList<string> Read(DocumentGrowingSet set) =>
        [.. KeysIn(set.Handle).Select(Encoding.UTF8.GetString)];

    /// <summary>The elements of a set as bytes, sorted.</summary>
    public IReadOnlyList<byte[]> ReadBytes(DocumentSet set) => KeysIn(set.Handle);

    /// <inheritdoc cref="ReadBytes(DocumentSet)"/>
    public IReadOnlyList<byte[]> ReadBytes(DocumentGrowingSet set) => KeysIn(set.Handle);

    /// <summary>The value of a field as bytes; null when it has none.</summary>
    public byte[]? ReadBytes(DocumentFields fields, string field)
    {
        int slot = LwwRule.Latest(Store, RowOf(fields.Handle), StrictUtf8.GetBytes(field));
        return slot < 0 ? null : LwwRule.ValueOf(Store, slot).ToArray();
    }

    /// <summary>All values of a register, sorted by their bytes. Only <see cref="DocumentRegisterKind.All"/> can have
    /// more than one.</summary>
    public IReadOnlyList<byte[]> ReadAll(DocumentRegister register) =>
        DocumentRegister.All(Store, RowOf(register.Handle));

    /// <summary>The names of the fields, sorted by their UTF-8 bytes.</summary>
    public IReadOnlyList<string> Keys(DocumentFields fields) =>
        [.. KeysIn(fields.Handle).Select(Encoding.UTF8.GetString)];

    /// <summary>The keys of a map that hold data, sorted by their UTF-8 bytes.</summary>
    public IReadOnlyList<string> Keys(DocumentMap map) => [.. KeysIn(map.Handle).Select(Encoding.UTF8.GetString)];

    /// <summary>The number of elements of a set.</summary>
    public int Count(DocumentSet set) => ObjectItems.Count(Store, RowOf(set.Handle));

    /// <summary>The number of items of a list.</summary>
    public int Count(DocumentList list) => DocumentItem.CountUnder(Store, RowOf(list.Handle), default);

    /// <summary>The items of a list in order: at most <paramref name="count"/>, from an index.</summary>
    public IReadOnlyList<DocumentItem> Read(DocumentList list, int start = 0, int count = int.MaxValue)
    {
        DocumentItem.VerifyRange(start, count);
        return DocumentItem.Under(Store, RowOf(list.Handle), default, start, count);
    }

    /// <summary>The children of a node in order: at most <paramref name="count"/>, from an index.</summary>
    public IReadOnlyList<DocumentItem> Children(
        DocumentTree tree, ItemId parent = default, int start = 0, int count = int.MaxValue)
    {
        DocumentItem.VerifyRange(start, count);
        return DocumentItem.Under(Store, RowOf(tree.Handle), parent, start, count);
    }

    /// <summary>An item of a list; null if there is none with this ID.</summary>
    public DocumentItem? Find(DocumentList list, ItemId item) => DocumentItem.Find(Store, RowOf(list.Handle), item);

    /// <summary>A node of a tree, which may be in the trash; null if there is none with this ID.</summary>
    public DocumentItem? Find(DocumentTree tree, ItemId node) => DocumentItem.Find(Store, RowOf(tree.Handle), node);

    /// <summary>The content of a text. This takes time in proportion to its size.</summary>
    public string Read(DocumentText text) =>
        TextFeed.Read(_state, RowOf(text.Handle)).Build(new EditorTable(), out _).ToString();

    internal static List<byte[]> KeysIn(DotStore store, int row) =>
        [.. ObjectItems.Sorted(store, row, null, keepsIndex: false)
            .Select(id => ObjectItems.KeyOf(store, row, id).ToArray())];

    private List<byte[]> KeysIn(ObjectHandle target) => KeysIn(Store, RowOf(target));
}
