using System;
using System.Buffers.Binary;
using System.Collections.Generic;
using CoreEngine.IO.Log;
using CoreEngine.Model;

namespace CoreEngine.Storage;

/// <summary>Places of a log whose records are lost, and of which nothing tells what they were.</summary>
/// <remarks>What a leader has confirmed about a log holds for the places that were lost then: rot that comes later, in
/// an older place even, is not settled by it. Shard's thread only.</remarks>
internal sealed class LostRanges
{
    private const int PlaceBytes = 16;

    /// <summary>Where more are lost, none is listed: the doubt comes back with each opening until their segments are
    /// given up.</summary>
    private const int PlacesMax = 64;

    internal const int BodyBytesMax = PlacesMax * PlaceBytes;

    private readonly List<(ulong Lsn, ulong EndLsn)> _places = [];

    /// <summary>Bytes that <see cref="Write"/> needs.</summary>
    internal int BodyBytes => _places.Count > PlacesMax ? 0 : _places.Count * PlaceBytes;

    /// <summary>Records stood there that no neighbour names.</summary>
    internal void Add(LogDamage damage) => _places.Add((damage.Lsn, damage.EndLsn));

    /// <summary>Writes them: <c>u64 lsn | u64 endLsn</c> each, little endian.</summary>
    internal void Write(Span<byte> body)
    {
        Invariant.Holds(body.Length == BodyBytes);
        for (int i = 0; i < body.Length / PlaceBytes; i++)
        {
            BinaryPrimitives.WriteUInt64LittleEndian(body[(i * PlaceBytes)..], _places[i].Lsn);
            BinaryPrimitives.WriteUInt64LittleEndian(body[((i * PlaceBytes) + 8)..], _places[i].EndLsn);
        }
    }

    /// <summary>True when a body that was written earlier lists all of these.</summary>
    internal bool AreAllIn(ReadOnlySpan<byte> body)
    {
        bool all = true;
        foreach ((ulong lsn, ulong endLsn) in _places)
        {
            all &= Lists(body, lsn, endLsn);
        }

        return all;
    }

    private static bool Lists(ReadOnlySpan<byte> body, ulong lsn, ulong endLsn)
    {
        for (int at = 0; at + PlaceBytes <= body.Length; at += PlaceBytes)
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
