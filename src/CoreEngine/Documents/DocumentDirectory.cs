using System;
using System.Buffers.Binary;
using System.Collections.Concurrent;
using System.Collections.Generic;
using System.Text;
using System.Threading;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Clients;
using CoreEngine.Protocol.Crdt.Types;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Documents;

/// <summary>Tracks the named documents in a partition's state, and drops the contents of deleted ones.</summary>
/// <remarks>
/// Each name has a generation in a top-level max-register: odd while the document exists, even otherwise. Creating and
/// deleting add one, so replicas that do the same independently agree. Each generation's objects are in their own
/// top-level map. After each command, every map whose generation is below its register is dropped. That depends only on
/// which events were applied, so it needs no events of its own and late writes cannot bring a document back. Belongs to
/// the thread that applies commands, unless a member says otherwise.
/// </remarks>
internal sealed class DocumentDirectory
{
    private const int GenerationBytes = sizeof(ulong);

    private readonly ConcurrentDictionary<string, Entry> _entries = new(StringComparer.Ordinal);

    /// <summary>The names whose register, and the maps whose entries, the current command has written.</summary>
    private readonly List<byte[]> _changedNames = [];
    private readonly List<byte[]> _lateRoots = [];
    private readonly ByteBuffer _scratch = new();
    private DocumentState _state = null!;
    private bool _isReplaced;
    private int _scan;

    internal NamePacking Packing { get; } = new();

    internal DeletedContents DeletedContents { get; } = new();

    internal ErasureRequests Erasures { get; } = new();

    /// <summary>Called with the root of a generation that has ended.</summary>
    internal Action<byte[]>? Deleted { get; set; }

    /// <summary>Any thread: the names that have a register.</summary>
    internal IEnumerable<KeyValuePair<string, Entry>> Entries => _entries;

    /// <summary>The path of the map that holds one generation's objects.</summary>
    internal static byte[] RootOf(ReadOnlySpan<byte> name, ulong generation)
    {
        var key = new ByteBuffer(name.Length + Varint.BytesMax);
        key.Varint(generation);
        key.Raw(name);
        return PathOf(ObjectKind.Map, key.Written);
    }

    /// <summary>The change that raises a name's generation, or does nothing if it is that high already.</summary>
    internal static DocumentChange Raise(ReadOnlySpan<byte> name, ulong generation)
    {
        Span<byte> value = stackalloc byte[GenerationBytes];
        BinaryPrimitives.WriteUInt64BigEndian(value, generation);
        return new DocumentChange { FreesMemory = !Exists(generation) }
            .Write(OperationCode.Assign, PathOf(ObjectKind.MaxRegister, name), default, value);
    }

    internal static bool Exists(ulong generation) => (generation & 1) != 0;

    /// <summary>Any thread. Null if the name was never used, or is deleted and packed.</summary>
    internal Entry? Find(string name) => _entries.GetValueOrDefault(name);

    /// <summary>Follows a new or restored state.</summary>
    internal void Attach(DocumentState state)
    {
        _state = state;
        state.Changing += Observe;
        state.Replaced += () => _isReplaced = true;
        Scan();

        // The last run may have stopped before it erased the log.
        if (Packing.HasRuns)
        {
            DeletedContents.Add();
        }

        DeletedContents.Update(state);
    }

    /// <summary>Call after each command.</summary>
    internal void AfterCommand()
    {
        if (_isReplaced)
        {
            _isReplaced = false;
            Scan();
        }

        foreach (byte[] name in _changedNames)
        {
            Update(name);
        }

        foreach (byte[] root in _lateRoots)
        {
            Drop(root);
        }

        _changedNames.Clear();
        _lateRoots.Clear();
        DeletedContents.Update(_state);
    }

    private static byte[] PathOf(ObjectKind kind, ReadOnlySpan<byte> name)
    {
        var path = new ByteBuffer(name.Length + 4);
        path.Byte(1);
        path.Byte((byte)kind);
        path.Bytes(name);
        return path.Written.ToArray();
    }

    private void Observe()
    {
        DotStore store = _state.Store;
        ObjectTable objects = store.Objects;
        int last = 0;
        for (int i = 0; i < store.Changes.Count; i++)
        {
            int change = store.Changes[i];
            int top = store[change < 0 ? ~change : change].Object;
            while (objects[top].Parent != 0)
            {
                top = objects[top].Parent;
            }

            if (top != last && objects[top].Kind == ObjectKind.MaxRegister)
            {
                _changedNames.Add(objects.NameOf(top).ToArray());
            }
            else if (top != last)
            {
                Inspect(top);
            }

            last = top;
        }
    }

    /// <summary>Notes a run of packed names, or a map that belongs to an ended generation.</summary>
    private void Inspect(int top)
    {
        ObjectTable objects = _state.Store.Objects;
        var key = new ByteReader(objects.NameOf(top));
        if (objects[top].Kind == DeletedNames.Kind)
        {
            Packing.HasRuns = true;
        }
        else if (objects[top].Kind == ObjectKind.Map && key.TryVarint(out ulong generation)
            && generation < KnownGenerationOf(key.Rest))
        {
            _lateRoots.Add(RootOf(key.Rest, generation));
        }
    }

    /// <summary>Spares most writes the runs. <see cref="Update"/> handles what the current command deletes.</summary>
    private ulong KnownGenerationOf(ReadOnlySpan<byte> name)
    {
        if (!Packing.HasRuns)
        {
            return DeletedNames.Registered(_state.Store, name);
        }

        Span<char> text = stackalloc char[name.Length];
        text = text[..Encoding.UTF8.GetChars(name, text)];
        if (!_isReplaced && _entries.GetAlternateLookup<ReadOnlySpan<char>>().TryGetValue(text, out Entry? entry))
        {
            return entry.Generation;
        }

        return DeletedNames.GenerationOf(_state.Store, name, _scratch);
    }

    private void Update(ReadOnlySpan<byte> name)
    {
        string text = Encoding.UTF8.GetString(name);
        ulong registered = DeletedNames.Registered(_state.Store, name);
        ulong packed = Packing.HasRuns ? DeletedNames.Packed(_state.Store, name, _scratch) : 0;
        ulong generation = ulong.Max(registered, packed);
        Entry? entry = Find(text);
        ulong before = entry?.Generation ?? 0;

        // Published first: a read that finds the objects gone must also find the document deleted.
        entry ??= _entries[text] = new Entry { Generation = generation };
        entry.Generation = generation;
        entry.Scan = _scan;
        for (ulong ended = before | 1; ended < generation; ended += 2)
        {
            byte[] root = RootOf(name, ended);
            Deleted?.Invoke(root);
            Drop(root);
        }

        bool hasRegister = registered != 0;
        Packing.Track(text, DeletedNames.BucketOf(name), hasRegister && !Exists(generation));

        // A retired actor's events can be withdrawn and reapplied. Its handles must still see a later deletion.
        entry.Highest = ulong.Max(entry.Highest, generation);
        if (!hasRegister && generation == entry.Highest)
        {
            _ = _entries.TryRemove(text, out _);
        }
    }

    /// <summary>Rescans the whole state after it has changed without events.</summary>
    private void Scan()
    {
        _scan++;
        ObjectTable objects = _state.Store.Objects;
        var registers = new List<int>();
        for (int top = objects[0].FirstChild; top != 0; top = objects[top].NextSibling)
        {
            Packing.HasRuns |= objects[top].Kind == DeletedNames.Kind;
            if (objects[top].Kind == ObjectKind.MaxRegister)
            {
                registers.Add(top);
            }
        }

        foreach (int register in registers)
        {
            Update(objects.NameOf(register).ToArray());
        }

        foreach ((string name, Entry entry) in _entries)
        {
            if (entry.Scan != _scan)
            {
                Update(Encoding.UTF8.GetBytes(name));
            }
        }

        for (int top = objects[0].FirstChild; top != 0; top = objects[top].NextSibling)
        {
            Inspect(top);
        }
    }

    private void Drop(byte[] root)
    {
        DeletedContents.Add();
        DotStore store = _state.Store;
        int row = store.Objects.Find(root);
        if (row < 0)
        {
            return;
        }

        var slots = new List<int>();
        EntryContent.Collect(store, row, slots);
        List<ulong> dots = slots.ConvertAll(slot => store[slot].Dot);
        dots.Sort();
        foreach (ulong dot in dots)
        {
            _ = store.Remove(dot);
        }

        store.Commit();
    }

    internal sealed class Entry
    {
        private ulong _generation;

        /// <summary>Any thread may read it.</summary>
        internal ulong Generation
        {
            get => Volatile.Read(ref _generation);
            set => Volatile.Write(ref _generation, value);
        }

        internal ulong Highest { get; set; }

        /// <summary>The last scan that found it.</summary>
        internal int Scan { get; set; }
    }
}
