using System;
using System.IO;
using System.Linq;
using System.Text.RegularExpressions;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using Xunit;

namespace CoreEngine.Package.Tests;

/// <summary>Builds the sample and the manual's web applications outside the checkout and uses them over HTTP.</summary>
[Collection(nameof(Feed))]
[Trait("Category", "Long")]
public class HostedConsumerTests(Feed feed)
{
    private const string Tea = """{"item": "tea", "quantity": 2, "amount": 5}""";

    [Fact]
    public async Task The_sample_runs_from_the_packages()
    {
        await feed.PackAsync();
        await RunSampleAsync(CopySample(SourceTree.Root, NewDirectory("packages")));
    }

    [Fact]
    public async Task The_sample_runs_against_a_clone()
    {
        string home = NewDirectory("source");
        string clone = Path.Combine(home, "engine clone");
        ChildResult cloned = await Shell.RunAsync(
            ["git", "clone", "--depth=1", $"file://{SourceTree.Root}", clone], home);
        Assert.True(cloned.ExitCode == 0, $"{cloned}");
        await RunSampleAsync(CopySample(clone, home), $"-p:CoreEngineSource={clone}");
        Assert.True(Directory.Exists(Path.Combine(clone, "src/CoreEngine.Hosting/bin")));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task The_sample_places_an_order_once_although_its_key_is_forgotten()
    {
        await feed.PackAsync();
        string directory = CopySample(SourceTree.Root, NewDirectory("forgetful"));
        string program = Path.Combine(directory, "Program.cs");
        await File.WriteAllTextAsync(
            program,
            (await File.ReadAllTextAsync(program)).Replace("Of(id,", "Of(Guid.NewGuid(),", StringComparison.Ordinal));
        using var web = new WebCluster(feed, directory, size: 3);
        web.Start(Path.Combine(directory, "run.sh"));

        Assert.Matches("^200 ", await web.SendAsync(1, "PUT /orders/a", Tea));
        Assert.Matches("^409 .*placed earlier", await web.SendAsync(2, "PUT /orders/a", Tea));
    }

    [Fact]
    public async Task The_readme_counts_visits_across_a_restart()
    {
        string directory = await BuildAsync("README.md", "visits");
        for (int visits = 1; visits <= 2; visits++)
        {
            using var web = new WebCluster(feed, directory, size: 1);
            web.Start("dotnet", "app/Orders.dll", "--urls", web.UrlOf(1));
            Assert.Equal($"200 {visits}", await web.SendAsync(1, "POST /visits"));
        }
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task The_simulation_of_hosts_passes_and_finds_tickets_that_are_sold_twice()
    {
        await feed.PackAsync();
        string directory = CopySample(SourceTree.Root, NewDirectory("tickets"), "*.csproj");
        string project = Path.Combine(directory, "Orders.csproj");
        await File.WriteAllTextAsync(project, Regex.Replace(
            await File.ReadAllTextAsync(project),
            "(<PackageReference Include=\"CoreEngine.)Hosting(.*)",
            "$0 ${1}Simulation$2"));
        string program = ReadmeExample.Read("hosts", "docs/host-simulation.md");
        Assert.Matches(@"(?m)^10 seeds, \d+ simulated seconds, .*: passed", await RunAsync(program));

        string wrapping = program.Replace("++_last", "_last = (_last % 200) + 1", StringComparison.Ordinal);
        Assert.Matches(@"seed 1 failed: .* was sold twice", await RunAsync(wrapping));

        async Task<string> RunAsync(string text)
        {
            await File.WriteAllTextAsync(Path.Combine(directory, "Program.cs"), text);
            return (await feed.DotnetAsync(directory, "run", "-c", "Release")).Output;
        }
    }

    [Fact]
    public async Task The_tutorial_gives_the_results_that_it_shows()
    {
        using var web = new WebCluster(feed, await BuildAsync("docs/getting-started.md", "stock", "service"), size: 3);
        for (int n = 1; n <= 3; n++)
        {
            string[] settings = [$"--urls={web.UrlOf(n)}", $"--CoreEngine:Replica={n}", $"--CoreEngine:Directory={n}"];
            web.Start("dotnet", ["app/Orders.dll", .. settings]);
        }

        Assert.Equal("200 5", await web.SendAsync(1, "PUT /changes/a", Tea));
        Assert.Equal("200 5", await web.SendAsync(2, "PUT /changes/a", Tea));
        Assert.Matches("^409 .*not enough", await web.SendAsync(3, "PUT /changes/b", """{"item":"tea","amount":-6}"""));
        Assert.Matches("^422 ", await web.SendAsync(3, "PUT /changes/a", """{"item":"tea","amount":7}"""));
        Assert.Matches("^422 .*null", await web.SendAsync(3, "PUT /changes/c", """{"amount":7}"""));
        Assert.Equal("200 5", await web.SendAsync(3, "GET /stock/tea"));
    }

    private async Task RunSampleAsync(string directory, params string[] buildArguments)
    {
        using var web = new WebCluster(feed, directory, size: 3);
        web.Start(Path.Combine(directory, "run.sh"), buildArguments);
        Assert.Equal("200 Healthy", await web.SendAsync(1, "GET /health/live"));
        Assert.Matches("^200 ", await web.SendAsync(1, "GET /health/ready"));
        string placed = await web.SendAsync(1, "PUT /orders/a", Tea);
        Assert.Equal("""200 {"number":1,"id":"a","item":"tea","quantity":2,"shipped":false}""", placed);
        Assert.Equal(placed, await web.SendAsync(2, "PUT /orders/a", Tea));
        Assert.Matches("^409 ", await web.SendAsync(3, "PUT /orders/a", "{}"));
        Assert.Matches("^422 ", await web.SendAsync(3, "PUT /orders/b", "{}"));
        Assert.Matches("^401 ", await web.SendAsync(3, "GET /admin/backup"));
        Assert.Equal(
            """200 [{"number":1,"id":"a","item":"tea","quantity":2,"shipped":true}]""",
            await web.SendAsync(3, "GET /orders", until: "true"));
    }

    /// <summary>Builds a page's code and settings with the sample's project file.</summary>
    private async Task<string> BuildAsync(string page, params string[] examples)
    {
        await feed.PackAsync();
        string directory = CopySample(SourceTree.Root, NewDirectory(examples[0]), "*.csproj");
        string text = await File.ReadAllTextAsync(Path.Combine(SourceTree.Root, page));
        await File.WriteAllTextAsync(
            Path.Combine(directory, "appsettings.json"), Regex.Match(text, "(?s)```json(.*?)```").Groups[1].Value);
        await Task.WhenAll(examples.Select(name =>
            File.WriteAllTextAsync(Path.Combine(directory, $"{name}.cs"), ReadmeExample.Read(name, page))));
        ChildResult built = await feed.DotnetAsync(directory, "build", "-c", "Release", "-o", "app");
        Assert.True(built.ExitCode == 0, $"{built}");
        return directory;
    }

    /// <summary>Third-party packages come from this machine's cache, and ours only from the feed.</summary>
    private string NewDirectory(string name)
    {
        string directory = feed.NewDirectory(name);
        string file = Path.Combine(directory, "nuget.config");
        string sources = $"""
              <add key="cache" value="{Feed.MachineCache}" />
            </packageSources>
            <packageSourceMapping>
              <packageSource key="local"><package pattern="CoreEngine*" /></packageSource>
              <packageSource key="cache"><package pattern="*" /></packageSource>
            </packageSourceMapping>
            """;
        File.WriteAllText(file, File.ReadAllText(file).Replace("</packageSources>", sources, StringComparison.Ordinal));
        return directory;
    }

    private static string CopySample(string checkout, string home, string pattern = "*")
    {
        string target = Directory.CreateDirectory(Path.Combine(home, "my orders")).FullName;
        foreach (string file in Directory.GetFiles(Path.Combine(checkout, "src/samples/Orders"), pattern))
        {
            File.Copy(file, Path.Combine(target, Path.GetFileName(file)));
        }

        return target;
    }
}
