using System;
using System.Diagnostics;
using System.IO;
using System.Threading.Tasks;
using Xunit;
using Xunit.Abstractions;

namespace CoreEngine.Cli.Tests.Lifecycle;

/// <summary>Goal: no sequence of an operator's steps loses a write or ends unhealthy. Method: a seed chooses the
/// entry point, the kinds of state, the zones and the steps. "./build.sh operator" sets the variables.</summary>
public sealed class SeededOperatorTests(ITestOutputHelper output)
{
    private const int Steps = 5;

    [Fact]
    [Trait("Category", "Long")]
    public async Task FreshSeeds_LoseNothing_AndEndHealthy()
    {
        int first = Setting("SEED") ?? Random.Shared.Next(1 << 30);
        int next = first;
        TimeSpan duration = TimeSpan.FromMinutes(Setting("MINUTES") ?? 0);
        var watch = Stopwatch.StartNew();
        do
        {
            output.WriteLine($"seed {next} at {watch.Elapsed.TotalSeconds:F0} s");
            await RunAsync(next++);
        }
        while (watch.Elapsed < duration);
        await File.WriteAllTextAsync(
            Path.Combine(AppContext.BaseDirectory, "report.txt"), $"operator: seeds {first} to {next - 1} passed\n");
    }

    private static int? Setting(string name) =>
        Environment.GetEnvironmentVariable($"COREENGINE_OPERATOR_{name}") is { Length: > 0 } text
            ? int.Parse(text, null)
            : null;

    private static async Task RunAsync(int seed)
    {
        // The first numbers of consecutive seeds would be alike.
        var random = new Random(unchecked((int)new Model.Prng((ulong)seed).Next()));
        await using var site = new Site(random.Next(4) switch
        {
            0 => new ServerDeployment(),
            1 => new HostedDeployment(Parts.All),
            2 => new HostedDeployment((Parts)(1 << random.Next(9))),
            _ => new HostedDeployment((Parts)random.Next(1, (int)Parts.All)),
        });
        bool hasZones = random.Next(3) == 0;
        site.Configure = machine => machine with { Zone = hasZones ? $"eu/{machine.Id % 3}" : null };
        Act[] acts = random.GetItems(Enum.GetValues<Act>(), Steps);
        site.Say($"seed {seed}: {site.Deployment.GetType().Name} with {site.Deployment.Parts}; zones {hasZones}");
        var staff = new Operator(site, random);
        await (random.Next(4) == 0 ? staff.FormFromOneAsync() : staff.FormAsync());
        foreach (Act act in acts)
        {
            await staff.RunAsync(act);
        }
    }
}
