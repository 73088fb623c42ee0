using System;

namespace CoreEngine.IO.Pools;

/// <summary>The size of the managed heap, by which buffers and caches shrink in a small container.</summary>
internal static class HeapLimit
{
    private const int MiB = 1024 * 1024;

    /// <summary>The configured hard limit, the runtime's share of a container's limit, or physical memory.</summary>
    internal static long Bytes { get; } = GC.GetGCMemoryInfo().TotalAvailableMemoryBytes;

    /// <summary>Whether buffers that are rarely full should be allocated on demand.</summary>
    internal static bool IsSmall => Bytes < 512 * MiB;

    /// <summary>The size of a cache: at most a 32nd of the heap, but enough for several large entries.</summary>
    internal static int CacheBytes(int wanted) => (int)long.Min(wanted, long.Max(4 * MiB, Bytes / 32));
}
