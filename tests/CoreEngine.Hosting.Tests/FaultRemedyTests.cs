using System;
using System.IO;
using System.Linq;
using System.Threading.Tasks;
using Microsoft.Data.Sqlite;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Xunit;

namespace CoreEngine.Hosting.Tests;

/// <summary>Liveness asks for a restart only if that can help. Otherwise the replica says what does.</summary>
public sealed class FaultRemedyTests
{
    [SimulatedTheory]
    [InlineData("bug", HealthStatus.Degraded)]
    [InlineData("no column", HealthStatus.Degraded)]
    [InlineData("no assembly", HealthStatus.Degraded)]
    [InlineData("corrupt", HealthStatus.Degraded)]
    [InlineData("disk", HealthStatus.Unhealthy)]
    [InlineData("locked", HealthStatus.Unhealthy)]
    [InlineData("memory", HealthStatus.Unhealthy)]
    public async Task Liveness_fails_once_all_groups_have_stopped_and_a_restart_can_help_one(
        string error, HealthStatus expected)
    {
        await using var cluster = new HostCluster(1, static it => it.AddGroup<Thrower>("a").AddGroup<Thrower>("b"));
        await cluster.StartAllAsync();
        Assert.Equal(HealthStatus.Degraded, (await ThrowAsync(cluster, "a", error)).Status);
        Assert.Equal(expected, (await ThrowAsync(cluster, "b", "bug")).Status);
    }

    [SimulatedFact]
    public async Task A_fault_names_the_configuration_keys_and_the_command()
    {
        await using var cluster = new HostCluster(1, static engine => engine.AddGroup<Thrower>("a"));
        await cluster.StartAllAsync();
        Assert.Matches(
            "CoreEngine:Groups:a:SkipCommands.*CoreEngine:Groups:a:Rebuild.*coreengine admin rebuild --group a",
            (await ThrowAsync(cluster, "a", "bug")).Description);
    }

    [SimulatedFact]
    public async Task A_skipped_command_stays_skipped_without_the_setting_and_without_a_snapshot()
    {
        string[] tokens = [];
        await using var cluster = new HostCluster(
            1, engine => engine.AddGroup<Unsaveable>("a", options => options with { SkipCommands = tokens }));
        await cluster.StartAllAsync();
        _ = await cluster.Group<Unsaveable>(1).ProposeAsync(0);
        await UntilAsync(() => cluster.Group<Unsaveable>(1).Group.Fault is not null);
        tokens = [cluster.Group<Unsaveable>(1).Group.Fault!.Reason.Split('"')[1]];
        foreach (int expected in (int[])[50, 25])
        {
            await cluster.StopAsync(1);
            await cluster.StartAsync(1);
            await UntilAsync(async () => (await cluster.CheckAsync(1, "ready")).Status != HealthStatus.Unhealthy);
            Assert.Equal(expected, (await cluster.Group<Unsaveable>(1).ProposeAsync(2)).Reply);
            tokens = [];
        }

        Assert.Empty(Directory.GetFiles(cluster.DirectoryOf(1), "snap-*"));
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task A_wiped_replica_with_Peers_names_the_command_in_its_health_and_its_log()
    {
        await using var cluster = new HostCluster(3, static engine => engine.AddGroup<Tally>("a"));
        await cluster.StartAllAsync();
        await cluster.StopAsync(3);
        Directory.Delete(cluster.DirectoryOf(3), recursive: true);
        await cluster.StartAsync(3);

        static bool Advises(string text) =>
            text.Contains("was lost, run 'coreengine admin replace 3 3", StringComparison.Ordinal);
        await UntilAsync(async () => Advises((await cluster.CheckAsync(3, "ready")).Description!));
        await UntilAsync(() => cluster.Log.Any(Advises));
    }

    private static async Task<HealthReportEntry> ThrowAsync(HostCluster cluster, string name, string error)
    {
        IGroup<Thrower> group = cluster[1].GetRequiredKeyedService<IGroup<Thrower>>(name);
        _ = await group.ProposeAsync(error);
        await UntilAsync(() => group.Group.Fault is not null);
        return await cluster.CheckAsync(1, "live");
    }

    private sealed class Unsaveable() : PlainMachine<int, int, int>(100), IStateMachine
    {
        ISnapshot? IStateMachine.Capture() => null;

        protected override int Apply(int divisor, CommandContext context) => State /= divisor;
    }

    private sealed class Thrower() : PlainMachine<int, string, int>(0)
    {
        protected override int Apply(string command, CommandContext context) => throw (command switch
        {
            "no column" => new SqliteException("SQLite Error 1: 'no such column'.", 1),
            "no assembly" => new FileNotFoundException(),
            "corrupt" => new SqliteException("SQLite Error 11: 'malformed'.", 11),
            "disk" => new InvalidOperationException("wrapped", new IOException()),
            "locked" => new SqliteException("SQLite Error 5: 'database is locked'.", 5),
            "memory" => new InsufficientMemoryException(),
            _ => (Exception)new InvalidOperationException(command),
        });
    }
}
