using System;
using System.Collections.Generic;
using System.Diagnostics.Metrics;
using System.IO;
using System.IO.Pipelines;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Hosting.Dashboard;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Xunit;

namespace CoreEngine.Hosting.Tests;

/// <summary>A problem that does not stop a group shows wherever an operator looks.</summary>
public sealed class ProblemTests
{
    private const string Cause = "the ledger cannot be saved";

    [SimulatedTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Failing_snapshots_show_with_their_cause_until_one_succeeds(bool failsInCapture)
    {
        await using var cluster = new HostCluster(1, static engine => engine.AddGroup<Unsavable>("ledger"));
        await cluster.StartAllAsync();
        IGroup<Unsavable> ledger = cluster.Group<Unsavable>();
        ledger.Machine.FailsInCapture = failsInCapture;

        BackupException error = await Assert.ThrowsAsync<BackupException>(
            async () => await cluster[1].GetRequiredService<Engine>().BackupAsync(Stream.Null));

        var row = new GroupRow(ledger.Group);
        HealthReportEntry[] checks = [await cluster.CheckAsync(1, "ready"), await cluster.CheckAsync(1, "live")];
        Assert.All(checks, static check => Assert.Equal(HealthStatus.Degraded, check.Status));
        string problem = Assert.Single(ledger.Group.Problems);
        Assert.All(
            [error.Message, problem, row.Problem, checks[0].Description, checks[1].Description],
            static text => Assert.Contains(Cause, text, StringComparison.Ordinal));
        Assert.Equal(GroupHealth.Degraded, row.Health);
        Assert.Contains(1, DegradedGroups());
        await UntilAsync(() => cluster.Log.Any(static line => line.Contains(Cause, StringComparison.Ordinal)));

        ledger.Machine.FailsInCapture = null;
        await cluster.UntilAsync(1, "ready", HealthStatus.Healthy);
        Assert.Equal(HealthStatus.Healthy, (await cluster.CheckAsync(1, "live")).Status);
    }

    [SimulatedFact]
    public async Task A_paused_replica_is_alive_but_not_ready_and_says_why()
    {
        int version = 1;
        await using var cluster = new HostCluster(1, engine =>
        {
            engine.Services.AddKeyedSingleton("counter", new Versioned(version));
            engine.AddGroup<Versioned>("counter");
        });
        await cluster.StartAllAsync();
        _ = await HostCluster.CommitAsync(cluster.Group<Versioned>(), "a");
        await cluster.StopAsync(1);

        version = 0;
        await cluster.StartAsync(1);
        await cluster.UntilAsync(1, "live", HealthStatus.Degraded);

        Group group = cluster.Group<Versioned>().Group;
        string problem = Assert.Single(group.Problems);
        HealthReportEntry ready = await cluster.CheckAsync(1, "ready");
        Assert.Equal((HealthStatus.Unhealthy, $"counter: {problem}"), (ready.Status, ready.Description));
        Assert.Contains("paused", problem, StringComparison.Ordinal);
        Assert.Equal(problem, group.ExplainProgress().Statement);
    }

    [SimulatedFact]
    public async Task A_service_without_commands_is_backed_up_and_restored_twice()
    {
        await using var cluster = new HostCluster(1, static engine =>
            engine.AddGroup<SqlRunner>("sql").AddGroup<Tally>("tally").AddLocks().AddDocument("carts"));
        for (int round = 0; round < 2; round++)
        {
            await cluster.StartAllAsync();
            string path = cluster.Settings["RestoreFrom"] = Path.Combine(cluster.Root, $"backup-{round}");
            await using (FileStream file = File.Create(path))
            {
                _ = await cluster[1].GetRequiredService<Engine>().BackupAsync(file);
            }

            await cluster.StopAsync(1);
            Directory.Delete(cluster.DirectoryOf(1), recursive: true);
        }

        await cluster.StartAllAsync();
        IGroup<SqlRunner> sql = cluster.Group<SqlRunner>();
        Assert.Equal("7", (await HostCluster.CommitAsync(sql, "INSERT INTO t VALUES (7) RETURNING n")).Reply);
    }

    private static List<long> DegradedGroups()
    {
        List<long> values = [];
        using var listener = new MeterListener();
        listener.InstrumentPublished = static (instrument, self) =>
        {
            if (instrument.Name == "coreengine.groups.degraded")
            {
                self.EnableMeasurementEvents(instrument);
            }
        };
        listener.SetMeasurementEventCallback<long>((_, value, _, _) => values.Add(value));
        listener.Start();
        listener.RecordObservableInstruments();
        return values;
    }

    private sealed class Versioned(int version) : PlainMachine<int, string, int>(0)
    {
        protected override int ApplicationVersion => version;

        protected override int Apply(string command, CommandContext context) => ++State;
    }

    private sealed class Unsavable : StatelessMachine, ISnapshot
    {
        /// <summary>False fails the write instead, and null nothing.</summary>
        internal bool? FailsInCapture { get; set; }

        public override ISnapshot Capture() => FailsInCapture == true ? throw new IOException(Cause) : this;

        public ValueTask WriteAsync(PipeWriter writer, CancellationToken cancellationToken) =>
            FailsInCapture == false ? throw new IOException(Cause) : default;
    }
}
