using System;
using System.Runtime.InteropServices;

namespace CoreEngine.Protocol.Crdt;

/// <summary>An element and value that an event added and no event has removed. 64 bytes.</summary>
/// <remarks>The fields that a counter or register update changes come first.</remarks>
[StructLayout(LayoutKind.Explicit, Size = 64)]
internal partial struct DotEntry
{
    /// <summary>The largest combined length of element and value that is stored inline.</summary>
    internal const int InlineBytesMax = 8;

    /// <summary>The entry's term in <see cref="DotStore.Digest"/>; the same on every replica.</summary>
    [FieldOffset(0)]
    public UInt128 Weight;

    /// <summary>The event that added it; 0 if the slot is free.</summary>
    [FieldOffset(16)]
    public ulong Dot;

    /// <summary>The element and value, padded with zeros, if they are inline; otherwise where they are.</summary>
    [FieldOffset(24)]
    public ulong Bytes;

    /// <summary>Row of the object that it belongs to.</summary>
    [FieldOffset(32)]
    public int Object;

    /// <summary>Hash of object and element.</summary>
    [FieldOffset(36)]
    public uint Hash;

    [FieldOffset(40)]
    public int ValueLength;

    /// <summary>At most <see cref="CrdtLimits.ElementBytesMax"/>.</summary>
    [FieldOffset(44)]
    public ushort ElementLength;

    /// <summary>0 for an ordinary entry; otherwise a tombstone, whose meaning depends on the object's kind.</summary>
    [FieldOffset(46)]
    public byte Mark;

    /// <summary>The next slot in the hash bucket or free list; -1 if none.</summary>
    [FieldOffset(48)]
    public int Next;

    /// <summary>Links in the list of the object's live entries; -1 if none.</summary>
    [FieldOffset(52)]
    public int NextInObject;
    [FieldOffset(56)]
    public int PreviousInObject;

    /// <summary>0 if live. Otherwise the epoch of its removal: views up to that epoch still see it.</summary>
    [FieldOffset(60)]
    public uint Removed;

    /// <summary>Bytes of element and value.</summary>
    public readonly int Length => ElementLength + ValueLength;

    public readonly bool IsInline => Length <= InlineBytesMax;

    /// <summary>The arena handle of an entry that is not inline.</summary>
    public readonly int Block => unchecked((int)Bytes);

    public readonly int BlockLength => Address == 0 ? Length : ElementLength + sizeof(uint);

    /// <summary>For an entry that is not inline, its value's place in the store's file; 0 if it is in memory.</summary>
    public readonly uint Address => (uint)(Bytes >> 32);

    public readonly bool IsInFile => !IsInline && Address != 0;
}
