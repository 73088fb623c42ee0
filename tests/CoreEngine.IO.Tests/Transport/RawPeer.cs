using System;
using System.IO;
using System.Net;
using System.Net.Sockets;
using System.Runtime.InteropServices;
using CoreEngine.IO.Transport;

namespace CoreEngine.IO.Tests.Transport;

/// <summary>A peer made of bare sockets that dials a transport and says what it likes.</summary>
internal sealed class RawPeer : IDisposable
{
    private const int PatienceMilliseconds = 30_000;
    private readonly Socket _socket;

    /// <summary>What speaks through the socket; null: this peer itself.</summary>
    private readonly Stream? _cover;

    /// <param name="target">Whom it dials.</param>
    /// <param name="receiveBufferBytes">Of the socket; 0: as the system likes.</param>
    /// <param name="cover">Encrypts, for one; null: the bytes go as they are.</param>
    internal RawPeer(IPEndPoint target, int receiveBufferBytes = 0, Func<Socket, Stream>? cover = null)
    {
        _socket = new Socket(target.AddressFamily, SocketType.Stream, ProtocolType.Tcp)
        {
            ReceiveTimeout = PatienceMilliseconds,
            NoDelay = true,
        };
        if (receiveBufferBytes != 0)
        {
            _socket.ReceiveBufferSize = receiveBufferBytes;
        }

        _socket.Connect(target);
        _cover = cover?.Invoke(_socket);
    }

    internal static Hello GoodHello(uint replica, uint target, Lane lane, ulong session = 1, ulong incarnation = 77) =>
        new(1, 1, lane, HelloRefusal.None, replica, target, incarnation, TransportRig.Cluster, Hello.Required, session);

    internal static byte[] Bytes(in Hello hello)
    {
        byte[] frame = new byte[Hello.FrameBytes];
        hello.WriteFrame(frame);
        return frame;
    }

    internal static byte[] Frame(uint from, uint to, ulong sequence, byte[] body)
    {
        FrameWriter writer = new(body, default);
        byte[] frame = new byte[writer.FrameBytes];
        FrameHeader header = new(0x20, 0, 1, from, to, 7, sequence, ~sequence);
        writer.WriteTo(frame, header, FrameCodec.HashOf(TransportRig.Cluster));
        return frame;
    }

    internal void Send(ReadOnlySpan<byte> bytes)
    {
        if (_cover is null)
        {
            _ = _socket.Send(bytes);
            return;
        }

        _cover.Write(bytes);
    }

    /// <summary>Makes the kernel drop every packet for this peer, as a firewall would.</summary>
    internal void DropAllPackets() => DropAllPackets(_socket);

    /// <summary>Attaches the socket filter "return 0", which needs no privileges.</summary>
    internal static void DropAllPackets(Socket socket)
    {
        const int SocketLevel = 1;
        const int AttachFilter = 26;
        const int ReturnZero = 6;
        long[] instructions = GC.AllocateArray<long>(1, pinned: true);
        instructions[0] = ReturnZero;
        long address = Marshal.UnsafeAddrOfPinnedArrayElement(instructions, 0);
        socket.SetRawSocketOption(
            SocketLevel, AttachFilter, [.. BitConverter.GetBytes(1L), .. BitConverter.GetBytes(address)]);
        GC.KeepAlive(instructions);
    }

    /// <summary>True when a receive would return something.</summary>
    internal bool HasBytes => _socket.Available > 0;

    internal byte[] ReceiveExactly(int count)
    {
        byte[] bytes = new byte[count];
        int have = 0;
        while (have < count)
        {
            int got = Receive(bytes.AsSpan(have));
            if (got == 0)
            {
                return bytes[..have];
            }

            have += got;
        }

        return bytes;
    }

    /// <summary>True when the transport ends the connection; what it says before is thrown away.</summary>
    internal bool IsEnded()
    {
        byte[] sink = new byte[4096];
        try
        {
            while (Receive(sink) > 0)
            {
            }

            return true;
        }
        catch (Exception error) when (error is SocketException or IOException)
        {
            return (error as SocketException ?? error.InnerException as SocketException)?.SocketErrorCode
                is SocketError.ConnectionReset or SocketError.ConnectionAborted;
        }
    }

    /// <summary>Says hello and reads the answer.</summary>
    internal Hello Greet(in Hello hello)
    {
        Send(Bytes(hello));
        byte[] answer = ReceiveExactly(Hello.FrameBytes);
        return Hello.TryReadBody(answer.AsSpan(FrameCodec.HeaderBytes), out Hello read) ? read : default;
    }

    public void Dispose()
    {
        _cover?.Dispose();
        _socket.Dispose();
    }

    private int Receive(Span<byte> target) => _cover is null ? _socket.Receive(target) : _cover.Read(target);
}
