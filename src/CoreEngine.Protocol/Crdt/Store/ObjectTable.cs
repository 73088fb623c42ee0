using System;
using System.Collections.Generic;
using CoreEngine.Model;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt;

/// <summary>One object of a document, which contains entries and other objects.</summary>
internal struct ObjectRow
{
    /// <summary>Hash of the whole path, kinds and names.</summary>
    public ulong Path;

    /// <summary>The object that holds this one; 0 is the document's keyspace.</summary>
    public int Parent;

    /// <summary>The arena handle of the name.</summary>
    public int Name;
    public int NameLength;

    /// <summary>The next row in the hash bucket or free list; 0 if none.</summary>
    public int Next;

    /// <summary>The slot of the first live entry; -1 if none.</summary>
    public int FirstEntry;

    /// <summary>The number of live entries.</summary>
    public int Entries;

    /// <summary>The wrapping sum of their <see cref="DotEntry.Hash"/>.</summary>
    public uint ElementSum;

    /// <summary>The first child row, and the links in the parent's list of children; 0 if none.</summary>
    public int FirstChild;
    public int NextSibling;
    public int PreviousSibling;

    /// <summary>
    /// The reference count, from children, entries (live or kept) and callers. The row is freed at 0.
    /// </summary>
    public int References;

    public ObjectKind Kind;

    /// <summary>Whether <see cref="ObjectTable.IndexOf"/> has an index for it.</summary>
    public bool IsIndexed;

    /// <summary>The number of visible elements of a set, or of visible fields.</summary>
    public int Visible;

    /// <summary>The number of unmarked live entries in this subtree. At 0 the object is invisible.</summary>
    public int Weight;
}

/// <summary>
/// A document's objects by path. An object exists only while it has content, so it leaves no tombstone.
/// </summary>
/// <remarks>Not thread-safe, except for reading the path of a row that is held.</remarks>
/// <param name="arena">Holds the names.</param>
internal sealed class ObjectTable(ByteArena arena)
{
    private ObjectRow[] _rows = [new ObjectRow { FirstEntry = -1, References = 1 }, default];
    private int[] _buckets = new int[8];
    private int _used = 1;
    private int _free;
    private Dictionary<int, SortedIds>? _indexes;

    /// <summary>The number of objects, excluding the root.</summary>
    internal int Count { get; private set; }

    /// <summary>The number of rows to scan, including free ones (<see cref="ObjectRow.References"/> is 0).</summary>
    internal int RowsUsed => _used;

    internal ref ObjectRow this[int row] => ref _rows[row];

    internal ReadOnlySpan<byte> NameOf(int row) => arena.Read(_rows[row].Name, _rows[row].NameLength);

    /// <summary>The sorted children of a map or entries of another object, if it has been read in pages.</summary>
    internal SortedIds? IndexOf(int row) => _rows[row].IsIndexed ? _indexes![row] : null;

    internal void KeepIndex(int row, SortedIds index)
    {
        (_indexes ??= [])[row] = index;
        _rows[row].IsIndexed = true;
    }

    internal void DropIndex(int row)
    {
        if (_rows[row].IsIndexed)
        {
            _ = _indexes!.Remove(row);
            _rows[row].IsIndexed = false;
        }
    }

    /// <summary>The row of an object; -1 if it does not exist.</summary>
    internal int Find(int parent, ObjectKind kind, ReadOnlySpan<byte> name) =>
        Find(parent, kind, name, StateHash.Of(name));

    private int Find(int parent, ObjectKind kind, ReadOnlySpan<byte> name, ulong hash)
    {
        ulong path = PathOf(parent, kind, hash);
        for (int row = _buckets[path & (ulong)(_buckets.Length - 1)]; row != 0; row = _rows[row].Next)
        {
            ref ObjectRow found = ref _rows[row];
            if (found.Path == path && found.Parent == parent && found.Kind == kind && NameOf(row).SequenceEqual(name))
            {
                return row;
            }
        }

        return -1;
    }

    /// <summary>Enumerates the objects under one name. Concurrent writers may create several kinds there.</summary>
    /// <param name="kind">The cursor: initially 0, then the kind found.</param>
    internal bool TryNext(int parent, ReadOnlySpan<byte> name, ref int kind, out int row)
    {
        ulong hash = StateHash.Of(name);
        for (kind++; kind <= byte.MaxValue; kind++)
        {
            row = Find(parent, (ObjectKind)kind, name, hash);
            if (row >= 0)
            {
                return true;
            }
        }

        row = -1;
        return false;
    }

    /// <summary>
    /// Finds or creates an object. The caller must hold it or add an entry: see <see cref="Release"/>.
    /// </summary>
    internal int Open(int parent, ObjectKind kind, ReadOnlySpan<byte> name)
    {
        int row = Find(parent, kind, name);
        return row >= 0 ? row : Add(parent, kind, name);
    }

    /// <summary>Adds a reference to a row.</summary>
    internal void Hold(int row) => _rows[row].References++;

    /// <summary>Drops a reference, and frees the row and any ancestors that become unreferenced.</summary>
    internal void Release(int row)
    {
        while (row != 0)
        {
            ref ObjectRow released = ref _rows[row];
            Invariant.Holds(released.References > 0);
            released.References--;
            if (released.References > 0)
            {
                return;
            }

            int parent = released.Parent;
            Remove(row);
            row = parent;
        }
    }

    /// <summary>Adjusts the <see cref="ObjectRow.Weight"/> of an object and its ancestors.</summary>
    internal void Weigh(int row, int change)
    {
        while (true)
        {
            ref ObjectRow weighed = ref _rows[row];
            weighed.Weight += change;
            Invariant.Holds(weighed.Weight >= 0);
            if (row == 0)
            {
                return;
            }

            row = weighed.Parent;
        }
    }

    /// <summary>Writes a row's <see cref="ObjectPath"/>.</summary>
    /// <param name="root">An ancestor, below which the path starts.</param>
    internal void WritePath(int row, ByteBuffer target, int root = 0)
    {
        Span<int> path = stackalloc int[CrdtLimits.DepthMax];
        int depth = 0;
        for (int at = row; at != root; at = _rows[at].Parent)
        {
            path[depth++] = at;
        }

        target.Byte((byte)depth);
        while (depth > 0)
        {
            int at = path[--depth];
            target.Byte((byte)_rows[at].Kind);
            target.Bytes(NameOf(at));
        }
    }

    /// <summary>Finds or makes the object of a path that was checked by <see cref="ObjectPath.TryRead"/>.</summary>
    internal int Open(ReadOnlySpan<byte> path) => Walk(path, isMade: true);

    /// <summary>The row for a path; -1 if the object does not exist.</summary>
    internal int Find(ReadOnlySpan<byte> path) => Walk(path, isMade: false);

    private int Walk(ReadOnlySpan<byte> path, bool isMade)
    {
        var reader = new ByteReader(path);
        bool read = reader.TryByte(out byte depth);
        int row = 0;
        for (int i = 0; i < depth && row >= 0; i++)
        {
            read &= reader.TryByte(out byte kind);
            read &= reader.TryBytes(CrdtLimits.NameBytesMax, out ReadOnlySpan<byte> name);
            row = isMade ? Open(row, (ObjectKind)kind, name) : Find(row, (ObjectKind)kind, name);
        }

        Invariant.Holds(read);
        return row;
    }

    private ulong PathOf(int parent, ObjectKind kind, ulong name) =>
        StateHash.Mix(_rows[parent].Path ^ ((ulong)kind << 56), name);

    private int Add(int parent, ObjectKind kind, ReadOnlySpan<byte> name)
    {
        if (Count >= _buckets.Length)
        {
            Rehash();
        }

        int row = _free;
        if (row == 0)
        {
            row = _used++;
            if (row == _rows.Length)
            {
                Array.Resize(ref _rows, 2 * _rows.Length);
            }
        }
        else
        {
            _free = _rows[row].Next;
        }

        ulong path = PathOf(parent, kind, StateHash.Of(name));
        ref int bucket = ref _buckets[path & (ulong)(_buckets.Length - 1)];
        ref ObjectRow holder = ref _rows[parent];
        _rows[row] = new ObjectRow
        {
            Path = path,
            Parent = parent,
            Kind = kind,
            Name = arena.Store(name),
            NameLength = name.Length,
            Next = bucket,
            FirstEntry = -1,
            NextSibling = holder.FirstChild,
        };
        bucket = row;
        if (holder.FirstChild != 0)
        {
            _rows[holder.FirstChild].PreviousSibling = row;
        }

        holder.FirstChild = row;
        holder.References++;
        IndexOf(parent)?.Add(row);
        Count++;
        return row;
    }

    private void Remove(int row)
    {
        ref ObjectRow removed = ref _rows[row];
        Invariant.Holds(removed.Entries == 0);
        Invariant.Holds(removed.FirstChild == 0);
        DropIndex(row);
        IndexOf(removed.Parent)?.Remove(row);
        ref int link = ref _buckets[removed.Path & (ulong)(_buckets.Length - 1)];
        while (link != row)
        {
            link = ref _rows[link].Next;
        }

        link = removed.Next;
        if (removed.PreviousSibling == 0)
        {
            _rows[removed.Parent].FirstChild = removed.NextSibling;
        }
        else
        {
            _rows[removed.PreviousSibling].NextSibling = removed.NextSibling;
        }

        if (removed.NextSibling != 0)
        {
            _rows[removed.NextSibling].PreviousSibling = removed.PreviousSibling;
        }

        arena.Free(removed.Name, removed.NameLength);
        removed = new ObjectRow { Next = _free, FirstEntry = -1 };
        _free = row;
        Count--;
    }

    private void Rehash()
    {
        _buckets = new int[2 * _buckets.Length];
        for (int row = 1; row < _used; row++)
        {
            ref ObjectRow moved = ref _rows[row];
            if (moved.References > 0 || moved.Path != 0)
            {
                ref int bucket = ref _buckets[moved.Path & (ulong)(_buckets.Length - 1)];
                moved.Next = bucket;
                bucket = row;
            }
        }
    }
}
