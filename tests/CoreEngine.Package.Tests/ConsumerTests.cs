// Goal: what a newcomer does first works: take the package, copy the README's example, run it.
// Method: the tree's packages are packed into a folder that is the only feed of a project outside of the tree, with a
// package cache of its own; that project holds the example, letter by letter, and names only CoreEngine.
using System;
using System.Globalization;
using System.IO;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using Xunit;

namespace CoreEngine.Package.Tests;

[Collection(nameof(Feed))]
public class ConsumerTests(Feed feed)
{
    private const string JitDelay = "System.Runtime.TieredCompilation.CallCountingDelayMs";

    private const string RandomIds =
        """
        abstract class Ids() : CoreEngine.StateMachine<Guid, int, Guid>(default, null!, null!, null!)
        {
            protected override Guid Apply(int command, CoreEngine.CommandContext context) => Guid.NewGuid();
        }
        """;

    private const string Project =
        """
        <Project Sdk="Microsoft.NET.Sdk">
          <PropertyGroup>
            <OutputType>Exe</OutputType>
            <TargetFramework>net11.0</TargetFramework>
            <ImplicitUsings>enable</ImplicitUsings>
            <Nullable>enable</Nullable>
            <TreatWarningsAsErrors>true</TreatWarningsAsErrors>
          </PropertyGroup>
          <ItemGroup>
            <PackageReference Include="PACKAGE" Version="*" />
          </ItemGroup>
        </Project>
        """;

    [Fact]
    public void The_example_has_twelve_lines_that_fit_a_screen()
    {
        var lines = ReadmeExample.Lines(ReadmeExample.Read(ReadmeExample.First));
        Assert.Equal(12, lines.Count);
        Assert.All(lines, static line => Assert.InRange(line.Length, 1, 120));
    }

    [Fact]
    public async Task The_example_builds_from_the_package_alone_and_prints_its_receipt_in_every_life()
    {
        string consumer = await BuildAsync("example", ReadmeExample.Read(ReadmeExample.First));

        ChildResult first = await RunAsync(consumer);
        Assert.True(first.ExitCode == 0, $"{first}");
        ulong index = IndexOf(first);

        // The second life finds what the first one wrote: the history goes on behind it.
        ChildResult second = await RunAsync(consumer);
        Assert.True(second.ExitCode == 0, $"{second}");
        Assert.True(IndexOf(second) > index, $"{first}\n{second}");
    }

    [Theory]
    [InlineData("default", "", "0")]
    [InlineData("off", "<PropertyGroup><CoreEngineFastWarmUp>false</CoreEngineFastWarmUp></PropertyGroup>", "")]
    [InlineData("own", $"<ItemGroup><RuntimeHostConfigurationOption Include='{JitDelay}' Value='7'/></ItemGroup>", "7")]
    [InlineData("template", "", "9", $$$"""{"configProperties": {"{{{JitDelay}}}": 9}}""")]
    public async Task The_packages_remove_the_JIT_delay_unless_the_application_decides(
        string name, string settings, string expected, string? template = null)
    {
        // The same build shows that the analyzer loads through another package, and that its warning is no error.
        string program = $"Console.Write(AppContext.GetData(\"{JitDelay}\"));\n{RandomIds}";
        ChildResult run = await RunAsync(
            await BuildAsync(name, program, "CoreEngine.Simulation", settings, template, "warning CE1002"));
        Assert.Equal(expected, run.Output.Trim());
    }

    [Fact]
    public Task Strict_warnings_fail_a_build_that_treats_warnings_as_errors() => BuildAsync(
        "strict",
        $"return;\n{RandomIds}",
        settings: "<PropertyGroup><CoreEngineStrictWarnings>true</CoreEngineStrictWarnings></PropertyGroup>",
        output: "error CE1002",
        exitCode: 1);

    [Fact]
    public async Task Three_replicas_of_the_tutorial_count_each_vote_once_and_restart_from_snapshots()
    {
        int ports = FreePorts.Below(3);
        string program = ReadmeExample.Read(ReadmeExample.Cluster).Replace(
            "7100", ports.ToString(CultureInfo.InvariantCulture), StringComparison.Ordinal);
        await File.WriteAllTextAsync(
            Path.Combine(feed.NewDirectory("cluster"), "Votes.cs"), ReadmeExample.Read(ReadmeExample.Machine));
        string consumer = await BuildAsync("cluster", program);
        for (int first = 1; first <= 4; first += 3)
        {
            ChildResult[] runs = await RunThreeAsync(consumer);
            Assert.Equal(
                Enumerable.Range(first, 3).Select(static vote => $"Vote {vote} for alice; snapshot taken: True"),
                runs.Select(static run => run.Output.Trim()).Order(StringComparer.Ordinal));
        }
    }

    [Fact]
    public async Task Three_replicas_of_the_documents_example_see_what_each_of_them_adds()
    {
        string program = ReadmeExample.Read(ReadmeExample.Document);
        Assert.InRange(ReadmeExample.Lines(program).Count, 10, 15);
        int ports = FreePorts.Below(3);
        program = program.Replace("7200", ports.ToString(CultureInfo.InvariantCulture), StringComparison.Ordinal);
        ChildResult[] runs = await RunThreeAsync(await BuildAsync("document", program));
        Assert.All(runs, static run => Assert.StartsWith(
            "gift of 1, gift of 2, gift of 3; Acknowledged at ", run.Output, StringComparison.Ordinal));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task The_simulations_example_of_thirty_lines_finds_the_bank_sound_and_a_forger_not()
    {
        string program = ReadmeExample.Read(ReadmeExample.Simulation);
        Assert.InRange(ReadmeExample.Lines(program).Count, 10, 34);
        string consumer = await BuildAsync("bank", program, "CoreEngine.Simulation");
        ChildResult sound = await RunAsync(consumer);
        Assert.True(sound.ExitCode == 0, $"{sound}");
        Assert.Matches(@"^50 seeds, \d+ simulated seconds, .*: passed\s*$", sound.Output);

        string forged = program.Replace(
            "_accounts[to] += amount", "_accounts[to] += 2 * amount", StringComparison.Ordinal);
        Assert.NotEqual(program, forged);
        ChildResult found = await RunAsync(await BuildAsync("forger", forged, "CoreEngine.Simulation"));
        Assert.True(found.ExitCode == 1, $"{found}");
        Assert.Contains("seed 1 failed", found.Output, StringComparison.Ordinal);
        Assert.Contains("money was made or lost", found.Output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_native_library_and_the_image_of_the_package_are_found()
    {
        string consumer = await BuildAsync(
            "backends",
            """
            using System.Net;
            using CoreEngine;
            Engine.Format("data", new(1, 1), replica: 1, segmentBytes: 1 << 20);
            var options = new EngineOptions
            {
                Replica = 1, Directory = "data", SegmentBytes = 1 << 20, Listen = new(IPAddress.Loopback, 0),
            };
            await using Engine engine = await Engine.OpenAsync(options);
            Console.WriteLine(engine.Backends);
            Console.WriteLine(typeof(Engine).Assembly.Location);
            """);
        ChildResult run = await RunAsync(consumer);
        Assert.True(run.ExitCode == 0, $"{run}");
        Assert.Contains($"runtimes/{Feed.Runtime}/lib/net11.0/CoreEngine.dll", run.Output, StringComparison.Ordinal);

        // Where no compiler was present the package holds no library, and the engine says that it does without.
        var packed = PackageFile.Open(feed.PackageOf("CoreEngine.IO")).Names;
        bool isPacked = packed.Any(static name => name.EndsWith("/libcoreengine_native.so", StringComparison.Ordinal));
        string way = isPacked ? "native library" : "libc (native library not found)";
        Assert.Contains($", {way}", run.Output, StringComparison.Ordinal);
    }

    /// <summary>Their standard input ends once all three have printed: until then they serve each other.</summary>
    private static async Task<ChildResult[]> RunThreeAsync(string consumer)
    {
        string program = Path.Combine("app", "Consumer.dll");
        ChildResult[] runs = await Shell.RunTogetherAsync(
            consumer, ["dotnet", program, "1"], ["dotnet", program, "2"], ["dotnet", program, "3"]);
        Assert.All(runs, static run => Assert.True(run.ExitCode == 0, $"{run}"));
        return runs;
    }

    /// <summary>The index in a line such as <c>Committed at g1/c1/t1/i2, proven by ...</c>.</summary>
    private static ulong IndexOf(ChildResult run)
    {
        const string Start = "Committed at ";
        string line = Assert.Single(run.Output.Trim().Split('\n'));
        Assert.StartsWith(Start, line, StringComparison.Ordinal);
        string coordinate = line[Start.Length..line.IndexOf(',', StringComparison.Ordinal)];
        string digits = new([.. coordinate.Reverse().TakeWhile(char.IsAsciiDigit).Reverse()]);
        return ulong.Parse(digits, CultureInfo.InvariantCulture);
    }

    private async Task<string> BuildAsync(
        string name, string program, string package = "CoreEngine", string settings = "", string? template = null,
        string output = "", int exitCode = 0)
    {
        await feed.PackAsync();
        string directory = feed.NewDirectory(name);
        await File.WriteAllTextAsync(
            Path.Combine(directory, "Consumer.csproj"),
            Project.Replace("PACKAGE", package, StringComparison.Ordinal)
                .Replace("</Project>", $"{settings}</Project>", StringComparison.Ordinal));
        await File.WriteAllTextAsync(Path.Combine(directory, "Program.cs"), program);
        if (template is not null)
        {
            await File.WriteAllTextAsync(Path.Combine(directory, "runtimeconfig.template.json"), template);
        }

        ChildResult built = await feed.DotnetAsync(directory, "build", "-c", "Release", "-o", "app", "--nologo");
        Assert.True(built.ExitCode == exitCode, $"{built}");
        Assert.Contains(output, built.Output, StringComparison.Ordinal);
        return directory;
    }

    private Task<ChildResult> RunAsync(string directory) =>
        feed.DotnetAsync(directory, Path.Combine("app", "Consumer.dll"));
}
