using System;
using System.Buffers.Text;
using System.Collections.Generic;
using System.Linq;
using System.Text;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Types;

namespace CoreEngine.Documents;

/// <summary>Reads the items of a set, fields or map, whole or in pages.</summary>
internal static class ObjectScans
{
    /// <summary>Roughly what an item of a result takes beyond its content.</summary>
    internal const long ItemOverheadBytes = 80;

    private const int PageBytesMax = 1024 * 1024;

    /// <summary>Starts every cursor, so that none is empty and the format can change.</summary>
    private const char CursorVersion = 'k';

    /// <summary>Builds an item from the store, the object's row and the item's ID.</summary>
    internal delegate T Item<out T>(DotStore store, int row, int id);

    internal static string Text(DotStore store, int row, int id) =>
        Encoding.UTF8.GetString(ObjectItems.KeyOf(store, row, id));

    internal static byte[] Bytes(DotStore store, int row, int id) => ObjectItems.KeyOf(store, row, id).ToArray();

    internal static KeyValuePair<string, byte[]> Field(DotStore store, int row, int id) =>
        new(Text(store, row, id), LwwRule.ValueOf(store, id).ToArray());

    internal static ValueTask<Reading<IReadOnlyList<T>>> AllAsync<T>(
        Document document, byte[] path, Item<T> item, DocumentRead read, CancellationToken cancellationToken) =>
        document.ReadLargeAsync<IReadOnlyList<T>>(
            path,
            (store, row, fits) =>
            {
                List<int> ids = ObjectItems.Sorted(store, row, null, keepsIndex: false);
                int BytesOf(int id) => typeof(T) == typeof(string)
                    ? sizeof(char) * ObjectItems.KeyOf(store, row, id).Length
                    : SizeOf(store, row, id);
                return fits?.Invoke(ids.Sum(id => ItemOverheadBytes + BytesOf(id))) == false
                    ? []
                    : ids.ConvertAll(id => item(store, row, id));
            },
            read,
            cancellationToken);

    internal static ValueTask<Reading<DocumentPage<T>>> PageAsync<T>(
        Document document,
        byte[] path,
        Item<T> item,
        (int Limit, string? Cursor) page,
        DocumentRead read,
        CancellationToken cancellationToken)
    {
        byte[]? after = Parse(page.Limit, page.Cursor);
        return document.ReadAsync(
            path, (store, row) => Page(store, row, item, page.Limit, after), read, cancellationToken);
    }

    private static int SizeOf(DotStore store, int row, int id) =>
        store.Objects[row].Kind == ObjectKind.LwwMap ? store[id].Length : ObjectItems.KeyOf(store, row, id).Length;

    private static byte[]? Parse(int limit, string? cursor)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(limit);
        return cursor is null ? null
            : cursor.StartsWith(CursorVersion) && Base64Url.IsValid(cursor.AsSpan(1))
            ? Base64Url.DecodeFromChars(cursor.AsSpan(1))
            : throw new ArgumentException(
                "The cursor is not valid. Pass the previous page's Next, or null for the first page.", nameof(cursor));
    }

    private static DocumentPage<T> Page<T>(DotStore store, int row, Item<T> item, int limit, byte[]? after)
    {
        var items = new List<T>();
        int bytes = 0;
        int last = -1;

        // The IDs beyond the page show whether there is a next page.
        foreach (int id in ObjectItems.Sorted(store, row, after, keepsIndex: true, int.Min(limit, PageBytesMax) + 2))
        {
            if (items.Count == limit || bytes >= PageBytesMax)
            {
                return new(items, CursorVersion + Base64Url.EncodeToString(ObjectItems.KeyOf(store, row, last)));
            }

            items.Add(item(store, row, id));
            bytes += SizeOf(store, row, id);
            last = id;
        }

        return new(items, null);
    }
}
