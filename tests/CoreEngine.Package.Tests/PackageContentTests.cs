// Goal: a package holds what a host needs and nothing of the machine that built it.
// Method: the packed files are opened and looked through.
using System;
using System.IO;
using System.Linq;
using System.Reflection.Metadata;
using System.Reflection.PortableExecutable;
using System.Text;
using System.Text.Json.Nodes;
using System.Threading.Tasks;
using System.Xml.Linq;
using Xunit;

namespace CoreEngine.Package.Tests;

[Collection(nameof(Feed))]
public class PackageContentTests(Feed feed)
{
    [Theory]
    [InlineData("CoreEngine.Model")]
    [InlineData("CoreEngine.Protocol")]
    [InlineData("CoreEngine.IO")]
    [InlineData("CoreEngine")]
    [InlineData("CoreEngine.Simulation")]
    [InlineData("CoreEngine.Hosting")]
    [InlineData("CoreEngine.Yjs")]
    [InlineData("CoreEngine.Clients", "Google.Protobuf Grpc.AspNetCore.Server Grpc.Net.Client")]
    [InlineData("CoreEngine.Recipes", "CoreEngine DistributedLock.Core")]
    [InlineData("CoreEngine.Crypto", "NSec.Cryptography")]
    public async Task A_package_holds_assembly_documentation_and_readme(string project, string extra = "CoreEngine")
    {
        await feed.PackAsync();
        PackageFile package = PackageFile.Open(feed.PackageOf(project));
        Assert.Contains($"lib/net11.0/{project}.dll", package.Names);
        Assert.Contains($"lib/net11.0/{project}.xml", package.Names);
        string readme = Encoding.UTF8.GetString(package.Files["README.md"]);
        Assert.Equal(
            await File.ReadAllTextAsync(Path.Combine(SourceTree.Root, "tools", "package", "README.md")), readme);
        Assert.DoesNotMatch(@"\]\((?!https:)", readme);

        using var manifest = new MemoryStream(package.Files[$"{project}.nuspec"]);
        XElement metadata = XDocument.Load(manifest).Root!.Elements().Single();
        Assert.All(
            metadata.Descendants().Where(static element => element.Name.LocalName == "dependency"),
            dependency => Assert.True(
                Feed.Dependencies.Concat(extra.Split()).Contains(dependency.Attribute("id")!.Value)
                || dependency.Attribute("id")!.Value.StartsWith("CoreEngine.", StringComparison.Ordinal)));
        Assert.All(
            metadata.Descendants().Where(static element => element.Name.LocalName == "dependency"
                && element.Attribute("id")!.Value.StartsWith("CoreEngine", StringComparison.Ordinal)),
            static ours => Assert.Equal($"[{Feed.Version}]", ours.Attribute("version")!.Value));

        // NuGet's default excludes the analyzers of a dependency, and the source generator is one.
        Assert.All(
            metadata.Descendants().Where(static element => element.Name.LocalName == "dependency"
                && element.Attribute("id")!.Value is "CoreEngine" or "CoreEngine.Hosting" or "CoreEngine.Recipes"),
            static ours => Assert.Null(ours.Attribute("exclude")));
        XElement description = metadata.Elements().Single(static element => element.Name.LocalName == "description");
        Assert.Contains("CoreEngine", description.Value, StringComparison.Ordinal);
        XNamespace names = metadata.Name.Namespace;
        string release = Version.Parse(Feed.Version).ToString(3);
        Assert.StartsWith(release, (string?)metadata.Element(names + "releaseNotes"), StringComparison.Ordinal);
        Assert.Matches(
            Path.Exists(Path.Combine(SourceTree.Root, ".git")) ? "^[0-9a-f]{40}$" : "^$",
            (string?)metadata.Element(names + "repository")?.Attribute("commit") ?? "");
    }

    [Theory]
    [InlineData("CoreEngine.Model")]
    [InlineData("CoreEngine.Protocol")]
    [InlineData("CoreEngine.IO")]
    [InlineData("CoreEngine")]
    [InlineData("CoreEngine.Hosting")]
    [InlineData("CoreEngine.Yjs")]
    [InlineData("CoreEngine.Clients")]
    [InlineData("CoreEngine.Recipes")]
    [InlineData("CoreEngine.Crypto")]
    public async Task A_package_holds_an_image_of_its_assembly(string project)
    {
        await feed.PackAsync();
        PackageFile package = PackageFile.Open(feed.PackageOf(project));
        AssertIsImageOf(
            package.Files[$"lib/net11.0/{project}.dll"],
            package.Files[$"runtimes/{Feed.Runtime}/lib/net11.0/{project}.dll"]);
    }

    [Fact]
    public async Task The_tool_holds_images_and_names_each_for_its_platform()
    {
        const string Tool = "tools/net11.0/any/";
        await feed.PackAsync();
        PackageFile package = PackageFile.Open(feed.PackageOf("CoreEngine.Cli"));
        string folder = $"runtimes/{Feed.Runtime}/lib/net11.0/";
        string[] named =
        [
            .. from library in JsonNode.Parse(package.Files[$"{Tool}CoreEngine.Cli.deps.json"])!["targets"]![0]!
                   .AsObject()
               from asset in library.Value!["runtimeTargets"]?.AsObject() ?? []
               where (string?)asset.Value!["assetType"] == "runtime" && (string?)asset.Value["rid"] == Feed.Runtime
               select Tool + asset.Key,
        ];
        Assert.Contains($"{Tool}{folder}CoreEngine.dll", named);
        Assert.Contains($"{Tool}{folder}CoreEngine.Cli.dll", named);
        Assert.Equivalent(
            package.Names.Where(name => name.StartsWith(Tool + folder, StringComparison.Ordinal)), named, strict: true);
        Assert.All(named, name => AssertIsImageOf(package.Files[Tool + Path.GetFileName(name)], package.Files[name]));
    }

    [Theory]
    [InlineData("CoreEngine.Model")]
    [InlineData("CoreEngine.IO")]
    [InlineData("CoreEngine")]
    public async Task Symbols_lie_beside_and_no_path_of_the_building_machine_lies_in_either(string project)
    {
        await feed.PackAsync();
        byte[] dll = PackageFile.Open(feed.PackageOf(project)).Files[$"lib/net11.0/{project}.dll"];
        Assert.Equal(-1, dll.AsSpan().IndexOf(Encoding.UTF8.GetBytes(SourceTree.Root)));

        byte[] pdb = PackageFile.Open(feed.PackageOf(project, ".snupkg")).Files[$"lib/net11.0/{project}.pdb"];
        using MetadataReaderProvider provider = MetadataReaderProvider.FromPortablePdbImage([.. pdb]);
        MetadataReader reader = provider.GetMetadataReader();
        Assert.NotEmpty(reader.Documents);
        Assert.All(
            reader.Documents,
            place => Assert.StartsWith(
                "/_/", reader.GetString(reader.GetDocument(place).Name), StringComparison.Ordinal));
    }

    /// <summary>Each compilation has its own module ID, so an image of an earlier build fails.</summary>
    private static void AssertIsImageOf(byte[] assembly, byte[] image)
    {
        using PEReader source = new(new MemoryStream(assembly)), compiled = new(new MemoryStream(image));
        Assert.Equal(0, source.PEHeaders.CorHeader!.ManagedNativeHeaderDirectory.Size);
        Assert.NotEqual(0, compiled.PEHeaders.CorHeader!.ManagedNativeHeaderDirectory.Size);
        Assert.Equal(IdOf(source.GetMetadataReader()), IdOf(compiled.GetMetadataReader()));
        Assert.Equal(-1, image.AsSpan().IndexOf(Encoding.UTF8.GetBytes(SourceTree.Root)));

        static Guid IdOf(MetadataReader reader) => reader.GetGuid(reader.GetModuleDefinition().Mvid);
    }
}
