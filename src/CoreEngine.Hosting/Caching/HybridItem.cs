using System;
using System.Threading;

namespace CoreEngine.Hosting.Caching;

/// <summary>A serialized value, as the readers of a hybrid cache use it on any thread.</summary>
internal sealed class HybridItem(ReadOnlyMemory<byte> bytes, bool isNull)
{
    internal ReadOnlyMemory<byte> Bytes => bytes;

    internal bool IsNull => isNull;

    /// <summary>An immutable value, which all readers in this process share.</summary>
    internal object? Shared { get; set; }

    /// <summary>A factory's value that has no bytes, because they would not restore it. It is never stored.</summary>
    internal object? Original { get; init; }

    /// <summary>Unix milliseconds of log time.</summary>
    internal long Deadline { get; init; }

    internal CacheTag[] Tags { get; init; } = [];

    /// <summary>The memory that the item and its tags take beside the entry.</summary>
    internal long Size { get; init; }

    /// <summary>A snapshot recorded that one of its tags had been removed.</summary>
    internal bool WasRemoved { get; set; }

    internal bool IsRemovedAt(long position)
    {
        foreach (CacheTag tag in Tags)
        {
            if (Volatile.Read(ref tag.RemovedAt) is > 0 and var removedAt && removedAt <= position)
            {
                return true;
            }
        }

        return WasRemoved;
    }
}

/// <summary>Shared by the entries that got a tag since its last removal, so that a removal is one write.</summary>
internal sealed class CacheTag(string name)
{
    internal readonly string Name = name;

    /// <summary>The entries that refer to it. The record goes with the last.</summary>
    internal int Entries;

    /// <summary>The position of its removal, or 0.</summary>
    internal long RemovedAt;
}
