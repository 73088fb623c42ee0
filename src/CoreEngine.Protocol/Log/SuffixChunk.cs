namespace CoreEngine.Protocol.Log;

/// <summary>One or more entries that are contiguous in a chunk. Offset and length are in bytes.</summary>
internal readonly record struct SuffixRange(ulong First, int Count, int Serial, int Offset, int Length);

/// <summary>The chunk and byte offset of a cached entry.</summary>
internal readonly record struct SuffixPosition(int Serial, int Offset);

/// <summary>A buffer of consecutive entry records.</summary>
internal struct SuffixChunk
{
    public byte[] Bytes;

    /// <summary>Bytes used, from the start.</summary>
    public int Used;

    /// <summary>Index of the first entry in it.</summary>
    public ulong First;

    /// <summary>The bytes used in all earlier chunks, so that the size of a range is a subtraction.</summary>
    public long Position;
}
