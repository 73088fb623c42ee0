using System;
using System.Runtime.CompilerServices;
using CoreEngine.Model;

namespace CoreEngine.IO.Log;

/// <summary>The packing loop for records of equal length.</summary>
/// <remarks>
/// Unsafe because bounds checks cost 5% of the CPU time of three replicas on one node. All accesses are bounded once,
/// by the number of records that fit into both spans.
/// </remarks>
internal static partial class EntryPack
{
    /// <summary>Up to this many bytes, copying by words is faster than a call.</summary>
    private const int WordsMax = 64;

    /// <summary>Packs records that have the first one's length, type, codec and flags.</summary>
    /// <param name="size">The first record's size, including its timestamp.</param>
    /// <param name="last">The previous timestamp; updated to the last packed one.</param>
    /// <param name="chain">The run's checksum; updated.</param>
    /// <returns>How many were packed.</returns>
    [MethodImpl(MethodImplOptions.NoInlining)]
    private static unsafe int WriteSameSize(
        ReadOnlySpan<byte> records, Span<byte> target, int size, ref ulong last, ref uint chain)
    {
        Invariant.Holds(size >= RecordHeader.Bytes + TimestampBytes);
        int packed = size - Saved;
        int most = int.Min(records.Length / size, target.Length / packed);
        if (most == 0)
        {
            return 0;
        }

        int count = 0;
        ulong before = last;
        uint checksum = chain;
        fixed (byte* source = records)
        fixed (byte* goal = target)
        {
            byte* from = source;
            byte* to = goal;
            ulong start = *(ulong*)from;
            ulong length = (uint)(start & ushort.MaxValue);
            for (; count < most; count++)
            {
                ulong now = *(ulong*)(from + RecordHeader.Bytes);
                ulong delta = unchecked(now - before);
                if (*(ulong*)from != start || delta > ushort.MaxValue)
                {
                    break;
                }

                uint one = *(uint*)(from + ChecksumOffset);
                *(ulong*)to = length | (delta << 16) | ((ulong)one << 32);
                CopyBody(from + RecordHeader.Bytes + TimestampBytes, to + EntryBytes, packed - EntryBytes);
                checksum = RecordChain.Add(checksum, one);
                before = now;
                from += size;
                to += packed;
            }
        }

        last = before;
        chain = checksum;
        return count;
    }

    /// <param name="bytes">A multiple of eight: bodies are padded.</param>
    private static unsafe void CopyBody(byte* from, byte* to, int bytes)
    {
        if (bytes > WordsMax)
        {
            Buffer.MemoryCopy(from, to, bytes, bytes);
            return;
        }

        for (int i = 0; i < bytes; i += sizeof(ulong))
        {
            *(ulong*)(to + i) = *(ulong*)(from + i);
        }
    }
}
