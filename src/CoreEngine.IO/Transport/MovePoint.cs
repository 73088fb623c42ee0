using System;
using System.Buffers.Binary;
using System.Diagnostics;

namespace CoreEngine.IO.Transport;

/// <summary>
/// The first value on a socket that a connection moves to: the number of bytes sent on the lane so far. If the receiver
/// has read a different number, the old socket lost data.
/// </summary>
internal static class MovePoint
{
    internal const int Bytes = sizeof(ulong);

    internal static byte[] Encode(ulong before)
    {
        byte[] word = new byte[Bytes];
        BinaryPrimitives.WriteUInt64LittleEndian(word, before);
        return word;
    }

    internal static ulong Decode(ReadOnlySpan<byte> word) => BinaryPrimitives.ReadUInt64LittleEndian(word);

    /// <summary>Sends the move point, which fits a new socket's buffer; false if the socket has ended.</summary>
    internal static bool TrySend(SocketPort port, ulong before) => port.SendNow(Encode(before)) == Bytes;

    /// <summary>Receives the move point, and returns whether it arrived in time and matches.</summary>
    internal static bool TryVerify(SocketPort port, ulong expected, TimeSpan timeout)
    {
        long start = Stopwatch.GetTimestamp();
        byte[] word = new byte[Bytes];
        return HelloExchange.Fill(port, word, start, timeout) == HelloRefusal.None && Decode(word) == expected;
    }
}
