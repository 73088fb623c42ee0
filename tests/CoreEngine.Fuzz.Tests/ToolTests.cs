// Goal: coverage from the instrumented product guides libFuzzer. Method: the program runs as a process.
using System;
using System.IO;
using System.Linq;
using System.Text;
using CoreEngine.Cli.Cluster;
using Xunit;

namespace CoreEngine.Fuzz.Tests;

public sealed class ToolTests
{
    [LibFuzzerFact]
    [Trait("Category", "Slow")]
    public void Keep_saves_inputs_with_new_coverage_and_drops_redundant_ones()
    {
        using var corpus = new ScratchDirectory();
        string path = corpus.Sub("resp.txt");
        string[] redundant = [.. Enumerable.Range(100, 50).Select(static i => Base64($"get {i}\r\n"))];
        File.WriteAllLines(path, [.. redundant, Base64("*x\r\n")]);

        string output = Run("resp", "--seconds", "1", "--seed", "1", "--corpus", corpus.Path, "--keep");

        Assert.Matches(@"resp +[1-9][\d,]+ executions, +[1-9][\d,]+ accepted, .* 0 failures", output);
        string[] kept = File.ReadAllLines(path);
        Assert.InRange(kept.Except(redundant).Count(), 3, 1000);
        Assert.InRange(kept.Intersect(redundant).Count(), 0, 5);
    }

    private static string Base64(string text) => Convert.ToBase64String(Encoding.ASCII.GetBytes(text));

    private static string Run(params string[] arguments)
    {
        string program = Path.Combine(AppContext.BaseDirectory, "CoreEngine.Fuzz.dll");
        return ChildProcess.Run(["dotnet", program, .. arguments]).RequireSuccess();
    }

    private sealed class LibFuzzerFactAttribute : FactAttribute
    {
        public LibFuzzerFactAttribute() =>
            Skip = LibFuzzer.FindArchive() is null ? "libFuzzer is not installed (libclang-rt-dev)" : null;
    }
}
