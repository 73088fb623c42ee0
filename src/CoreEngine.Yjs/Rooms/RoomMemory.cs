using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Yjs.Format;

namespace CoreEngine.Yjs.Rooms;

/// <summary>The parts of a stored update, as one.</summary>
internal sealed record Joined(byte[] Bytes, UpdateSize Size);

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
    /// <param name="updates">The joined parts, by what their keys have before the slash.</param>
    internal static IDisposable? ReserveToLoad(
        this Group group, IEnumerable<KeyValuePair<string, byte[]>> entries, out Dictionary<string, Joined> updates)
    {
        updates = entries.OrderBy(static it => it.Key, StringComparer.Ordinal)
            .GroupBy(static it => it.Key.Split('/')[0], static it => it.Value)
            .ToDictionary(static parts => parts.Key, parts => group.Join([.. parts]));
        long[] sizes = [.. updates.Values.Select(static update => update.Size.DecodedBytes)];

        // A loaded room stays in memory, so it must leave space for the collector and for its own encoding.
        group.RequireFree(sizes.Sum() * 3 / 2);
        return group.Reserve(sizes.Where(static size => size < ReservedBytesMin).Sum());
    }

    /// <param name="earlier">The result for some or all of these parts.</param>
    internal static Joined Join(this Group group, IList<byte[]> parts, Joined? earlier = null)
    {
        int length = parts.Sum(static part => part.Length);
        if (earlier?.Bytes.Length == length || parts.Count == 1)
        {
            return earlier ?? new(parts[0], YjsUpdate.Measure(parts[0]));
        }

        using IDisposable? memory = group.Reserve(2L * length);
        byte[] whole = GC.AllocateUninitializedArray<byte>(length);
        for (int i = 0, offset = 0; i < parts.Count; offset += parts[i++].Length)
        {
            parts[i].CopyTo(whole, offset);
        }

        return new(whole, YjsUpdate.Measure(whole));
    }
}
