using System;
using System.Buffers.Binary;
using CoreEngine.Model;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt;

/// <summary>Where an entry's bytes are: inline, in the arena, or with the value in a file.</summary>
/// <remarks>In the last case, the arena's block has the element and then the value's checksum.</remarks>
internal sealed partial class DotStore
{
    private IValueFile? _file;
    private ByteBuffer? _scratch;
    private bool _isAbandoned;

    /// <summary>Null keeps all values in memory.</summary>
    internal ValuePlacement? Placement { get; init; }

    /// <summary>The part of <see cref="BytesInUse"/> that is in the file.</summary>
    internal long FileBytes { get; private set; }

    /// <summary>Some values are in memory only because the file refused them.</summary>
    internal bool HasRefusedValues { get; private set; }

    /// <summary>The element of an entry. Valid while the entry is.</summary>
    internal ReadOnlySpan<byte> ElementOf(int slot)
    {
        ref DotEntry entry = ref _entries[slot];
        return entry.IsInline ? entry.Inline[..entry.ElementLength] : Arena.Read(entry.Block, entry.ElementLength);
    }

    /// <summary>The value of an entry. Valid while the entry is. One from the file is a new copy.</summary>
    internal ReadOnlySpan<byte> ValueOf(int slot)
    {
        ref DotEntry entry = ref _entries[slot];
        return BytesOf(entry)[entry.ElementLength..];
    }

    /// <summary>The element followed by the value. Inline bytes point into <paramref name="entry"/>.</summary>
    /// <param name="buffer">Is overwritten if the value is in the file. Null allocates then.</param>
    internal ReadOnlySpan<byte> BytesOf(in DotEntry entry, ByteBuffer? buffer = null) =>
        entry.IsInFile ? Load(entry, buffer) : DotEntry.Read(entry, Arena);

    /// <summary>Another store has replaced this one, so its file closes with its last view.</summary>
    internal void Abandon()
    {
        _isAbandoned = true;
        if (_views.Count == 0)
        {
            _file?.Dispose();
        }
    }

    /// <summary>Moves values from memory to the file, until it refuses one. Call it between commands.</summary>
    /// <remarks>It takes the resident values too, so that the arena ends sparse and its copy is small.</remarks>
    /// <returns>True if it stopped at <paramref name="bytesMax"/>.</returns>
    internal bool Spill(long bytesMax)
    {
        // A view reads entries on another thread.
        if (!HasRefusedValues || _views.Count > 0)
        {
            return false;
        }

        Invariant.Holds(_changes.Count == 0);
        long endBytes = FileBytes + bytesMax;
        foreach (ref DotEntry entry in _entries.AsSpan(0, _used))
        {
            if (entry.Dot == 0 || entry.IsInline || entry.IsInFile || entry.ValueLength < Placement!.ValueBytesMin)
            {
                continue;
            }

            DotEntry old = entry;
            Span<byte> bytes = Open(ref entry);
            if (FileBytes >= endBytes || !TryWrite(ref entry, bytes[..old.ElementLength], bytes[old.ElementLength..]))
            {
                return FileBytes >= endBytes;
            }

            Invariant.Holds(entry.Weight == old.Weight);
            FreeBytes(old);
        }

        HasRefusedValues = false;
        return false;
    }

    private Span<byte> Load(in DotEntry entry, ByteBuffer? buffer)
    {
        buffer?.Clear();
        Span<byte> bytes = buffer is null ? new byte[entry.Length] : buffer.Take(entry.Length);
        ReadOnlySpan<byte> block = Arena.Read(entry.Block, entry.BlockLength);
        block[..entry.ElementLength].CopyTo(bytes);
        uint checksum = BinaryPrimitives.ReadUInt32LittleEndian(block[entry.ElementLength..]);
        _file!.Read(entry.Address, checksum, bytes[entry.ElementLength..]);
        return bytes;
    }

    /// <summary>Stores the bytes of an entry whose other fields are set, and computes its weight.</summary>
    private void StoreBytes(ref DotEntry entry, ReadOnlySpan<byte> element, ReadOnlySpan<byte> value)
    {
        if (value.Length >= Placement?.ValueBytesMin && !entry.IsInline && TryStoreInFile(ref entry, element, value))
        {
            return;
        }

        _inlineBytes += entry.IsInline ? entry.Length : 0;
        entry.Bytes = entry.IsInline ? 0 : (ulong)Arena.Allocate(entry.Length);
        Span<byte> bytes = Open(ref entry);
        element.CopyTo(bytes);
        value.CopyTo(bytes[element.Length..]);
        entry.Weight = WeightOf(entry, bytes);
    }

    private bool TryStoreInFile(ref DotEntry entry, ReadOnlySpan<byte> element, ReadOnlySpan<byte> value)
    {
        bool isCold = Objects[entry.Object].Parent == 0 && Objects[entry.Object].Kind == Placement!.ColdKind;
        bool fits = Arena.BytesReserved < Placement!.ResidentBytes || Arena.HasFreeBlock(entry.Length);
        return (!fits || isCold) && TryWrite(ref entry, element, value);
    }

    private bool TryWrite(ref DotEntry entry, ReadOnlySpan<byte> element, ReadOnlySpan<byte> value)
    {
        _file ??= Placement!.Open();
        uint address = _file.Write(value);
        if (address == 0)
        {
            HasRefusedValues = true;
            return false;
        }

        ByteBuffer bytes = _scratch ??= new ByteBuffer();
        bytes.Clear();
        bytes.Raw(element);
        bytes.Raw(value);
        entry.Weight = WeightOf(entry, bytes.Written);
        bytes.Truncate(element.Length);
        BinaryPrimitives.WriteUInt32LittleEndian(bytes.Take(sizeof(uint)), Crc32C.Compute(value));
        Locate(ref entry, address, bytes.Written);
        return true;
    }

    /// <summary>Adds an entry of a store whose file this one has taken over, without rewriting the file.</summary>
    private void Move(DotStore other, int from)
    {
        ref readonly DotEntry source = ref other[from];
        if (!source.IsInFile)
        {
            Copy(other, from);
            return;
        }

        int slot = TakeSlot();
        ref DotEntry entry = ref _entries[slot];
        entry = source;
        entry.Object = RowOf(other, source.Object);
        Locate(ref entry, source.Address, other.Arena.Read(source.Block, source.BlockLength));
        Enter(slot);
    }

    private void Locate(ref DotEntry entry, uint address, ReadOnlySpan<byte> block)
    {
        entry.Bytes = ((ulong)address << 32) | (uint)Arena.Store(block);
        FileBytes += entry.ValueLength;
    }

    private void FreeBytes(in DotEntry entry)
    {
        if (entry.IsInline)
        {
            _inlineBytes -= entry.Length;
            return;
        }

        Arena.Free(entry.Block, entry.BlockLength);
        if (entry.IsInFile)
        {
            _file!.Free(entry.Address, entry.ValueLength);
            FileBytes -= entry.ValueLength;
        }
    }

    /// <summary>Element and value of an entry in memory, to be written.</summary>
    private Span<byte> Open(ref DotEntry entry) =>
        entry.IsInline ? entry.Inline[..entry.Length] : Arena.Open(entry.Block, entry.Length);

    private UInt128 WeightOf(in DotEntry entry, ReadOnlySpan<byte> bytes)
    {
        ulong lengths = ((ulong)entry.ElementLength << 32) | ((ulong)entry.Mark << 24);
        ulong hash = entry.IsInline ? StateHash.Of(entry.Bytes, entry.Length, lengths) : StateHash.Of(bytes, lengths);
        return StateHash.OfEntry(entry.Dot, Objects[entry.Object].Path, hash);
    }
}
