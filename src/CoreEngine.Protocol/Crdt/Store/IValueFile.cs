using System;

namespace CoreEngine.Protocol.Crdt;

/// <summary>Holds a store's values outside memory. One thread writes and frees; any thread reads.</summary>
/// <remarks>Where a value lies never affects the state, its digest or its events.</remarks>
internal interface IValueFile : IDisposable
{
    /// <returns>The value's address; 0 if it must stay in memory.</returns>
    uint Write(ReadOnlySpan<byte> value);

    /// <summary>Throws unless it reads bytes with this CRC-32C.</summary>
    void Read(uint address, uint checksum, Span<byte> value);

    void Free(uint address, int length);
}

/// <summary>Says which values a store keeps in a file.</summary>
/// <param name="Open">Creates an empty file, which belongs to the store.</param>
/// <param name="ResidentBytes">Values stay in memory until the arena has reserved this much.</param>
/// <param name="ValueBytesMin">Shorter values always do.</param>
internal sealed record ValuePlacement(Func<IValueFile> Open, long ResidentBytes, int ValueBytesMin = 512)
{
    /// <summary>Top-level objects of this kind use the file from the start.</summary>
    internal ObjectKind? ColdKind { get; init; }
}
