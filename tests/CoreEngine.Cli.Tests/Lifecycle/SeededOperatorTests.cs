using System;
using System.Collections.Generic;
using System.Diagnostics;
using System.IO;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Simulation.Engines;
using Xunit;

namespace CoreEngine.Cli.Tests.Lifecycle;

/// <summary>Goal: no sequence of an operator's steps loses a write or ends unhealthy. Method: a seed chooses the kinds
/// of state, the settings, the troubles and the steps. "./build.sh operator" sets the variables.</summary>
public sealed class SeededOperatorTests(ITestOutputHelper output)
{
    private const int Steps = 5;

    private static readonly TimeSpan Limit = TimeSpan.FromHours(2);

    private int _steps;

    [Theory]
    [Trait("Category", "Slow")]
    [Trait("Time", "Virtual")]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    [InlineData(4)]
    [InlineData(506400227)] // A host stops while its backup waits for the control group.
    public Task A_simulated_site_loses_nothing_and_ends_healthy(int seed) => SimulateAsync(seed);

    [Theory]
    [Trait("Category", "Slow")]
    [Trait("Time", "Virtual")]
    [InlineData(1, 3)]
    [InlineData(2, 5)]
    public Task A_disk_that_is_lost_at_any_moment_takes_no_acknowledged_change_with_it(int seed, int replicas) =>
        new VirtualEnvironment((ulong)seed).RunAsync(
            async () =>
            {
                var random = new Random(unchecked((int)new Model.Prng((ulong)seed).Next()));
                await using var site = new Site(new HostedDeployment(Parts.Document | Parts.Catalog));
                site.ChooseEnding = () => random.Next(2) == 0 ? Ending.Kill : Ending.PowerCut;
                var staff = new Operator(site, random);
                await staff.FormAsync(replicas);
                for (int step = 0; step < Steps; step++)
                {
                    await staff.RunAsync(Act.LoseDisk);
                }
            },
            Limit);

    [Fact]
    [Trait("Category", "Slow")]
    [Trait("Time", "Virtual")]
    public async Task A_seed_gives_the_same_trace_twice_and_another_seed_does_not()
    {
        ulong[] traces = await Task.WhenAll(TraceAsync(1), TraceAsync(1), TraceAsync(2));
        output.WriteLine($"trace {traces[0]:x16}");
        Assert.Equal(traces[0], traces[1]);
        Assert.NotEqual(traces[0], traces[2]);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task FreshSeeds_FindNothing()
    {
        int first = Setting("SEED") ?? Random.Shared.Next(1 << 30);
        int next = first;
        TimeSpan duration = TimeSpan.FromMinutes(Setting("MINUTES") ?? 0);
        bool isReal = Setting("REAL") == 1;
        var watch = Stopwatch.StartNew();
        List<string> failures = [];
        do
        {
            int seed = next++;
            output.WriteLine($"seed {seed} at {watch.Elapsed.TotalSeconds:F0} s");
            if (await Record.ExceptionAsync(() => isReal ? RunAsync(seed) : SimulateAsync(seed)) is { } error)
            {
                failures.Add($"seed {seed}: {error}");
            }
        }
        while (watch.Elapsed < duration);

        await ReportAsync($"seeds {first} to {next - 1} in {(isReal ? "real" : "virtual")} time", failures.Count);
        Assert.True(failures.Count == 0, string.Join("\n\n", failures));
    }

    private static int? Setting(string name) =>
        Environment.GetEnvironmentVariable($"COREENGINE_OPERATOR_{name}") is { Length: > 0 } text
            ? int.Parse(text, null)
            : null;

    /// <summary>Takes every kind of state through a wipe, a resize and a power cut of all machines.</summary>
    /// <returns>A hash of the time of every step, and of every frame's bytes.</returns>
    private static async Task<ulong> TraceAsync(ulong seed)
    {
        var environment = new VirtualEnvironment(seed);
        await environment.RunAsync(OperateAsync, Limit);
        return environment.Trace.Hash;

        static async Task OperateAsync()
        {
            await using var site = new Site(new HostedDeployment(Parts.All));
            var staff = new Operator(site, new(1));
            await staff.FormAsync();
            await site.WipeAsync([2]);
            await site.StartAsync(2);
            await staff.RunAsync(Act.Resize);
            site.ChooseEnding = static () => Ending.PowerCut;
            await site.KillAsync(site.Running);
            await site.StartAsync(site.Wanted);
            await site.AuditAsync();
        }
    }

    /// <summary>The servers are processes, so they need real time.</summary>
    private static IDeployment DrawDeployment(Random random, Parts more) => random.Next(12) switch
    {
        < 3 when !Ambient.IsSimulated => new ServerDeployment(),
        3 => new HostedDeployment(Parts.All | Parts.Remote | Parts.Catalog | more),
        _ => new HostedDeployment(DrawParts(random) | more),
    };

    /// <summary>A step costs in proportion to the groups, so most sites have few. Parts that the application opens
    /// on demand have more states than the others, and are drawn more often.</summary>
    private static Parts DrawParts(Random random) => Enum.GetValues<Parts>()
        .Where(part => part is not (Parts.All or Parts.Tables) && random.Next(OddsOf(part)) == 0)
        .DefaultIfEmpty(Parts.Group).Aggregate(static (all, part) => all | part);

    private static int OddsOf(Parts part) =>
        part is Parts.Named or Parts.Tenant ? 2 : part is Parts.Remote or Parts.Document or Parts.Catalog ? 4 : 8;

    private static Act[] ActsOf(bool isListed, Backups backups) =>
        isListed ? [Act.RollRestarts, Act.RollNewDisks, Act.SendCommands, Act.LoseDisk]
        : backups == Backups.Directory ? [.. Enum.GetValues<Act>(), Act.RollNewDisks, Act.LoseDisk, Act.RestoreAdvised]
        : [.. Enum.GetValues<Act>().Except([Act.RestoreAdvised]), Act.RollNewDisks, Act.LoseDisk];

    private Task SimulateAsync(int seed) => new VirtualEnvironment((ulong)seed).RunAsync(() => RunAsync(seed), Limit);

    private async Task RunAsync(int seed)
    {
        // The first numbers of consecutive seeds would be alike.
        var random = new Random(unchecked((int)new Model.Prng((ulong)seed).Next()));
        await using var site = new Site(DrawDeployment(random, seed % 2 == 0 ? Parts.Tables : default));
        await OperateAsync(site, random);
        Assert.True(site.Findings is [], site.Findings.FirstOrDefault());
    }

    private async Task OperateAsync(Site site, Random random)
    {
        bool hasZones = random.Next(3) == 0;
        bool isListed = Ambient.IsSimulated && random.Next(6) == 0;
        Backups backups = Ambient.IsSimulated && random.Next(3) > 0 ? (Backups)random.Next(1, 3) : Backups.None;
        site.Configure = it => it with { Zone = hasZones ? $"eu/{it.Id % 3}" : null, IsListed = isListed };
        site.Say($"{site.Deployment.GetType().Name} with {site.Deployment.Parts}; zones {hasZones}; backups {backups}");
        site.WritePause = TimeSpan.FromMilliseconds(random.GetItems([250, 1000, 2000, 4000], 1)[0]);
        if (Ambient.IsSimulated)
        {
            site.ChooseEnding = () => random.GetItems(Enum.GetValues<Ending>(), 1)[0];
            site.Troubles = new Troubles(site, (HostedDeployment)site.Deployment, random);
            site.Troubles.Prepare(backups, hasBursts: random.Next(4) > 0);
        }

        var staff = new Operator(site, random);
        await (random.Next(4) switch
        {
            0 when !isListed && backups != Backups.Directory => staff.FormFromOneAsync(),
            1 when Ambient.IsSimulated => staff.FormIdleAsync(),
            _ => staff.FormAsync(),
        });
        foreach (Act act in random.GetItems(ActsOf(isListed, backups), Steps))
        {
            _steps++;
            await (site.Troubles?.RunAsync() ?? Task.CompletedTask);
            await staff.RunAsync(act);
        }

        if (site.Deployment is HostedDeployment { Closed: not 0 } hosts)
        {
            await hosts.SetTenantAsync(isOpen: true);
            await site.AuditAsync();
        }
    }

    /// <summary>The CPU time includes that of the servers, once they have ended.</summary>
    private async Task ReportAsync(string run, int failures)
    {
        // Fields 14 to 17 of proc_pid_stat(5), in hundredths of a second.
        string stat = await File.ReadAllTextAsync("/proc/self/stat");
        double minutes = stat.Split(") ")[^1].Split(' ')[11..15].Sum(long.Parse) / 6e3;
        await File.WriteAllLinesAsync(
            Path.Combine(AppContext.BaseDirectory, "report.txt"),
            [
                $"operator: {run}, {failures} failed",
                $"{_steps} steps in {minutes:F1} CPU minutes: {_steps / minutes:F0} steps per CPU minute",
            ]);
    }
}
