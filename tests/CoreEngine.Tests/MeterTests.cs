// Goal: every metric can be collected, with values that move. Method: one engine and a
// listener of the runtime's own metrics; the list below is the promise.
using System;
using System.Collections.Concurrent;
using System.Diagnostics.Metrics;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Tests.Support;
using Xunit;

namespace CoreEngine.Tests;

public sealed class MeterTests
{
    private static readonly string[] Named =
    [
        "coreengine.applied",
        "coreengine.closed_timestamp.age",
        "coreengine.closed_timestamp.age.duration",
        "coreengine.commit.duration",
        "coreengine.conflicts",
        "coreengine.damage.found",
        "coreengine.damage.repaired",
        "coreengine.digest.divergences",
        "coreengine.digest.ties",
        "coreengine.disk.latency",
        "coreengine.documents.local_only",
        "coreengine.elections",
        "coreengine.fault_tolerance",
        "coreengine.feed.consumers",
        "coreengine.feed.lag",
        "coreengine.flush.duration",
        "coreengine.frames.dropped",
        "coreengine.frames.sent",
        "coreengine.groups.degraded",
        "coreengine.groups.stalled",
        "coreengine.groups.stopped",
        "coreengine.handshakes.refused",
        "coreengine.lag.apply",
        "coreengine.lag.replication",
        "coreengine.leaderless",
        "coreengine.leaderless.duration",
        "coreengine.leaders",
        "coreengine.leases",
        "coreengine.log.bytes.saved",
        "coreengine.log.full",
        "coreengine.log.in_flight",
        "coreengine.log.segments.compressed",
        "coreengine.log.writes",
        "coreengine.messages.malformed",
        "coreengine.messages.stale",
        "coreengine.mode",
        "coreengine.peers.unreachable",
        "coreengine.proposal.duration",
        "coreengine.proposals",
        "coreengine.proposals.unknown",
        "coreengine.queue.bytes",
        "coreengine.queue.wait",
        "coreengine.quorum.silence",
        "coreengine.quorum.silence.duration",
        "coreengine.read.age",
        "coreengine.read.duration",
        "coreengine.read.rounds",
        "coreengine.reads.degraded",
        "coreengine.refusals",
        "coreengine.retries",
        "coreengine.ring.fallback",
        "coreengine.samples.dropped",
        "coreengine.scrub.bytes",
        "coreengine.scrub.passes",
        "coreengine.shard.busy",
        "coreengine.snapshot.bytes.captured",
        "coreengine.snapshot.bytes.written",
        "coreengine.trim.age",
        "coreengine.undecided",
        "coreengine.undecided.age",
        "coreengine.view_changes",
    ];

    [Fact]
    public async Task Every_named_figure_is_there_and_moves()
    {
        // A number of its own: other tests' engines show the same instruments.
        const uint Replica = 1;
        var values = new ConcurrentDictionary<string, double>(StringComparer.Ordinal);
        await using Cluster cluster = await Cluster.OpenAsync(1);
        using var listener = new MeterListener
        {
            InstrumentPublished = static (instrument, self) =>
            {
                if (instrument.Meter.Name == Engine.MeterName)
                {
                    self.EnableMeasurementEvents(instrument);
                }
            },
        };
        listener.SetMeasurementEventCallback<long>(
            (source, value, _, _) => values.AddOrUpdate(source.Name, value, (_, old) => double.Max(old, value)));
        listener.SetMeasurementEventCallback<double>(
            (source, value, _, _) => values.AddOrUpdate(source.Name, value, (_, old) => double.Max(old, value)));
        listener.Start();
        Assert.Equal(Replica, await cluster.LeaderAsync());
        for (ulong i = 0; i < 50; i++)
        {
            await cluster.CommitAsync(i);
        }

        _ = await cluster.Group(Replica).ReadAsync(Read.Local);
        string[] histograms = ["flush", "commit", "proposal", "read"];
        await UntilAsync(
            () => histograms.All(name => values.ContainsKey($"coreengine.{name}.duration")));
        listener.RecordObservableInstruments();

        // A single replica has no peers, but other tests' engines have. PeerMonitorTests checks those metrics.
        Assert.Equal(Named, values.Keys
            .Where(static name => !name.StartsWith("coreengine.peer.", StringComparison.Ordinal))
            .Order(StringComparer.Ordinal));
        Assert.InRange(values["coreengine.disk.latency"], 1e-7, 600);
        Assert.InRange(values["coreengine.shard.busy"], 1e-7, 3600);
        Assert.True(values["coreengine.proposals"] >= 50);
        Assert.True(values["coreengine.applied"] >= 50);
        Assert.True(values["coreengine.elections"] >= 1);
        Assert.True(values["coreengine.view_changes"] >= 1);
        Assert.True(values["coreengine.leaders"] >= 1);
        Assert.True(values["coreengine.mode"] >= 1);
        Assert.InRange(values["coreengine.flush.duration"], 1e-7, 60);
        Assert.InRange(values["coreengine.commit.duration"], 1e-7, 60);
    }
}
