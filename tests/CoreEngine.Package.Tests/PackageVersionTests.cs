// Goal: NuGet never serves an application an old build under the version of a new one.
// Method: the packaging script chooses versions for a small tree without git, while its files change.
using System;
using System.Collections.Generic;
using System.IO;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using Xunit;

namespace CoreEngine.Package.Tests;

public sealed class PackageVersionTests : IDisposable
{
    private const string Source = "src/CoreEngine/Engine.cs";

    private readonly string _root = Directory.CreateTempSubdirectory("coreengine version ").FullName;

    public PackageVersionTests()
    {
        string readme = Path.Combine("tools", "package", "README.md");
        Array.ForEach([Source, "native/ring.c", "src/CoreEngine.Lab/Bench/Row.cs", "global.json", readme], Change);
        File.Copy(Path.Combine(SourceTree.Root, "Directory.Build.props"), Path.Combine(_root, "Directory.Build.props"));
    }

    public void Dispose() => Directory.Delete(_root, recursive: true);

    [Theory]
    [InlineData(Source)]
    [InlineData("src/CoreEngine/New File.cs")]
    [InlineData("src/CoreEngine.Hosting/Dashboard/page.js")]
    [InlineData("native/ring.c")]
    [InlineData("src/CoreEngine.Lab/Bench/Row.cs")]
    [InlineData("Directory.Packages.props")]
    [InlineData("tools/ReadyToRun/ReadyToRun.csproj")]
    [InlineData("src/CoreEngine.Cli/bin/Release/net11.0/runtimes/linux-arm64/native/libcoreengine_native.so")]
    public async Task A_changed_input_gets_a_higher_version(string file)
    {
        Version before = await VersionAsync();
        Change(file);
        Assert.True(await VersionAsync() > before);
    }

    [Fact]
    public async Task Unchanged_inputs_keep_their_version()
    {
        Version before = await VersionAsync();
        Assert.Equal(typeof(Feed).Assembly.GetName().Version!.ToString(3), before.ToString(3));
        Array.ForEach(["src/CoreEngine/obj/cache", "src/CoreEngine/bin/Engine.dll", "tests/Test.cs"], Change);
        File.SetLastWriteTimeUtc(Path.Combine(_root, Source), DateTime.UtcNow.AddDays(1));
        Assert.Equal(before, await VersionAsync());
    }

    [Fact]
    public async Task The_version_rises_after_a_revert_although_the_clock_is_behind()
    {
        Directory.CreateDirectory(Path.Combine(_root, "out"));
        await File.WriteAllTextAsync(Path.Combine(_root, "out/package-version"), "other 2000000000\n");
        Assert.Equal(2000000001, (await VersionAsync()).Revision);
        Change("src/CoreEngine/Added.cs");
        Assert.Equal(2000000002, (await VersionAsync()).Revision);
        File.Delete(Path.Combine(_root, "src/CoreEngine/Added.cs"));
        Assert.Equal(2000000003, (await VersionAsync()).Revision);
    }

    private void Change(string file)
    {
        string path = Path.Combine(_root, file);
        Directory.CreateDirectory(Path.GetDirectoryName(path)!);
        File.AppendAllText(path, "changed\n");
    }

    private async Task<Version> VersionAsync()
    {
        ChildResult result = await Shell.RunAsync(
            ["bash", "-euo", "pipefail", "-c", "source tools/packages.sh; package_version"],
            SourceTree.Root,
            new Dictionary<string, string>
            {
                ["root"] = _root,
                ["configuration"] = "Release",
                ["framework"] = "net11.0",
            });
        Assert.True(result.ExitCode == 0, $"{result}");
        return Version.Parse(result.Output);
    }
}
