using System;
using System.Collections.Concurrent;
using System.Diagnostics.Metrics;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Diagnostics;
using CoreEngine.Model;
using CoreEngine.Tests.Support;
using Xunit;

namespace CoreEngine.Tests.Application;

/// <summary>Checks that observers cannot harm the engine, and that status and metrics are true.</summary>
/// <remarks>Runs alone, because metrics listeners see every engine in the process.</remarks>
[Collection(nameof(DiagnosticsTests))]
[CollectionDefinition(nameof(DiagnosticsTests), DisableParallelization = true)]
public sealed class DiagnosticsTests
{
    [Fact]
    [Trait("Category", "Slow")]
    public async Task A_blocked_log_sink_stops_neither_commits_nor_disposal()
    {
        await using var replica = new ScriptedReplica();
        Action<string> block = replica.BlockIn("group");
        replica.Configure = options => options with { Log = line => block(line.Split(' ')[0]) };
        await replica.StartAsync().Within(Cluster.Patience);
        await replica.BlockedAsync();
        await replica.CommitAsync(10);
        await replica.Engine.DisposeAsync().AsTask().Within(Cluster.Patience);
    }

    [SimulatedFact]
    public async Task The_log_queue_is_bounded_escapes_lines_and_reports_losses()
    {
        await using var gate = new ScriptedReplica();
        var lines = new ConcurrentQueue<string>();
        using var log = new HostLog(gate.BlockIn("first") + ScriptedMachine.ThrowIn("first") + lines.Enqueue);
        log.Write("first");
        for (int i = 1; i < HostLog.LinesMax + 6; i++)
        {
            log.Write("a\n\u001b");
        }

        gate.Unblock();
        await UntilAsync(() => lines.Count == HostLog.LinesMax);
        Assert.Equal(@"a\n\u001b", lines.First());
        Assert.Matches("^7 log lines were dropped", lines.Last());
    }

    [Fact]
    public async Task A_metrics_listener_that_blocks_and_throws_does_not_stop_commits()
    {
        await using var replica = new ScriptedReplica();
        using MeterListener listener = Listen();
        listener.SetMeasurementEventCallback<double>((_, _, _, _) =>
        {
            replica.Block();
            throw new InvalidOperationException("exporter is broken");
        });
        await replica.StartAsync();
        await replica.BlockedAsync();
        await replica.CommitAsync(10);
        replica.Unblock();
        await replica.LoggedAsync("exporter is broken");
        await replica.CommitAsync(10);
    }

    [Fact]
    public async Task A_faulted_leader_reports_that_it_has_stopped()
    {
        await using var replica = new ScriptedReplica();
        await replica.StartAsync(new() { Hook = ScriptedMachine.ThrowIn("Apply") });
        Assert.Equal(Outcome.Unknown, (await replica.Group.ProposeAsync([1])).Outcome);
        Assert.True(replica.Group.Status is { Role: "Stopped", Leader: 0, Mode: Model.Modes.Mode.Floor });
        Assert.Equal(ProgressCondition.Stopped, replica.Group.ExplainProgress().Failing);
        Assert.Matches("Apply is broken", replica.Group.ExplainProgress().Statement);

        var values = new ConcurrentDictionary<string, long>();
        using MeterListener listener = Listen();
        listener.SetMeasurementEventCallback<long>((instrument, value, _, _) => values[instrument.Name] = value);
        listener.RecordObservableInstruments();
        Assert.Equal((0, 1), (values["coreengine.leaders"], values["coreengine.groups.stopped"]));
    }

    [SimulatedFact]
    public async Task Calls_before_bootstrap_name_the_missing_member()
    {
        await using var replica = new ScriptedReplica();
        replica.Configure = options => options with { Peers = [new Peer(7, Cluster.FreeAddress())] };
        await replica.StartAsync();
        Task<Receipt> proposal = replica.Group.ProposeAsync([1]).AsTask();
        Task<ReadResult> read = replica.Group.ReadAsync(Read.Linearizable).AsTask();
        Refusal[] refusals = [(await replica.SnapshotAsync()).Refusal, (await proposal).Refusal, (await read).Refusal];
        Assert.All(refusals, refusal => Assert.Matches("^NoLeader.*waiting for replica 7", refusal.ToString()));
        Assert.Matches("waiting for replica 7", replica.Group.ExplainProgress().Statement);
        await replica.LoggedAsync("waiting for replica 7");
    }

    private static MeterListener Listen()
    {
        var listener = new MeterListener
        {
            InstrumentPublished = static (instrument, self) =>
            {
                if (instrument.Meter.Name == Engine.MeterName)
                {
                    self.EnableMeasurementEvents(instrument);
                }
            },
        };
        listener.Start();
        return listener;
    }
}
