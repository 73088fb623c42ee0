using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Yjs.Format;

namespace CoreEngine.Yjs.Rooms;

/// <summary>Refuses work that would exhaust the heap, which can stop a shard or the process.</summary>
internal static class RoomMemory
{
    /// <summary>The engine grants anything smaller.</summary>
    private const int ReservedBytesMin = 1 << 20;

    internal static IDisposable? Reserve(this Group group, long bytes) => bytes < ReservedBytesMin
        ? null
        : group.TryReserveMemory(bytes) ?? throw new CloseException(
            CloseReason.Unavailable,
            $"The replica lacks {bytes >> 20} MiB of free memory for the room. Try again, or raise the heap limit.");

    internal static void RequireFree(this Group group, long bytes) => group.Reserve(bytes)?.Dispose();

    /// <summary>Checks that entries fit once decoded. Holds only the share of updates too small to reserve their own.
    /// </summary>
    internal static IDisposable? ReserveToLoad(this Group group, IEnumerable<KeyValuePair<string, byte[]>> entries)
    {
        long[] sizes = [.. entries.OrderBy(static it => it.Key, StringComparer.Ordinal)
            .GroupBy(static it => it.Key.Split('/')[0], static it => it.Value)
            .Select(parts => YjsUpdate.DecodedBytes(group.Join([.. parts])))];

        // A loaded room stays in memory, so it must leave space for the collector and for its own encoding.
        group.RequireFree(sizes.Sum() * 3 / 2);
        return group.Reserve(sizes.Where(static size => size < ReservedBytesMin).Sum());
    }

    internal static byte[] Join(this Group group, IList<byte[]> parts)
    {
        using IDisposable? memory = group.Reserve(parts.Sum(static part => 2L * part.Length));
        return parts.Count == 1 ? parts[0] : [.. parts.SelectMany(static part => part)];
    }
}
