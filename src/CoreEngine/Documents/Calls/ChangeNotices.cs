using System;
using System.Text;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Clients;
using CoreEngine.Protocol.Crdt.Sequences;

namespace CoreEngine.Documents;

/// <summary>Decides what an added or removed entry means for the watcher of an object.</summary>
internal static class ChangeNotices
{
    /// <param name="store">The state, before the transaction is finalized.</param>
    /// <param name="slot">The entry.</param>
    /// <param name="watched">The watched object's row; 0 for the whole document.</param>
    /// <param name="root">The row of the document's keyspace, which keys leave out.</param>
    /// <returns>Null if the entry cannot affect the object.</returns>
    internal static DocumentNotice? Of(DotStore store, int slot, int watched, int root)
    {
        ObjectTable objects = store.Objects;
        int row = store[slot].Object;
        if (ClientLedger.Is(objects, row))
        {
            return null;
        }

        if (row == watched || ChildToward(objects, watched, row) != 0)
        {
            string element = NameOf(objects[row].Kind, store.ElementOf(slot));
            return new DocumentNotice(KeyOf(objects, row, root), element, false);
        }

        return MayHideOrReveal(store, slot, watched)
            ? new DocumentNotice(KeyOf(objects, watched, root), "", false)
            : null;
    }

    private static string NameOf(ObjectKind kind, ReadOnlySpan<byte> element) => kind switch
    {
        ObjectKind.Set or ObjectKind.GrowSet or ObjectKind.TwoPhaseSet or ObjectKind.RemoveWinsSet
            or ObjectKind.LwwMap or ObjectKind.UpdateWinsMap => Encoding.UTF8.GetString(element),
        ObjectKind.List or ObjectKind.Tree => new ItemId(SequenceEntries.ItemOf(element)).ToString(),
        _ => "",
    };

    /// <summary>In an update-wins map a tombstone hides everything under its key, and any concurrent change under that
    /// key reveals it again. Neither touches the entries of the watched object.</summary>
    private static bool MayHideOrReveal(DotStore store, int slot, int watched)
    {
        ObjectTable objects = store.Objects;
        int row = store[slot].Object;
        bool isAffected = false;
        for (int at = watched; at != 0 && !isAffected; at = objects[at].Parent)
        {
            int map = objects[at].Parent;
            if (objects[map].Kind == ObjectKind.UpdateWinsMap)
            {
                ReadOnlySpan<byte> key = objects.NameOf(at);
                int child = ChildToward(objects, map, row);
                isAffected = row == map
                    ? key.SequenceEqual(store.ElementOf(slot))
                    : child != 0 && key.SequenceEqual(objects.NameOf(child)) && store.First(map, key) >= 0;
            }
        }

        return isAffected;
    }

    /// <summary>The child of a map that is or contains an object; 0 if there is none.</summary>
    private static int ChildToward(ObjectTable objects, int map, int row)
    {
        while (row != 0 && objects[row].Parent != map)
        {
            row = objects[row].Parent;
        }

        return row;
    }

    private static string KeyOf(ObjectTable objects, int row, int root)
    {
        string name = Encoding.UTF8.GetString(objects.NameOf(row));
        return objects[row].Parent == root ? name : $"{KeyOf(objects, objects[row].Parent, root)}/{name}";
    }
}
