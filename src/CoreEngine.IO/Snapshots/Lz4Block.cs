using System;
using K4os.Compression.LZ4;

namespace CoreEngine.IO.Snapshots;

/// <summary>The LZ4 block format, without a frame. Thread-safe; allocates nothing.</summary>
internal static class Lz4Block
{
    /// <summary>Compresses a block.</summary>
    /// <returns>The bytes written, or 0 if they do not fit into <paramref name="target"/>.</returns>
    internal static int Compress(ReadOnlySpan<byte> raw, Span<byte> target) =>
        target.IsEmpty ? 0 : int.Max(0, LZ4Codec.Encode(raw, target));

    /// <summary>Decompresses a block that must fill <paramref name="raw"/> exactly.</summary>
    /// <returns>False if the block is invalid. The bytes decoded before the error stay in
    /// <paramref name="raw"/>.</returns>
    internal static bool TryRestore(ReadOnlySpan<byte> stored, Span<byte> raw) =>
        !raw.IsEmpty && LZ4Codec.Decode(stored, raw) == raw.Length;

    /// <summary>Decompresses only as much of a block as fills <paramref name="prefix"/>.</summary>
    internal static bool TryRestorePrefix(ReadOnlySpan<byte> stored, Span<byte> prefix) =>
        LZ4Codec.PartialDecode(stored, prefix) == prefix.Length;
}
