using System;
using System.IO;
using System.Linq;
using System.Runtime.InteropServices;
using CoreEngine.Cli.Cluster;

namespace CoreEngine.Fuzz;

/// <summary>Runs LLVM's libFuzzer in this process, guided by SharpFuzz's edge counters.</summary>
internal static unsafe class LibFuzzer
{
    private const string LibraryName = "libfuzzer.so";

    /// <summary>SharpFuzz indexes its counters with 16 bits.</summary>
    private const int CounterBytes = 1 << 16;

    [UnmanagedFunctionPointer(CallingConvention.Cdecl)]
    private delegate int TestOneInput(byte* data, nuint length);

    /// <summary>The path of libFuzzer's static library; null if it is not installed.</summary>
    internal static string? FindArchive()
    {
        string cpu = RuntimeInformation.ProcessArchitecture == Architecture.Arm64 ? "aarch64" : "x86_64";
        return Environment.GetEnvironmentVariable("COREENGINE_LIBFUZZER")
            ?? (OperatingSystem.IsLinux() ? Directory.GetDirectories("/usr/lib", "llvm-*") : [])
                .Select(static llvm => Path.Combine(llvm, "lib", "clang"))
                .Where(Directory.Exists)
                .SelectMany(Directory.GetDirectories)
                .Select(version => Path.Combine(version, "lib", "linux", $"libclang_rt.fuzzer_no_main-{cpu}.a"))
                .Where(File.Exists)
                .Max(StringComparer.Ordinal);
    }

    /// <summary>Links the static library into a shared one in <paramref name="folder"/>.</summary>
    /// <exception cref="IOException">libFuzzer is missing or cannot be linked.</exception>
    internal static void Link(string folder)
    {
        string archive = FindArchive() ?? throw new FileNotFoundException(
            "libFuzzer was not found; install libclang-rt-dev, or set COREENGINE_LIBFUZZER to the path of "
            + "libclang_rt.fuzzer_no_main.a");
        ChildResult linker = ChildProcess.Run(
        [
            "c++", "-shared", "-o", Path.Combine(folder, LibraryName),
            "-Wl,--whole-archive", archive, "-Wl,--no-whole-archive",
        ]);
        if (linker.ExitCode != 0)
        {
            throw new IOException($"c++ could not link {archive}:\n{linker.Errors}");
        }
    }

    /// <summary>Must be called before any instrumented code runs.</summary>
    internal static void AllocateCounters() =>
        SharpFuzz.Common.Trace.SharedMem = (byte*)NativeMemory.AllocZeroed(CounterBytes);

    /// <summary>Discards the coverage of the current input.</summary>
    internal static void ClearCounters() => NativeMemory.Clear(SharpFuzz.Common.Trace.SharedMem, CounterBytes);

    /// <summary>Calls <paramref name="test"/> with each input. libFuzzer ends the process when it is done.</summary>
    internal static int Run(string[] flags, Action<ReadOnlySpan<byte>> test)
    {
        nint library = NativeLibrary.Load(Path.Combine(AppContext.BaseDirectory, LibraryName));
        var register = (delegate* unmanaged<byte*, byte*, void>)
            NativeLibrary.GetExport(library, "__sanitizer_cov_8bit_counters_init");
        var run = (delegate* unmanaged<int*, nint**, nint, int>)NativeLibrary.GetExport(library, "LLVMFuzzerRunDriver");
        register(SharpFuzz.Common.Trace.SharedMem, SharpFuzz.Common.Trace.SharedMem + CounterBytes);
        TestOneInput callback = (data, length) =>
        {
            SharpFuzz.Common.Trace.PrevLocation = 0;
            test(new ReadOnlySpan<byte>(data, (int)length));
            return 0;
        };

        // The runtime needs these signals to raise managed exceptions.
        string[] words = [Environment.ProcessPath!, "-handle_segv=0", "-handle_bus=0", "-handle_fpe=0", .. flags];
        nint[] strings = [.. words.Select(Marshal.StringToCoTaskMemUTF8), 0];
        fixed (nint* pinned = strings)
        {
            int count = words.Length;
            nint* arguments = pinned;
            int status = run(&count, &arguments, Marshal.GetFunctionPointerForDelegate(callback));
            GC.KeepAlive(callback);
            return status;
        }
    }
}
