using System;
using System.ComponentModel;
using System.Linq;
using System.Runtime.InteropServices;
using System.Text;

namespace CoreEngine.Cli.Locking;

/// <summary>Linux's process calls. The base library can neither start a session nor send signals.</summary>
internal static partial class Posix
{
    internal const int Kill = 9;
    internal const int Terminate = 15;
    internal const int NoSuchFile = 2;

    private const int NotExecutable = 8;
    private const int OpenFiles = 7;
    private const int Pipe = 13;
    private const int Child = 17;
    private const int Interrupted = 4;
    private const int SetChildSubreaper = 36;

    /// <summary>POSIX_SPAWN_SETSIGDEF, POSIX_SPAWN_SETSIGMASK and POSIX_SPAWN_SETSID.</summary>
    private const short SpawnFlags = 0x04 | 0x08 | 0x80;

    /// <summary>Makes this process the parent of orphaned descendants, and the only one to collect exit codes.
    /// </summary>
    internal static void AdoptDescendants()
    {
        // The runtime's handler would reap every child if this is process 1, as in a container.
        _ = SetHandler(Child, 0);
        if (Control(SetChildSubreaper, 1, 0, 0, 0) != 0)
        {
            throw new Win32Exception();
        }
    }

    /// <summary>Starts a program from the PATH as the leader of a new session and process group.</summary>
    /// <exception cref="Win32Exception">It cannot be started.</exception>
    internal static int Spawn(Invocation program)
    {
        // Larger than posix_spawnattr_t and sigset_t in glibc and musl.
        Span<long> attributes = stackalloc long[64];
        Span<long> signals = stackalloc long[16];
        signals.Clear();
        Check(InitializeAttributes(attributes));
        Check(SetFlags(attributes, SpawnFlags));
        Check(SetMask(attributes, signals));

        // The runtime ignores SIGPIPE, which a program would inherit.
        signals[0] = 1L << (Pipe - 1);
        Check(SetDefaults(attributes, signals));

        // The generated marshaller for string arrays intermittently throws OverflowException in a checked build.
        nint[] shell = [ToNative("/bin/sh"), ToNative("-c"), ToNative("exec \"$0\" \"$@\"")];
        nint[] arguments = [.. program.Command.Select(ToNative), 0];
        nint[] variables = [.. program.Variables.Select(ToNative), 0];

        // posix_spawn cannot set a limit, so this process has the program's for the moment.
        nuint[] own = new nuint[2];
        bool isLowered = program.OpenFiles is { } soft && SwapLimit(0, OpenFiles, default, own) == 0
            && SwapLimit(0, OpenFiles, [soft, own[1]], default) == 0;
        int error = Spawn(out int process, arguments[0], 0, attributes, arguments, variables);

        // Unlike execvp and the shell, posix_spawnp does not run a script without #!.
        error = error != NotExecutable ? error
            : Spawn(out process, shell[0], 0, attributes, [.. shell, .. arguments], variables);
        _ = isLowered ? SwapLimit(0, OpenFiles, own, default) : 0;
        Array.ForEach([.. shell, .. arguments, .. variables], Marshal.FreeCoTaskMem);
        Check(error);
        return process;
    }

    /// <summary>Blocks until a child has ended.</summary>
    /// <returns>Its ID and its exit code as a shell reports it, or null if there are no children.</returns>
    internal static (int Process, int Code)? WaitForChild()
    {
        int process;
        int status;
        do
        {
            process = Wait(-1, out status, 0);
        }
        while (process < 0 && Marshal.GetLastPInvokeError() == Interrupted);
        int signal = status & 0x7F;
        return process < 0 ? null : (process, signal == 0 ? (status >> 8) & 0xFF : 128 + signal);
    }

    [LibraryImport("libc", EntryPoint = "kill")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    internal static partial int Send(int process, int signal);

    private static nint ToNative(string bytes)
    {
        nint native = Marshal.AllocCoTaskMem(bytes.Length + 1);
        Marshal.Copy(Encoding.Latin1.GetBytes(bytes + '\0'), 0, native, bytes.Length + 1);
        return native;
    }

    private static void Check(int error)
    {
        if (error != 0)
        {
            throw new Win32Exception(error);
        }
    }

    [LibraryImport("libc", EntryPoint = "prlimit")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial int SwapLimit(int process, int resource, ReadOnlySpan<nuint> next, Span<nuint> old);

    [LibraryImport("libc", EntryPoint = "signal")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial nint SetHandler(int signal, nint handler);

    [LibraryImport("libc", EntryPoint = "prctl", SetLastError = true)]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial int Control(int option, nuint first, nuint second, nuint third, nuint fourth);

    [LibraryImport("libc", EntryPoint = "waitpid", SetLastError = true)]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial int Wait(int process, out int status, int options);

    [LibraryImport("libc", EntryPoint = "posix_spawnattr_init")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial int InitializeAttributes(Span<long> attributes);

    [LibraryImport("libc", EntryPoint = "posix_spawnattr_setflags")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial int SetFlags(Span<long> attributes, short flags);

    [LibraryImport("libc", EntryPoint = "posix_spawnattr_setsigmask")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial int SetMask(Span<long> attributes, ReadOnlySpan<long> signals);

    [LibraryImport("libc", EntryPoint = "posix_spawnattr_setsigdefault")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial int SetDefaults(Span<long> attributes, ReadOnlySpan<long> signals);

    [LibraryImport("libc", EntryPoint = "posix_spawnp")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial int Spawn(
        out int process, nint file, nint actions, Span<long> attributes, Span<nint> arguments, Span<nint> environment);
}
