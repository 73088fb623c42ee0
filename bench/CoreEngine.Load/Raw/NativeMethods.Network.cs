using System.Runtime.InteropServices;

namespace CoreEngine.Load.Raw;

/// <summary>What a C program calls to send and to receive. Both may block, and the collector must not wait for them: so
/// the runtime is told of each call.</summary>
internal static partial class NativeMethods
{
    /// <summary>MSG_NOSIGNAL: a closed connection is an error, no signal.</summary>
    internal const int NoSignal = 0x4000;

    /// <summary>EINTR: a signal came first.</summary>
    internal const int Interrupted = 4;

    [LibraryImport(Libc, EntryPoint = "send", SetLastError = true)]
    internal static partial nint Send(int socket, nint bytes, nuint length, int flags);

    [LibraryImport(Libc, EntryPoint = "recv", SetLastError = true)]
    internal static partial nint Receive(int socket, nint bytes, nuint length, int flags);
}
