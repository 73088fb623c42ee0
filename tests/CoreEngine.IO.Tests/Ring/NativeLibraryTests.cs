// Goal: the C library reads and writes nothing that is not its own, on any path, and loads wherever the runtime does.
// Method: its test program, built with AddressSanitizer and UBSan, on a real file and a real ring; the versions of the
// system's C library that the built file names.
using System;
using System.IO;
using System.Runtime.InteropServices;
using System.Text;
using System.Text.RegularExpressions;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using Xunit;

namespace CoreEngine.IO.Tests.Ring;

public class NativeLibraryTests
{
    /// <summary>Of glibc: the runtime's own libraries need it. native/README.md names it too.</summary>
    private static readonly Version Oldest = new(2, 27);

    [InstalledFact("cmake", "cc")]
    [Trait("Category", "Slow")]
    public async Task Native_TheTestProgramFindsNothing_UnderSanitizers()
    {
        using var directory = new ScratchDirectory();
        string build = Path.Combine(directory.Path, "build");
        await RunAsync("cmake", "-S", Path.Combine(SourceTree.Root, "native"), "-B", build, "-DCE_TEST=ON");
        await RunAsync("cmake", "--build", build, "--target", "test_native");
        string output = await RunAsync(
            Path.Combine(build, "test_native"), Path.Combine(directory.Path, "file"));
        Assert.EndsWith("0 failures", output.TrimEnd(), StringComparison.Ordinal);
    }

    [InstalledFact("cmake", "cc")]
    public void Native_NeedsNoNewerLibcThanTheRuntime()
    {
        // The names of the versions are text in the file, and the loader refuses the file when it lacks one of them.
        string text = File.ReadAllText(Built(), Encoding.Latin1);
        Assert.Contains("ce_abi_version", text, StringComparison.Ordinal);
        foreach (Match needed in Regex.Matches(text, @"GLIBC_(?<version>\w[\w.]*)"))
        {
            bool isOld = Version.TryParse(needed.Groups["version"].Value, out Version? version) && version <= Oldest;
            Assert.True(isOld, $"{needed.Value} is newer than {Oldest}: 'objdump -T {Built()}' names what needs it.");
        }

        string manual = File.ReadAllText(Path.Combine(SourceTree.Root, "native", "README.md"));
        Assert.Contains($"glibc {Oldest} or later", manual, StringComparison.Ordinal);
    }

    /// <summary>The library that the tests use, and the package carries.</summary>
    private static string Built()
    {
        string system = RuntimeInformation.ProcessArchitecture == Architecture.Arm64 ? "linux-arm64" : "linux-x64";
        return Path.Combine(AppContext.BaseDirectory, "runtimes", system, "native", "libcoreengine_native.so");
    }

    private static async Task<string> RunAsync(params string[] command) =>
        (await ChildProcess.RunAsync(command)).RequireSuccess();
}
