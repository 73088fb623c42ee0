using System;
using System.Runtime.InteropServices;

namespace CoreEngine.IO.Ring;

/// <summary>The libc socket calls that rings need: a non-blocking send, and a socket pair for probing.</summary>
internal static partial class NativeMethods
{
    private const int LocalFamily = 1;
    private const int StreamKind = 1;
    private const int CloseOnExecKind = 0x80000;
    private const int SendNoWait = 0x40;
    private const int SendNoSignal = 0x4000;

    /// <summary>Two connected sockets: zero, or -1 with the error set.</summary>
    internal static unsafe int SocketPair(out int near, out int far)
    {
        // socketpair writes two descriptors.
        int* pair = stackalloc int[2];
        int result = SocketPair(LocalFamily, StreamKind | CloseOnExecKind, 0, pair);
        near = result < 0 ? -1 : pair[0];
        far = result < 0 ? -1 : pair[1];
        return result;
    }

    /// <summary>Sends without blocking. Returns the bytes accepted, or -1 with the error set.</summary>
    internal static nint SendNow(int socket, nint address, int length) =>
        Send(socket, address, (nuint)length, SendNoWait | SendNoSignal);

    internal static unsafe nint SendNow(int socket, ReadOnlySpan<byte> bytes)
    {
        // Pointer and length come from the same span, pinned for the call.
        fixed (byte* start = bytes)
        {
            return SendNow(socket, (nint)start, bytes.Length);
        }
    }

    [LibraryImport(Libc, EntryPoint = "socketpair", SetLastError = true)]
    private static unsafe partial int SocketPair(int family, int kind, int protocol, int* pair);

    [LibraryImport(Libc, EntryPoint = "send", SetLastError = true)]
    private static partial nint Send(int socket, nint bytes, nuint length, int flags);
}
