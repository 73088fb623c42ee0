using System;
using System.Buffers.Binary;
using System.Collections.Generic;
using System.Security.Cryptography;
using System.Threading;
using CoreEngine.Cli.KeyValue;

namespace CoreEngine.Cli.Server;

/// <summary>Log entries that mark the position of a connection's reads among its writes. The replica that proposed a
/// marker runs the reads when it applies it. Their keys and values never enter the log.</summary>
/// <remarks>To the store a marker is an EXPIRE with both NX and XX, which changes nothing and which no client can
/// send. Its key is a nonce of the proposing process and a tag. Thread-safe.</remarks>
internal sealed class ReadMarkers
{
    internal const int Bytes = 2 + KeyBytes + 1 + Expiry.Bytes;

    private const int KeyBytes = 2 * sizeof(ulong);
    private const int TagOffset = 2 + sizeof(ulong);
    private const ExpiryOptions Never = ExpiryOptions.IfAbsent | ExpiryOptions.IfPresent;

    private readonly byte[] _prefix =
        [(byte)KeyValueOperation.Expire, KeyBytes, .. RandomNumberGenerator.GetBytes(sizeof(ulong))];

    private readonly Lock _lock = new();
    private readonly Dictionary<ulong, (PendingReads Reads, int Run)> _waiting = [];
    private ulong _lastTag;

    internal ReadMarkers(KeyValueMachine machine) => machine.MarkerApplied = Apply;

    internal static bool IsMarker(ReadOnlySpan<byte> command) => command.Length == Bytes
        && command is [(byte)KeyValueOperation.Expire, KeyBytes, ..]
        && command[(2 + KeyBytes)..] is [Expiry.Bytes, (byte)Never, ..];

    /// <summary>Writes the marker for a run of reads, and returns its tag, which is never 0.</summary>
    internal ulong Add(PendingReads reads, int run, Span<byte> marker)
    {
        ulong tag;
        lock (_lock)
        {
            tag = ++_lastTag;
            _waiting.Add(tag, (reads, run));
        }

        _prefix.CopyTo(marker);
        BinaryPrimitives.WriteUInt64LittleEndian(marker[TagOffset..], tag);
        marker[2 + KeyBytes] = Expiry.Bytes;
        new Expiry(Never, 0).Write(marker[^Expiry.Bytes..]);
        return tag;
    }

    /// <summary>Forgets a marker, if it has not been applied.</summary>
    internal void Remove(ulong tag) => _ = Take(tag);

    /// <summary>On the state machine's thread: runs the reads that wait for this marker, if any do.</summary>
    private void Apply(ReadOnlySpan<byte> marker, KeyValueStore store)
    {
        ulong tag = BinaryPrimitives.ReadUInt64LittleEndian(marker[TagOffset..]);
        if (marker.StartsWith(_prefix) && Take(tag) is ({ } reads, int run))
        {
            reads.RunMarked(run, tag, store);
        }
    }

    private (PendingReads? Reads, int Run) Take(ulong tag)
    {
        lock (_lock)
        {
            return _waiting.Remove(tag, out (PendingReads, int) waiting) ? waiting : default;
        }
    }
}
