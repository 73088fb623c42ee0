using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Reflection;
using System.Runtime.InteropServices;
using System.Threading.Tasks;
using System.Xml.Linq;
using CoreEngine.Cli.Cluster;
using Xunit;

[assembly: Trait("Category", "Slow")]

namespace CoreEngine.Package.Tests;

/// <summary>
/// The packages of this tree in a folder of their own, outside of the tree, with room for consumers beside it.
/// Shared by all tests; removed afterwards.
/// </summary>
public sealed class Feed : IDisposable
{
    /// <summary>The packages that ours depend on. They are copied into the feed.</summary>
    /// <remarks>NSec is left out, so every consumer shows that it builds without it.</remarks>
    internal static readonly string[] Dependencies =
    [
        "K4os.Compression.LZ4", "Microsoft.Extensions.ObjectPool",
    ];

    private static readonly string[] Settings =
        ["Directory.Build.props", "Directory.Build.targets", "Directory.Packages.props"];

    private readonly string _home = Directory.CreateTempSubdirectory("coreengine-package-").FullName;
    private readonly Lazy<Task> _packing;

    public Feed() => _packing = new Lazy<Task>(PackAllAsync);

    /// <summary>The product's version with a build number, as <c>./build.sh pack</c> gives it.</summary>
    internal static string Version { get; } = $"{typeof(Feed).Assembly.GetName().Version!.ToString(3)}.31000000";

    /// <summary>The only platform that gets images here. The build has already compiled most of them.</summary>
    internal static string Runtime { get; } =
        RuntimeInformation.ProcessArchitecture == Architecture.Arm64 ? "linux-arm64" : "linux-x64";

    /// <summary>The packages that this tree was built with.</summary>
    internal static string MachineCache { get; } = Environment.GetEnvironmentVariable("NUGET_PACKAGES") ?? Path.Combine(
        Environment.GetFolderPath(Environment.SpecialFolder.UserProfile), ".nuget", "packages");

    internal Dictionary<string, string> SdkEnvironment => new()
    {
        ["NUGET_PACKAGES"] = Cache,
        ["DOTNET_CLI_UI_LANGUAGE"] = "en",
        ["DOTNET_NOLOGO"] = "1",
        ["DOTNET_CLI_TELEMETRY_OPTOUT"] = "1",
        ["MSBUILDDISABLENODEREUSE"] = "1",
        ["UseSharedCompilation"] = "false",
    };

    /// <summary>Where the packages lie.</summary>
    internal string Packages => Path.Combine(_home, "feed");

    /// <summary>Where a restore unpacks: no cache in which an older build of the same version may lie.</summary>
    private string Cache => Path.Combine(_home, "cache");

    /// <summary>Packs what was built beside this test; the work is done once.</summary>
    internal Task PackAsync() => _packing.Value;

    /// <summary>Path of the one package of a project.</summary>
    internal string PackageOf(string project, string extension = ".nupkg") =>
        Directory.GetFiles(Packages, $"{project}.*{extension}")
            .Single(path => char.IsDigit(Path.GetFileName(path)[project.Length + 1]));

    /// <summary>A new directory that inherits no settings: neither of this tree nor of what lies above.</summary>
    internal string NewDirectory(string name)
    {
        string directory = Directory.CreateDirectory(Path.Combine(_home, name)).FullName;
        foreach (string file in Settings)
        {
            File.WriteAllText(Path.Combine(directory, file), "<Project />\n");
        }

        File.WriteAllText(
            Path.Combine(directory, "nuget.config"),
            $"""
            <configuration>
              <config>
                <add key="globalPackagesFolder" value="{Cache}" />
              </config>
              <packageSources>
                <clear />
                <add key="local" value="{Packages}" />
              </packageSources>
              <fallbackPackageFolders>
                <clear />
              </fallbackPackageFolders>
            </configuration>
            """);
        return directory;
    }

    /// <summary>Runs the SDK of this tree; no server of it outlives the call.</summary>
    internal Task<ChildResult> DotnetAsync(string directory, params string[] arguments) =>
        Shell.RunAsync(["dotnet", .. arguments], directory, SdkEnvironment);

    public void Dispose() => Directory.Delete(_home, recursive: true);

    /// <summary>The dependency as this tree was built with it, from where the build has put it.</summary>
    private void CopyDependency(string dependency)
    {
        string version = XDocument.Load(Path.Combine(SourceTree.Root, "Directory.Packages.props"))
            .Descendants("PackageVersion")
            .Single(item => item.Attribute("Include")!.Value == dependency).Attribute("Version")!.Value;
        string name = dependency.ToLowerInvariant();
        File.Copy(
            Path.Combine(MachineCache, name, version, $"{name}.{version}.nupkg"),
            Path.Combine(Packages, $"{name}.{version}.nupkg"));
    }

    private async Task PackAllAsync()
    {
        Directory.CreateDirectory(Packages);
        Array.ForEach(Dependencies, CopyDependency);
        string configuration = typeof(Feed).Assembly
            .GetCustomAttribute<AssemblyConfigurationAttribute>()!.Configuration;
        ChildResult packed = await Shell.RunAsync(
            [
                "dotnet", "msbuild", "tools/Pack.proj", "-nologo", $"-p:Configuration={configuration}",
                $"-p:PackageVersion={Version}", $"-p:PackageOutputPath={Packages}", $"-p:ImageRuntimes={Runtime}",
            ],
            SourceTree.Root,
            new Dictionary<string, string> { ["MSBUILDDISABLENODEREUSE"] = "1", ["DOTNET_CLI_UI_LANGUAGE"] = "en" });
        if (packed.ExitCode != 0)
        {
            throw new InvalidOperationException($"packing failed: {packed}");
        }
    }
}

/// <summary>The tests that share the packages: packed once.</summary>
[CollectionDefinition(nameof(Feed))]
public sealed class FeedSharing : ICollectionFixture<Feed>
{
}
