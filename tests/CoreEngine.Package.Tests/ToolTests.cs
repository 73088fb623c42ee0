using System;
using System.IO;
using System.Linq;
using System.Reflection.Metadata;
using System.Reflection.PortableExecutable;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using Xunit;

namespace CoreEngine.Package.Tests;

[Collection(nameof(Feed))]
public class ToolTests(Feed feed)
{
    [Fact]
    [Trait("Category", "Long")]
    public async Task The_tool_installs_from_its_package_alone_and_runs_a_replica()
    {
        string home = feed.NewDirectory("tool");
        await feed.PackAsync();
        ChildResult installed = await feed.DotnetAsync(home, "tool", "install", "CoreEngine.Cli", "--tool-path", "bin");
        Assert.True(installed.ExitCode == 0, $"{installed}");
        int port = FreePorts.Below(2);
        await File.WriteAllTextAsync(Path.Combine(home, "replica.json"), $$"""
            { "replica": 1, "directory": "data", "keys": "keys", "peers": [],
              "listen": "127.0.0.1:{{port + 1}}", "client": "127.0.0.1:{{port + 2}}" }
            """);

        // Keys need the packaged libsodium.
        await RunAsync(home, "keys --replicas 1 --dir keys");
        await RunAsync(home, "format data --replica 1");
        ChildResult served = await RunAsync(home, "run --config replica.json --stop-with-parent");
        Assert.StartsWith("ready:", served.Output, StringComparison.Ordinal);
        Assert.Equal(
            HasNativeLibrary(Path.Combine(SourceTree.Root, "src", "CoreEngine.Cli", "bin")), HasNativeLibrary(home));
    }

    [Fact]
    public async Task The_tool_neither_holds_nor_names_the_simulator_or_the_lab()
    {
        await feed.PackAsync();
        PackageFile package = PackageFile.Open(feed.PackageOf("CoreEngine.Cli"));
        string[] assemblies = [.. package.Names.Where(name => name.EndsWith(".dll", StringComparison.Ordinal))];
        Assert.Contains("tools/net11.0/any/CoreEngine.Cli.dll", assemblies);
        foreach (string name in assemblies.Where(name => name.Contains("/CoreEngine", StringComparison.Ordinal)))
        {
            using var image = new PEReader(new MemoryStream(package.Files[name]));
            MetadataReader reader = image.GetMetadataReader();
            Assert.All(
                reader.AssemblyReferences.Select(one => reader.GetString(reader.GetAssemblyReference(one).Name))
                    .Append(name),
                used => Assert.DoesNotMatch(@"CoreEngine\.(Simulation|Lab)", used));
        }
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task The_lab_installs_from_its_package_alone_and_runs_the_demo_that_needs_both_tools()
    {
        string home = feed.NewDirectory("lab");
        await feed.PackAsync();
        ChildResult installed = await feed.DotnetAsync(home, "tool", "install", "CoreEngine.Lab", "--tool-path", "bin");
        Assert.True(installed.ExitCode == 0, $"{installed}");
        await RunAsync(home, "demo --byzantine --seconds 5", "coreengine-lab");
    }

    private static bool HasNativeLibrary(string directory) =>
        Directory.GetFiles(directory, "libcoreengine_native.so", SearchOption.AllDirectories).Length > 0;

    private static async Task<ChildResult> RunAsync(string home, string command, string name = "coreengine")
    {
        string tool = Path.Combine(home, "bin", name);
        ChildResult result = (await Shell.RunTogetherAsync(home, [[tool, .. command.Split(' ')]]))[0];
        Assert.True(result.ExitCode == 0, $"{command}: {result}");
        return result;
    }
}
