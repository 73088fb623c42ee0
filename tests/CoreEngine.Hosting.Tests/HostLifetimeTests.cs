using System;
using System.IO;
using System.Linq;
using System.Threading.Tasks;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Xunit;

namespace CoreEngine.Hosting.Tests;

public class HostLifetimeTests
{
    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task A_lone_replica_starts_and_is_live_but_becomes_ready_only_with_its_peers()
    {
        await using var cluster = new HostCluster(3, static engine => engine.AddGroup<Tally>("t").AddDocument("cart"));
        cluster.Settings["Documents:cart:OpenTimeout"] = "1ms";
        await cluster.StartAsync(1);
        HealthReportEntry alone = await cluster.CheckAsync(1, "ready");
        Assert.Equal(HealthStatus.Unhealthy, alone.Status);
        Assert.Matches("^replica 2 is unreachable.*; t: .*cart: the document is not open", alone.Description);
        Assert.Equal(HealthStatus.Healthy, (await cluster.CheckAsync(1, "live")).Status);

        await cluster.StartAllAsync();
        Assert.Equal("cart", (await cluster[1].GetRequiredService<HostedDocument>().GetAsync()).Name);
        for (int replica = 1; replica <= 3; replica++)
        {
            var result = await HostCluster.CommitAsync(cluster.Group<Tally>(replica), new Add("a"));
            Assert.Equal(replica, result.Reply.Value);
        }
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task A_wiped_replica_is_formatted_but_does_not_complete_a_quorum()
    {
        await using var cluster = new HostCluster(3, static engine => engine.AddGroup<Tally>("tally"));
        await cluster.StartAllAsync();
        await cluster.StopAsync(3);
        _ = await HostCluster.CommitAsync(cluster.Group<Tally>(), new Add("a"));
        await cluster.StopAsync(1);
        await cluster.StopAsync(2);
        Directory.Delete(cluster.DirectoryOf(2), recursive: true);

        // Neither has the command, so a leader elected by these two would lose it.
        await cluster.StartAsync(2);
        await cluster.StartAsync(3);
        Assert.All(
            await Task.WhenAll(cluster.CheckAsync(2, "ready"), cluster.CheckAsync(3, "ready")),
            static check => Assert.Equal(HealthStatus.Unhealthy, check.Status));
        Assert.Equal(HealthStatus.Healthy, (await cluster.CheckAsync(3, "live")).Status);
        await cluster.StartAsync(1);
        Assert.Equal(2, (await HostCluster.CommitAsync(cluster.Group<Tally>(3), new Add("a"))).Reply.Value);
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task Stopping_the_leader_hands_over_without_an_election_timeout()
    {
        await using var cluster = new HostCluster(3, static engine => engine.AddGroup<Tally>("tally"));
        cluster.Settings["CloseTimeout"] = "1m";
        cluster.Settings["ElectionMin"] = "2s";
        cluster.Settings["ElectionMax"] = "2.1s";
        await cluster.StartAsync(1);
        cluster.Settings["CloseTimeout"] = "0";
        cluster.Settings["ElectionMin"] = "1h";
        cluster.Settings["ElectionMax"] = "2h";
        await cluster.StartAllAsync();
        Group leader = cluster.Group<Tally>().Group;
        Leadership leadership = await leader.WaitForLeadershipAsync();

        // Until the members have announced their releases, a call waits two election timeouts for a missing one.
        _ = await HostCluster.CommitAsync(cluster.Group<Tally>(2), new Add("b"));
        await cluster.StopAsync(1);
        Assert.True(leadership.Lost.IsCancellationRequested);
        Assert.True(leader.Status.Term > leadership.FencingToken);
        Assert.Equal(1, (await HostCluster.CommitAsync(cluster.Group<Tally>(2), new Add("a"))).Reply.Value);
    }

    [SimulatedFact]
    public async Task Groups_of_one_type_are_keyed_and_fault_separately()
    {
        await using var cluster = new HostCluster(1, static engine => engine.AddGroup<Tally>("a").AddGroup<Tally>("b"));
        await cluster.StartAllAsync();
        Assert.Matches("FromKeyed", Assert.Throws<InvalidOperationException>(() => cluster.Group<Tally>()).Message);
        _ = await cluster[1].GetRequiredKeyedService<IGroup<Tally>>("a").ProposeAsync(new Add("bug"));
        await cluster.UntilAsync(1, "live", HealthStatus.Degraded);
        Assert.Equal(HealthStatus.Unhealthy, (await cluster.CheckAsync(1, "ready")).Status);
        Assert.Null(cluster[1].GetRequiredKeyedService<Group>("b").Fault);
    }

    [SimulatedFact]
    public async Task Startup_never_begins_an_empty_replica_or_group_by_accident()
    {
        await using var cluster = new HostCluster(1, static engine => engine.AddGroup<Tally>("tally"));
        cluster.Settings["FormatIfEmpty"] = null;
        var error = await Assert.ThrowsAsync<EngineOpenException>(() => cluster.StartAsync(1));
        Assert.Matches("CoreEngine:FormatIfEmpty", error.Message);
        Assert.False(Directory.Exists(cluster.DirectoryOf(1)));
        await cluster.StopAsync(1);

        cluster.Settings["FormatIfEmpty"] = "true";
        cluster.Settings["Groups:tally:Group"] = "7";
        await cluster.StartAllAsync();
        await cluster.StopAsync(1);
        cluster.Settings["Groups:tally:Group"] = null;
        error = await Assert.ThrowsAsync<EngineOpenException>(() => cluster.StartAsync(1));
        Assert.Matches("CoreEngine:Groups:tally:Group to 7", error.Message);
        await cluster.StopAsync(1);

        File.Delete(Path.Combine(cluster.DirectoryOf(1), "superblock"));
        await Assert.ThrowsAsync<EngineOpenException>(() => cluster.StartAsync(1));
    }

    [SimulatedFact]
    public async Task A_state_machine_that_needs_its_own_group_is_reported()
    {
        await using var cluster = new HostCluster(1, static engine => engine.AddGroup<Circular>("loop"));
        var error = await Assert.ThrowsAsync<InvalidOperationException>(() => cluster.StartAsync(1));
        Assert.Matches("its own group", error.Message);
    }

    [SimulatedFact]
    public async Task A_backup_is_restored_only_into_an_unformatted_directory()
    {
        await using var cluster = new HostCluster(1, static engine => engine.AddGroup<Tally>("tally"));
        await cluster.StartAllAsync();
        _ = await cluster.Group<Tally>().ProposeAsync(new Add("a"));
        await using (FileStream file = File.Create(Path.Combine(cluster.Root, "backup")))
        {
            BackupSummary summary = await cluster[1].GetRequiredService<Engine>().BackupAsync(file);
            Assert.Matches($@"^Backup {summary.Id} .* replica 1 .*: 1 item\(s\), {file.Length} bytes", $"{summary}");
        }

        await cluster.StopAsync(1);
        Directory.Delete(cluster.DirectoryOf(1), recursive: true);
        cluster.Settings["RestoreFrom"] = "backup";
        for (int total = 2; total <= 3; total++)
        {
            await cluster.StartAllAsync();
            Assert.Equal(total, (await cluster.Group<Tally>().ProposeAsync(new Add("a"))).Reply.Value);
            await cluster.StopAsync(1);
        }
    }

    [SimulatedTheory]
    [InlineData("missing")]
    [InlineData("unmounted/missing")]
    public async Task A_missing_backup_stops_the_start_and_names_the_setting(string path)
    {
        await using var cluster = new HostCluster(1, static engine => engine.AddGroup<Tally>("tally"));
        cluster.Settings["RestoreFrom"] = path;
        Exception error = await Assert.ThrowsAsync<FileNotFoundException>(() => cluster.StartAsync(1));
        Assert.Matches($"^CoreEngine:RestoreFrom names .*{path}, .*Correct the path", error.Message);
        Assert.False(Directory.Exists(cluster.DirectoryOf(1)));
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task Configuration_alone_runs_typed_machines_on_HotStuff()
    {
        await using var cluster = new HostCluster(4, static add => add.AddGroup<Tally>("a").AddGroup<SqlRunner>("b"));
        await cluster.PrepareHotStuffAsync("a");
        cluster.UseHotStuff("b");
        await cluster.StartAllAsync();
        (IGroup<Tally> tally, IGroup<SqlRunner> sql) = (cluster.Group<Tally>(2), cluster.Group<SqlRunner>(3));
        Assert.NotNull(tally.Group.HotStuffStatus);
        Assert.Equal(CommandStatus.Rejected, (await HostCluster.CommitAsync(tally, new Add("a", -1))).Status);
        Assert.Equal(5, (await HostCluster.CommitAsync(tally, new Add("a", 5))).Reply.Value);
        Assert.Equal("6", (await HostCluster.CommitAsync(sql, "INSERT INTO t VALUES (6) RETURNING n")).Reply);
        await Task.WhenAll(new[] { tally.Group, sql.Group }.Select(static group =>
            UntilAsync(async () => (await group.SnapshotAsync()).IsTaken)));
    }

    private sealed class Circular(IGroup<Circular> self) : PlainMachine<int, int, string>(0)
    {
        protected override string Apply(int command, CommandContext context) => self.Group.Name;
    }
}
