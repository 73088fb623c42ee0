using System;
using System.Threading;
using CoreEngine.Model;

namespace CoreEngine.Typed.Rows;

/// <summary>A row in its leaf. It is valid until its tree changes. The default is no row.</summary>
internal readonly record struct RowPlace(RowPage? Leaf, int Slot)
{
    internal bool Exists => Leaf is not null;

    internal ReadOnlySpan<byte> Key => Leaf!.KeyAt(Slot);

    internal ReadOnlySpan<byte> Value => Leaf!.ValueAt(Slot);
}

/// <summary>An ordered map from bytes to bytes: a B+ tree whose pages are copied on the first write after a
/// <see cref="Fork"/>.</summary>
/// <remarks>Without forks it changes its pages in place. One thread changes a tree, but a fork that nobody changes can
/// be read and forked by many.</remarks>
internal sealed class RowTree
{
    private static long _owners;

    private long _owner = Interlocked.Increment(ref _owners);

    /// <summary>Null if the tree is empty. No page is empty.</summary>
    internal RowPage? Root { get; private set; }

    internal int Count { get; private set; }

    /// <summary>Rises with each change.</summary>
    internal long Stamp { get; private set; }

    /// <summary>Returns a tree with the same rows. A later change to either leaves the other as it is.</summary>
    internal RowTree Fork()
    {
        _owner = Interlocked.Increment(ref _owners);
        return new() { Root = Root, Count = Count };
    }

    /// <summary>For a page of this tree: whether it was there at a fork, so that it never changes again.</summary>
    internal bool IsFrozen(RowPage page) => page.Owner != _owner;

    /// <summary>Takes the rows of another tree, or none.</summary>
    internal void Reset(RowTree? rows = null) =>
        (Root, Count, Stamp) = (rows?.Fork().Root, rows?.Count ?? 0, Stamp + 1);

    /// <summary>The first row whose key starts with these bytes.</summary>
    internal RowPlace Find(ReadOnlySpan<byte> prefix) =>
        From(prefix) is { Exists: true } place && place.Key.StartsWith(prefix) ? place : default;

    /// <summary>The first row whose key is at least this one, or above it.</summary>
    internal RowPlace From(ReadOnlySpan<byte> key, bool skipsEqual = false)
    {
        (RowPage? page, RowPage? next) = (Root, null);
        while (page?.Children is { } children)
        {
            int child = page.ChildOf(key);
            (next, page) = (child + 1 < page.Count ? children[child + 1] : next, children[child].Prefetched());
        }

        bool isEqual = false;
        int slot = (page?.Search(key, out isEqual) ?? 0) + (isEqual && skipsEqual ? 1 : 0);
        if (slot < page?.Count)
        {
            return new(page, slot);
        }

        while (next?.Children is { } children)
        {
            next = children[0];
        }

        return new(next, 0);
    }

    /// <summary>The last row whose key is below this one.</summary>
    internal RowPlace Before(ReadOnlySpan<byte> key)
    {
        (RowPage? page, RowPage? previous) = (Root, null);
        while (page?.Children is { } children)
        {
            int child = page.ChildOf(key);
            (previous, page) = (child > 0 ? children[child - 1] : previous, children[child]);
        }

        return page?.Search(key, out _) is > 0 and int slot ? new(page, slot - 1) : LastOf(previous);
    }

    internal RowPlace Last() => LastOf(Root);

    internal RowPlace Next(RowPlace place) =>
        place.Slot + 1 < place.Leaf!.Count ? new(place.Leaf, place.Slot + 1) : From(place.Key, skipsEqual: true);

    internal RowPlace Previous(RowPlace place) => place.Slot > 0 ? new(place.Leaf, place.Slot - 1) : Before(place.Key);

    /// <summary>Adds or replaces a row. An existing value keeps so many bytes at its start and its end.</summary>
    internal void Put(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, int keptBefore = 0, int keptAfter = 0)
    {
        Stamp++;
        Root = Root is null ? new(_owner, isLeaf: true, []) : Own(Root);
        bool isAppending = Put(Root, key, value, (keptBefore, keptAfter));
        while (Root.IsOverfull)
        {
            var parent = new RowPage(_owner, isLeaf: false, []);
            parent.Insert(0, [], [], Root);
            SplitChild(parent, 0, isAppending);
            Root = parent;
        }
    }

    /// <summary>Removes a row that exists.</summary>
    internal void Remove(ReadOnlySpan<byte> key)
    {
        (Root, Count, Stamp) = (Own(Root!), Count - 1, Stamp + 1);
        Remove(Root, key);
        while (Root is { Children: { } children, Count: 1 })
        {
            Root = children[0];
        }

        Root = Count == 0 ? null : Root;
    }

    private static RowPlace LastOf(RowPage? page)
    {
        while (page?.Children is { } children)
        {
            page = children[page.Count - 1];
        }

        return page is null ? default : new(page, page.Count - 1);
    }

    private static void SplitChild(RowPage parent, int child, bool isAppending)
    {
        for (int last = child; child <= last;)
        {
            if (!parent.Children![child].IsOverfull)
            {
                child++;
                continue;
            }

            RowPage upper = parent.Children[child].Split(isAppending);
            parent.Insert(child + 1, upper.KeyAt(0), [], upper);
            last++;
        }
    }

    private RowPage Own(RowPage page) => page.Owner == _owner ? page : page.Copy(_owner);

    private RowPage OwnChild(RowPage parent, int child) =>
        parent.Children![child].Prefetched() is var page && page.Owner == _owner
            ? page
            : parent.Children[child] = page.Copy(_owner);

    /// <returns>Whether the key is new, and above all others in this page.</returns>
    private bool Put(RowPage page, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, (int Before, int After) kept)
    {
        if (page.Children is not null)
        {
            int child = page.ChildOf(key);
            RowPage below = OwnChild(page, child);
            bool isAppending = Put(below, key, value, kept) && child == page.Count - 1;
            if (below.IsOverfull)
            {
                SplitChild(page, child, isAppending);
            }

            return isAppending;
        }

        int slot = page.Search(key, out bool exists);
        if (exists)
        {
            page.Replace(slot, kept.Before, kept.After, value);
            return false;
        }

        Invariant.Holds(kept == default);
        page.Insert(slot, key, value);
        Count++;
        return slot == page.Count - 1;
    }

    private void Remove(RowPage page, ReadOnlySpan<byte> key)
    {
        if (page.Children is not { } children)
        {
            int slot = page.Search(key, out bool exists);
            Invariant.Holds(exists);
            page.Remove(slot);
            return;
        }

        int child = page.ChildOf(key);
        RowPage below = OwnChild(page, child);
        Remove(below, key);
        int right = int.Max(child, 1);
        if (below.Count == 0)
        {
            page.Remove(child);
        }
        else if (below.IsSparse && page.Count > 1
            && OwnChild(page, right - 1).TryMerge(children[right], page.KeyAt(right)))
        {
            page.Remove(right);
        }
    }
}
