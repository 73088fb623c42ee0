using System;
using System.Diagnostics;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Telemetry;
using CoreEngine.Tests.HotStuff;
using CoreEngine.Tests.Support;
using Xunit;

namespace CoreEngine.Tests.Application;

/// <summary>Checks spans, latency samples and failure counters.</summary>
[Collection(nameof(DiagnosticsTests))]
public sealed class TelemetryTests
{
    [Fact]
    public async Task Every_kind_of_call_becomes_a_child_of_a_recorded_span()
    {
        using var recorder = new TelemetryRecorder();
        await using ScriptedReplica replica = await StartAsync(0);
        Group group = replica.Group;
        using var parent = new Activity("request");
        parent.Start().ActivityTraceFlags = ActivityTraceFlags.Recorded;
        await using Session session = await group.OpenSessionAsync();
        Assert.True(group.TryPropose([1], out ProposalTicket ticket, out _));
        Receipt[] receipts =
        [
            await group.TakeAsync(ticket),
            await group.ProposeAsync([1]),
            await group.ProposeAsync([1], Durability.Memory),
            await group.ProposeAsync([1], IdempotencyKey.Of("key"u8, TimeSpan.FromMinutes(1))),
            await session.ProposeAsync([1]),
        ];
        _ = await group.ReadAsync(Read.Linearizable);
        Assert.Same(parent, Activity.Current);

        await UntilAsync(() => recorder.Spans.Any(span => span.OperationName == "coreengine.read"));
        Assert.Equal(
            receipts.Select(receipt => $"{receipt.Outcome} {receipt.Coordinate.Index}"),
            recorder.Spans.SkipLast(1)
                .Select(span => $"{span.GetTagItem("coreengine.outcome")} {span.GetTagItem("coreengine.index")}"));
        Assert.All(recorder.Spans, span => Assert.Equal(parent.Id, span.ParentId));
        Assert.All(recorder.Spans, span => Assert.Equal("scripted", span.GetTagItem("coreengine.group")));
    }

    [Fact]
    public async Task Calls_without_a_parent_follow_the_ratio_and_unrecorded_parents_get_no_spans()
    {
        using var recorder = new TelemetryRecorder();
        await using ScriptedReplica replica = await StartAsync(0.25);
        using (var unrecorded = new Activity("request"))
        {
            _ = unrecorded.Start();
            await replica.CommitAsync(1000);
        }

        await replica.CommitAsync(2000);
        using var last = new Activity("last");
        last.Start().ActivityTraceFlags = ActivityTraceFlags.Recorded;
        await replica.CommitAsync(1);
        await UntilAsync(() => recorder.Spans.Any(span => span.ParentId == last.Id));

        // More than seven standard deviations on either side.
        Assert.InRange(recorder.Spans.Count, 350, 650);
        Assert.All(recorder.Spans.SkipLast(1), static span => Assert.Null(span.ParentId));
    }

    [Fact]
    public async Task Latency_includes_the_time_in_the_state_machine()
    {
        await using ScriptedReplica replica = await StartAsync(1);
        using var recorder = new TelemetryRecorder();
        replica.Machine.Hook = replica.BlockIn("Apply");
        var outer = Stopwatch.StartNew();
        Task<Receipt> proposal = replica.Group.ProposeAsync([1]).AsTask();
        var inner = Stopwatch.StartNew();
        await UntilAsync(() => recorder.Value("groups.stalled") == 1);
        inner.Stop();
        replica.Unblock();
        _ = await proposal;
        outer.Stop();

        await UntilAsync(() => !recorder.Spans.IsEmpty);
        double seconds = Assert.Single(recorder.Durations, item => item.Name == "coreengine.proposal.duration").Seconds;
        Assert.InRange(TimeSpan.FromSeconds(seconds), inner.Elapsed, outer.Elapsed);
        Assert.InRange(Assert.Single(recorder.Spans).Duration, inner.Elapsed, outer.Elapsed);
    }

    [Fact]
    public async Task Failures_are_counted_once_and_mark_their_spans()
    {
        await using ScriptedReplica replica = await StartAsync(1);
        using var recorder = new TelemetryRecorder();
        _ = await replica.Group.ProposeAsync(new byte[Limits.EntryBytesMax + 1]);
        var key = IdempotencyKey.Of("key"u8, TimeSpan.FromMinutes(1));
        _ = await replica.Group.ProposeAsync([1], key);
        _ = await replica.Group.ProposeAsync([2], key);
        replica.Machine.Hook = ScriptedMachine.ThrowIn("Apply");
        _ = await replica.Group.ProposeAsync([1]);
        Assert.False(replica.Group.TryPropose([1], out _, out _));
        _ = await replica.Group.ReadAsync(Read.Local);

        Assert.Equal(3, recorder.Value("refusals", "operation=propose", "replica.id=1", "shard.id=0"));
        Assert.Equal(2, recorder.Value("refusals", "code=GroupFaulted"));
        Assert.Equal(1, recorder.Value("proposals.unknown"));
        await UntilAsync(() => recorder.Spans.Count == 6);
        Assert.Equal(
            ["EntryTooLarge", "RepeatDiffers", "Unknown", "GroupFaulted", "GroupFaulted"],
            recorder.Spans.Where(span => span.Status == ActivityStatusCode.Error)
                .Select(span => $"{span.GetTagItem("error.type")}"));
    }

    [Fact]
    public async Task A_tracing_listener_that_blocks_and_throws_only_loses_spans()
    {
        await using ScriptedReplica replica = await StartAsync(1);
        using var recorder = new TelemetryRecorder(() =>
        {
            replica.Block();
            throw new InvalidOperationException("exporter is broken");
        });
        await replica.CommitAsync(1);
        await replica.BlockedAsync();
        for (int sent = 0; sent <= SampleQueue.SamplesMax; sent += 2000)
        {
            await replica.CommitAsync(2000);
        }

        Assert.True(recorder.Value("samples.dropped") > 0);
        recorder.Dispose();
        replica.Unblock();
        await replica.LoggedAsync("exporter is broken");
    }

    [Fact]
    public async Task A_faulted_shard_is_reported_until_the_engine_is_disposed()
    {
        using var recorder = new TelemetryRecorder();
        await using ScriptedReplica replica = await StartAsync(0);
        replica.Engine.Host.Loop.Post(static () => throw new InvalidOperationException("the shard is broken"));
        await replica.Engine.Host.Loop.Shard.Calls.Drained.WaitAsync(Cluster.Patience);
        Assert.Equal(1, recorder.Value("groups.stopped"));
        await replica.Engine.DisposeAsync();
        await UntilAsync(() => recorder.Value("groups.stopped") == 0);
    }

    [Fact]
    [Trait("Category", "Slow")]
    public async Task Counters_do_not_fall_when_the_leader_closes_its_group()
    {
        using var recorder = new TelemetryRecorder();
        await using Cluster cluster = await Cluster.OpenAsync(2);
        _ = await cluster.LeaderAsync();
        await UntilAsync(() =>
        {
            // Only the leader's read needs a round, and either replica may lead.
            _ = cluster.Group(1).ReadAsync(Read.Linearizable).AsTask();
            _ = cluster.Group(2).ReadAsync(Read.Linearizable).AsTask();
            return recorder.Value("read.rounds") > 0;
        });
        long[] before = [recorder.Value("read.rounds"), recorder.Value("elections")];
        await cluster.Engine(1).CloseGroupAsync(1);
        await cluster.Engine(2).CloseGroupAsync(1);
        Assert.InRange(recorder.Value("read.rounds"), before[0], long.MaxValue);
        Assert.InRange(recorder.Value("elections"), long.Max(1, before[1]), long.MaxValue);
    }

    [Fact]
    public async Task HotStuff_proposals_have_spans_and_latencies()
    {
        using var recorder = new TelemetryRecorder();
        await using var cluster = new SignedCluster { Options = options => options with { TraceSampleRatio = 1 } };
        await cluster.StartAsync(1, 2, 3, 4);
        long index = (long)(await cluster.CommitAsync(cluster[2], 1)).Coordinate.Index;
        await cluster.UntilAsync(() => recorder.Spans.Any(span => index.Equals(span.GetTagItem("coreengine.index"))));
        Assert.Contains(recorder.Durations, static item => item is ("coreengine.proposal.duration", > 0));
    }

    [Fact]
    public void The_latency_sampling_rate_falls_under_load_and_recovers()
    {
        var rate = new AdaptiveRate();
        int[] selected = [.. new[] { 20, 100_000, 100_000, 0, 20 }.Select(Interval)];
        Assert.True(selected is [20, < 500, >= 16 and <= 64, 0, 20], string.Join(' ', selected));

        int Interval(int calls)
        {
            int count = 0;
            foreach (int _ in Enumerable.Range(1, calls).Where(call => rate.Selects((ulong)call)))
            {
                rate.CountSelected();
                count++;
            }

            rate.EndInterval();
            return count;
        }
    }

    [Theory]
    [InlineData(-0.1)]
    [InlineData(5)]
    [InlineData(double.NaN)]
    public async Task An_invalid_ratio_is_rejected(double ratio)
    {
        await using var replica = new ScriptedReplica { Configure = o => o with { TraceSampleRatio = ratio } };
        ArgumentException error = await Assert.ThrowsAnyAsync<ArgumentException>(() => replica.StartAsync());
        Assert.Matches("TraceSampleRatio.*from 0 to 1", error.Message);
    }

    private static async Task<ScriptedReplica> StartAsync(double ratio)
    {
        var replica = new ScriptedReplica { Configure = options => options with { TraceSampleRatio = ratio } };
        using (var startup = new Activity("startup"))
        {
            _ = startup.Start();
            await replica.StartAsync();
        }

        await replica.CommitAsync(1);
        return replica;
    }
}
