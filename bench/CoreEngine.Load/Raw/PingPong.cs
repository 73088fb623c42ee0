using System;
using System.IO;
using System.Net;
using System.Net.Sockets;
using System.Runtime.InteropServices;
using System.Threading;
using CoreEngine.Cli.Bench;

namespace CoreEngine.Load.Raw;

/// <summary>
/// The limit of the network: 64 bytes there and back on loopback, a thread at each end, as a C program does it.
/// </summary>
/// <remarks>The runtime's sockets only make the connection. Their descriptors block as long as nobody uses them
/// asynchronously, and send(2) and recv(2) are called on them directly.</remarks>
internal sealed class PingPong : IDisposable
{
    internal const int MessageBytes = 64;

    private readonly Socket _near;
    private readonly Socket _far;
    private readonly Thread _echo;

    internal PingPong()
    {
        using var listener = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        listener.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        listener.Listen(1);
        _near = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        _near.Connect(listener.LocalEndPoint!);
        _far = listener.Accept();
        _far.NoDelay = true;
        _echo = new Thread(Echo) { IsBackground = true, Name = "echo" };
        _echo.Start();
    }

    /// <summary>Plays for a while.</summary>
    internal Measurement Measure(double seconds, CancellationToken cancellationToken)
    {
        int socket = (int)_near.Handle;
        byte[] message = NewMessage();
        var key = new RowKey("tcp", MessageBytes, 1);
        Measurement row = RoundTrips.Measure(key, seconds, RoundTrip, cancellationToken);
        return row with { Remark = "round trips, blocking send(2) and recv(2)" };

        void RoundTrip()
        {
            Send(socket, message);
            if (!TryReceive(socket, message))
            {
                throw new IOException("the echo of the round-trip row closed its connection");
            }
        }
    }

    public void Dispose()
    {
        _near.Shutdown(SocketShutdown.Both);
        _echo.Join();
        _near.Dispose();
        _far.Dispose();
    }

    /// <summary>Pinned: the kernel is given its address.</summary>
    private static byte[] NewMessage() => GC.AllocateArray<byte>(MessageBytes, pinned: true);

    private static void Send(int socket, byte[] message)
    {
        int sent = 0;
        while (sent < MessageBytes)
        {
            nint rest = Marshal.UnsafeAddrOfPinnedArrayElement(message, sent);
            sent += Taken(
                NativeMethods.Send(socket, rest, (nuint)(MessageBytes - sent), NativeMethods.NoSignal), "send");
        }
    }

    /// <returns>False when the other side has closed.</returns>
    private static bool TryReceive(int socket, byte[] message)
    {
        int received = 0;
        while (received < MessageBytes)
        {
            nint rest = Marshal.UnsafeAddrOfPinnedArrayElement(message, received);
            nint count = NativeMethods.Receive(socket, rest, (nuint)(MessageBytes - received), 0);
            if (count == 0)
            {
                return false;
            }

            received += Taken(count, "recv");
        }

        return true;
    }

    /// <summary>How many bytes a call has moved: none when a signal came first.</summary>
    /// <exception cref="IOException">It failed; also when the descriptor does not block.</exception>
    private static int Taken(nint result, string call)
    {
        if (result >= 0)
        {
            return (int)result;
        }

        int error = Marshal.GetLastPInvokeError();
        return error == NativeMethods.Interrupted
            ? 0
            : throw new IOException($"{call} of the round-trip row: {Marshal.GetPInvokeErrorMessage(error)}");
    }

    private void Echo()
    {
        int socket = (int)_far.Handle;
        byte[] message = NewMessage();
        while (TryReceive(socket, message))
        {
            Send(socket, message);
        }
    }
}
