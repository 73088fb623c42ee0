using System;
using System.Runtime.InteropServices;

namespace CoreEngine.IO.Transport;

/// <summary>Direct socket calls, chiefly a non-blocking send on a blocking socket, which .NET lacks.</summary>
/// <remarks>
/// One asynchronous .NET call would make the socket non-blocking permanently. Blocking receives would then wait behind
/// the runtime's poll thread, at one more wake-up per message. The marshaller holds the handle during each call.
/// </remarks>
internal static partial class NativeMethods
{
    private const int DontWait = 0x40;
    private const int NoSignal = 0x4000;
    private const int ShutdownBoth = 2;

    /// <summary>Sends without blocking.</summary>
    /// <returns>Bytes taken; negative: failed, see <see cref="Marshal.GetLastPInvokeError"/>.</returns>
    internal static unsafe nint SendNow(SafeHandle socket, ReadOnlySpan<byte> bytes)
    {
        // The pointer and the length come from the same span, pinned for the call.
        fixed (byte* start = bytes)
        {
            return Send(socket, start, (nuint)bytes.Length, DontWait | NoSignal);
        }
    }

    /// <summary>Sends some bytes, blocking until the socket accepts at least one.</summary>
    internal static unsafe nint SendBlocking(SafeHandle socket, ReadOnlySpan<byte> bytes)
    {
        // As above.
        fixed (byte* start = bytes)
        {
            return Send(socket, start, (nuint)bytes.Length, NoSignal);
        }
    }

    /// <summary>Waits for at least one byte.</summary>
    /// <returns>Bytes received; 0: the other side has closed; negative: failed.</returns>
    internal static unsafe nint ReceiveBlocking(SafeHandle socket, Span<byte> bytes)
    {
        // As above.
        fixed (byte* start = bytes)
        {
            return Receive(socket, start, (nuint)bytes.Length, 0);
        }
    }

    /// <summary>Ends both directions and unblocks pending calls.</summary>
    internal static int Shutdown(SafeHandle socket) => Shutdown(socket, ShutdownBoth);

    [LibraryImport("libc", EntryPoint = "socket")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    internal static partial int CreateSocket(int family, int type, int protocol);

    [LibraryImport("libc", EntryPoint = "geteuid")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    internal static partial uint GetEffectiveUser();

    [LibraryImport("libc", EntryPoint = "send", SetLastError = true)]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static unsafe partial nint Send(SafeHandle socket, byte* bytes, nuint length, int flags);

    [LibraryImport("libc", EntryPoint = "recv", SetLastError = true)]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static unsafe partial nint Receive(SafeHandle socket, byte* bytes, nuint length, int flags);

    [LibraryImport("libc", EntryPoint = "shutdown", SetLastError = true)]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial int Shutdown(SafeHandle socket, int how);
}
