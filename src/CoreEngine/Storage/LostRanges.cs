using System;
using System.Buffers.Binary;
using System.Collections.Generic;
using CoreEngine.IO.Log;
using CoreEngine.Model;

namespace CoreEngine.Storage;

/// <summary>The corrupt byte ranges of a log whose records cannot be identified.</summary>
/// <remarks>
/// A leader's confirmation of a log covers only the ranges that were lost at the time. It does not cover later
/// corruption, even of older records. Shard's thread only.
/// </remarks>
internal sealed class LostRanges
{
    private const int RangeBytes = 16;

    /// <summary>
    /// Beyond this many ranges none is listed, so the state loss recurs at each start until their segments are deleted.
    /// </summary>
    private const int RangesMax = 64;

    internal const int BodyBytesMax = RangesMax * RangeBytes;

    private readonly List<(ulong Lsn, ulong EndLsn)> _ranges = [];

    /// <summary>Bytes that <see cref="Write"/> needs.</summary>
    internal int BodyBytes => _ranges.Count > RangesMax ? 0 : _ranges.Count * RangeBytes;

    internal void Add(LogCorruption corruption) => _ranges.Add((corruption.Lsn, corruption.EndLsn));

    /// <summary>Writes each range as <c>u64 lsn | u64 endLsn</c>, little endian.</summary>
    internal void Write(Span<byte> body)
    {
        Invariant.Holds(body.Length == BodyBytes);
        for (int i = 0; i < body.Length / RangeBytes; i++)
        {
            BinaryPrimitives.WriteUInt64LittleEndian(body[(i * RangeBytes)..], _ranges[i].Lsn);
            BinaryPrimitives.WriteUInt64LittleEndian(body[((i * RangeBytes) + 8)..], _ranges[i].EndLsn);
        }
    }

    /// <summary>Whether a body that was written earlier lists all current ranges.</summary>
    internal bool AreAllIn(ReadOnlySpan<byte> body)
    {
        bool all = true;
        foreach ((ulong lsn, ulong endLsn) in _ranges)
        {
            all &= Lists(body, lsn, endLsn);
        }

        return all;
    }

    private static bool Lists(ReadOnlySpan<byte> body, ulong lsn, ulong endLsn)
    {
        for (int at = 0; at + RangeBytes <= body.Length; at += RangeBytes)
        {
            if (BinaryPrimitives.ReadUInt64LittleEndian(body[at..]) == lsn
                && BinaryPrimitives.ReadUInt64LittleEndian(body[(at + 8)..]) == endLsn)
            {
                return true;
            }
        }

        return false;
    }
}
