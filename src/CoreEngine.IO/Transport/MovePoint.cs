using System;
using System.Buffers.Binary;
using System.Diagnostics;

namespace CoreEngine.IO.Transport;

/// <summary>The first word on a socket to which a connection moves: how many bytes of this lane came before it. Who
/// receives has read as many, or the old socket broke.</summary>
internal static class MovePoint
{
    /// <summary>Its length.</summary>
    internal const int Bytes = sizeof(ulong);

    /// <summary>The bytes to send.</summary>
    internal static byte[] Encode(ulong before)
    {
        byte[] word = new byte[Bytes];
        BinaryPrimitives.WriteUInt64LittleEndian(word, before);
        return word;
    }

    /// <summary>The count that the peer sent.</summary>
    internal static ulong Decode(ReadOnlySpan<byte> word) => BinaryPrimitives.ReadUInt64LittleEndian(word);

    /// <summary>Says it; a new socket takes the few bytes at once.</summary>
    /// <returns>False when the socket has ended.</returns>
    internal static bool TrySay(SocketPort port, ulong before) => port.SendNow(Encode(before)) == Bytes;

    /// <summary>Hears it, and compares.</summary>
    internal static bool TryHear(SocketPort port, ulong expected, TimeSpan timeout)
    {
        long start = Stopwatch.GetTimestamp();
        byte[] word = new byte[Bytes];
        for (int at = 0; at < Bytes;)
        {
            int count = port.Receive(word.AsMemory(at), timeout - Stopwatch.GetElapsedTime(start));
            if (count <= 0)
            {
                return false;
            }

            at += count;
        }

        return Decode(word) == expected;
    }
}
