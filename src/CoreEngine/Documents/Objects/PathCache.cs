using System;
using System.Threading;
using CoreEngine.Protocol.Crdt;

namespace CoreEngine.Documents;

/// <summary>Recently used object paths, so that getting the same handle for each call allocates nothing.</summary>
/// <remarks>Thread-safe. A path is never modified, and is the same in every document.</remarks>
internal static class PathCache
{
    /// <summary>Longer paths are not cached.</summary>
    internal const int PathBytesMax = 256;

    private const int Slots = 4096;
    private static readonly byte[]?[] Paths = new byte[Slots][];

    internal static byte[] Intern(ReadOnlySpan<byte> path)
    {
        if (path.Length > PathBytesMax)
        {
            return path.ToArray();
        }

        ref byte[]? slot = ref Paths[StateHash.Of(path) % Slots];
        byte[]? cached = Volatile.Read(ref slot);
        if (cached is null || !path.SequenceEqual(cached))
        {
            cached = path.ToArray();
            Volatile.Write(ref slot, cached);
        }

        return cached;
    }
}
