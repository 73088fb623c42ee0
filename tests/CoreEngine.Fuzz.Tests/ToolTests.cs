// Goal: coverage from the instrumented product guides libFuzzer. Method: the program runs as a process.
using System;
using System.Diagnostics;
using System.IO;
using System.Linq;
using System.Text;
using Xunit;

namespace CoreEngine.Fuzz.Tests;

public sealed class ToolTests
{
    [LibFuzzerFact]
    public void Keep_saves_inputs_with_new_coverage_and_drops_redundant_ones()
    {
        string corpus = Directory.CreateTempSubdirectory("coreengine-corpus-").FullName;
        try
        {
            string path = Path.Combine(corpus, "resp.txt");
            string[] redundant = [.. Enumerable.Range(100, 50).Select(static i => Base64($"get {i}\r\n"))];
            File.WriteAllLines(path, [.. redundant, Base64("*x\r\n")]);

            string output = Run("resp", "--seconds", "1", "--seed", "1", "--corpus", corpus, "--keep");

            Assert.Matches(@"resp +[1-9][\d,]+ executions, +[1-9][\d,]+ accepted, .* 0 failures", output);
            string[] kept = File.ReadAllLines(path);
            Assert.InRange(kept.Except(redundant).Count(), 3, 1000);
            Assert.InRange(kept.Intersect(redundant).Count(), 0, 5);
        }
        finally
        {
            Directory.Delete(corpus, recursive: true);
        }
    }

    private static string Base64(string text) => Convert.ToBase64String(Encoding.ASCII.GetBytes(text));

    private static string Run(params string[] arguments)
    {
        string program = Path.Combine(AppContext.BaseDirectory, "CoreEngine.Fuzz.dll");
        var start = new ProcessStartInfo("dotnet", [program, .. arguments]) { RedirectStandardOutput = true };
        using Process process = Process.Start(start)!;
        string output = process.StandardOutput.ReadToEnd();
        process.WaitForExit();
        Assert.True(process.ExitCode == 0, output);
        return output;
    }

    private sealed class LibFuzzerFactAttribute : FactAttribute
    {
        public LibFuzzerFactAttribute() =>
            Skip = LibFuzzer.FindArchive() is null ? "libFuzzer is not installed (libclang-rt-dev)" : null;
    }
}
