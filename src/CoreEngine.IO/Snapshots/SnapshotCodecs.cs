using System;

namespace CoreEngine.IO.Snapshots;

/// <summary>Compresses and decompresses chunks. Thread-safe.</summary>
internal static class SnapshotCodecs
{
    /// <summary>A chunk that shrinks by less than 1/GainMin is stored uncompressed, which is faster to read.</summary>
    private const int GainMin = 32;

    /// <summary>Encodes a chunk, and returns the codec that was actually used.</summary>
    /// <param name="raw">At most <see cref="SnapshotFormat.ChunkBytesMax"/> bytes.</param>
    /// <param name="target">At least as long as <paramref name="raw"/>.</param>
    internal static SnapshotCodec Compress(
        SnapshotCodec wanted, ReadOnlySpan<byte> raw, Span<byte> target, out int stored)
    {
        if (wanted == SnapshotCodec.Lz4)
        {
            stored = Lz4Block.Compress(raw, target[..(raw.Length - (raw.Length / GainMin))]);
            if (stored > 0 && stored < raw.Length)
            {
                return SnapshotCodec.Lz4;
            }
        }

        raw.CopyTo(target);
        stored = raw.Length;
        return SnapshotCodec.None;
    }

    /// <summary>Decodes a chunk; false unless it is valid and fills <paramref name="raw"/> exactly.</summary>
    internal static bool TryRestore(SnapshotCodec codec, ReadOnlySpan<byte> stored, Span<byte> raw)
    {
        switch (codec)
        {
            case SnapshotCodec.Lz4:
                return Lz4Block.TryRestore(stored, raw);
            case SnapshotCodec.None when stored.Length == raw.Length:
                stored.CopyTo(raw);
                return true;
            default:
                return false;
        }
    }
}
