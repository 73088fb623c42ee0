using System;
using System.Buffers;
using System.Diagnostics;

namespace CoreEngine.IO.Transport;

/// <summary>Sends and receives a connection's first frame. Receiving has a deadline and never reads ahead.</summary>
internal static class HelloExchange
{
    /// <summary>Sends a hello. The socket is new, so its buffer takes the few bytes at once.</summary>
    /// <returns>False when the connection has ended.</returns>
    internal static bool TrySend(SocketPort port, in Hello hello)
    {
        byte[] frame = new byte[Hello.FrameBytes];
        hello.WriteFrame(frame);
        ReadOnlyMemory<byte> rest = frame;
        while (!rest.IsEmpty)
        {
            int count = port.SendBlocking(rest);
            if (count < 0)
            {
                return false;
            }

            rest = rest[count..];
        }

        return port.Push(wait: true) > 0;
    }

    /// <summary>Receives a hello.</summary>
    /// <param name="timeout">Applies to the whole frame, however slowly it arrives.</param>
    /// <param name="fault">The detail for <see cref="HelloRefusal.NotAHello"/>.</param>
    internal static HelloRefusal Receive(SocketPort port, TimeSpan timeout, out Hello hello, out FrameFault fault)
    {
        FrameRules rules = FrameRules.ForHello;
        hello = default;
        fault = FrameFault.None;
        long start = Stopwatch.GetTimestamp();
        byte[] frame = new byte[FrameCodec.HeaderBytes];

        // Read the length alone first, so that another protocol is rejected after four bytes.
        HelloRefusal refusal = Fill(port, frame.AsMemory(0, sizeof(int)), start, timeout);
        if (refusal != HelloRefusal.None)
        {
            return refusal;
        }

        // These bytes start a TLS alert or handshake record. As a length they would exceed the limit.
        if (frame[0] is 21 or 22 && frame[1] == 3)
        {
            return HelloRefusal.SpeaksTls;
        }

        if (!FrameCodec.IsLengthValid(frame, rules))
        {
            fault = FrameFault.Length;
            return HelloRefusal.NotAHello;
        }

        refusal = Fill(port, frame.AsMemory(sizeof(int)), start, timeout);
        if (refusal != HelloRefusal.None)
        {
            return refusal;
        }

        fault = FrameCodec.ReadHeader(frame, rules, out _, out int bodyLength, out _);
        if (fault != FrameFault.None)
        {
            return HelloRefusal.NotAHello;
        }

        Array.Resize(ref frame, FrameCodec.HeaderBytes + bodyLength);
        refusal = Fill(port, frame.AsMemory(FrameCodec.HeaderBytes), start, timeout);
        return refusal != HelloRefusal.None ? refusal : Parse(frame, rules, out hello, out fault);
    }

    private static HelloRefusal Parse(byte[] frame, in FrameRules rules, out Hello hello, out FrameFault fault)
    {
        hello = default;
        byte[] scratch = [];
        FrameReader reader = new(new ReadOnlySequence<byte>(frame), rules, ref scratch);
        if (reader.TryRead(out FrameHeader header, out ReadOnlySpan<byte> body, out fault) != FrameStatus.Frame)
        {
            return HelloRefusal.NotAHello;
        }

        if (!Hello.TryReadBody(body, out hello))
        {
            fault = FrameFault.BodyLength;
            return HelloRefusal.NotAHello;
        }

        if (header.From != hello.Replica || header.To != hello.Target)
        {
            fault = FrameFault.Address;
            return HelloRefusal.NotAHello;
        }

        return HelloRefusal.None;
    }

    internal static HelloRefusal Fill(SocketPort port, Memory<byte> target, long start, TimeSpan timeout)
    {
        while (!target.IsEmpty)
        {
            int count = port.Receive(target, timeout - Stopwatch.GetElapsedTime(start));
            if (count <= 0)
            {
                return count < 0 ? HelloRefusal.Timeout
                    : port.Tls is { Failure: not null } ? HelloRefusal.CredentialsRefused : HelloRefusal.Closed;
            }

            target = target[count..];
        }

        return HelloRefusal.None;
    }
}
