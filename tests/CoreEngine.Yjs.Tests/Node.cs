using System;
using System.Diagnostics;
using System.IO;
using System.Linq;
using System.Threading.Tasks;
using Xunit;

namespace CoreEngine.Yjs.Tests;

/// <summary>Runs this project's .mjs scripts, by file name, with the Editor sample's pinned packages.</summary>
internal static class Node
{
    private static readonly Lazy<Task<string>> Installed = new(InstallAsync);

    /// <summary>Starts a script with its three standard streams redirected. The caller ends the process.</summary>
    internal static async Task<Process> StartAsync(string script, params string[] arguments) =>
        Spawn("node", await Installed.Value, [script, .. arguments]);

    /// <summary>Runs a script on the given input, asserts that it succeeds, and returns its output.</summary>
    internal static async Task<string> RunAsync(string script, string input, params string[] arguments)
    {
        using Process process = await StartAsync(script, arguments);
        return await FinishAsync(process, input);
    }

    private static async Task<string> InstallAsync()
    {
        string target = Directory.CreateDirectory(Path.Combine(SourceTree.Root, "out", "yjs-tests")).FullName;
        string[] sources =
        [
            .. Directory.GetFiles(Path.Combine(SourceTree.Root, "src/samples/Editor/client"), "package*.json"),
            Path.Combine(SourceTree.Root, "src/samples/Editor/client/saved.js"),
            .. Directory.GetFiles(Path.Combine(SourceTree.Root, "tests/CoreEngine.Yjs.Tests"), "*.mjs",
                SearchOption.AllDirectories),
        ];
        sources.ToList().ForEach(file => File.Copy(file, Path.Combine(target, Path.GetFileName(file)), true));
        string wanted = await File.ReadAllTextAsync(Path.Combine(target, "package-lock.json"));
        string stamp = Path.Combine(target, "installed.json");
        if (!File.Exists(stamp) || await File.ReadAllTextAsync(stamp) != wanted)
        {
            using Process npm = Spawn("npm", target, ["ci", "--ignore-scripts", "--no-audit", "--no-fund"]);
            await FinishAsync(npm, "");
            await File.WriteAllTextAsync(stamp, wanted);
        }

        return target;
    }

    private static Process Spawn(string program, string directory, string[] arguments) =>
        Process.Start(new ProcessStartInfo(program, arguments)
        {
            WorkingDirectory = directory,
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        })!;

    private static async Task<string> FinishAsync(Process process, string input)
    {
        Task<string> output = process.StandardOutput.ReadToEndAsync();
        Task<string> errors = process.StandardError.ReadToEndAsync();
        try
        {
            await process.StandardInput.WriteAsync(input);
            process.StandardInput.Close();
            await process.WaitForExitAsync().WaitAsync(TimeSpan.FromMinutes(8));
        }
        finally
        {
            process.Kill(entireProcessTree: true);
        }

        Assert.True(process.ExitCode == 0, await errors);
        return await output;
    }
}
