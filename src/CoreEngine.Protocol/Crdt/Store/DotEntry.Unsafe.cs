using System;
using System.Diagnostics.CodeAnalysis;
using System.Runtime.InteropServices;

namespace CoreEngine.Protocol.Crdt;

/// <summary>Access to an entry's inline bytes.</summary>
internal partial struct DotEntry
{
    /// <summary>Inline storage for element and value; valid until the entry moves.</summary>
    [UnscopedRef]
    internal Span<byte> Inline => MemoryMarshal.AsBytes(new Span<ulong>(ref Bytes));

    /// <summary>The element and value of an entry in memory. Inline bytes are valid as long as the entry is.</summary>
    internal static ReadOnlySpan<byte> Read(in DotEntry entry, ByteArena arena) => entry.IsInline
        ? MemoryMarshal.AsBytes(new ReadOnlySpan<ulong>(in entry.Bytes))[..entry.Length]
        : arena.Read(entry.Block, entry.Length);
}
