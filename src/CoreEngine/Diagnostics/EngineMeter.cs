using System;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.Diagnostics.Metrics;
using System.Globalization;
using System.Threading;
using CoreEngine.Context;
using CoreEngine.IO.Ring;
using CoreEngine.Loop;
using CoreEngine.Model.Modes;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Time;

namespace CoreEngine.Diagnostics;

/// <summary>
/// An engine's figures through <see cref="System.Diagnostics.Metrics"/>: the shard counts plainly,
/// and is looked at when a collector asks. Groups are summed, or the worst is told: the number of series does not grow
/// with the number of groups.
/// </summary>
internal sealed class EngineMeter : IDisposable, IThreadPoolWorkItem
{
    [SuppressMessage("Usage", "CA2213", Justification = "disposed by the work item that Dispose queues")]
    private readonly Meter _meter;
    private readonly EngineLoop _loop;
    private GroupRuntime[] _groups = [];

    internal EngineMeter(EngineLoop loop, int shard, ShardStorage storage)
    {
        _loop = loop;
        string replica = loop.Replica.ToString(CultureInfo.InvariantCulture);
        KeyValuePair<string, object?>[] tags = [new("replica", replica), new("shard", shard)];
        _meter = new Meter(new MeterOptions(Engine.MeterName) { Tags = tags });
        Histogram<double> flush = _meter.CreateHistogram<double>(
            "coreengine.flush.duration", "s", "From a write's start until it is durable; one at a time is measured.");
        Histogram<double> commit = _meter.CreateHistogram<double>(
            "coreengine.commit.duration", "s", "From a proposal's entry into the log until it is committed; sampled.");
        loop.Latencies = new LatencyTaps(new LatencyRecorder(loop, flush).Add, new LatencyRecorder(loop, commit).Add);
        AddGroups();
        AddShard();
        _ = _meter.CreateObservableGauge(
            "coreengine.ring.fallback",
            () => Fallbacks(storage),
            "1",
            "1 where io_uring was wanted and is not used, of disk and network; the log says why.");
    }

    /// <summary>The shard's thread: a group takes part.</summary>
    internal void Add(GroupRuntime group) => _groups = [.. _groups, group];

    /// <summary>The shard's thread: a group was closed.</summary>
    internal void Remove(GroupRuntime group) => _groups = Array.FindAll(_groups, other => other != group);

    /// <summary>Disposes the meter on a worker, because that calls the application's listeners.</summary>
    public void Dispose()
    {
        _loop.Calls.Begin(this, "a metrics listener", null);
        _loop.Workers.Run(this);
    }

    void IThreadPoolWorkItem.Execute()
    {
        try
        {
            _meter.Dispose();
        }
        catch (Exception error)
        {
            _loop.Options.Log?.Invoke($"a metrics listener threw at shutdown: {error.Message}");
        }

        _loop.Calls.End(this);
    }

    private void AddGroups()
    {
        Count("coreengine.elections", "Campaigns of this replica.", () => Sum(static (n, _) => (long)n.Core.Elections));
        Count("coreengine.view_changes", "Terms that this replica entered.", () => _loop.Counters.ViewChanges);
        Count(
            "coreengine.read.rounds",
            "Rounds that confirmed authority, in the terms led now.",
            () => Sum(static (n, s) => s.Role == Role.Leader ? (long)n.Core.ReadRounds : 0));
        Gauge(
            "coreengine.lag.replication",
            "{entry}",
            "Entries that the slowest voter misses, of the groups led here.",
            () => Max(static (n, _) => (long)n.Core.LagMax));
        Gauge(
            "coreengine.lag.apply",
            "{entry}",
            "Entries committed but not yet applied.",
            () => MaxOf(static group => (long)(group.View.Read().Frontiers.Committed
                - group.View.Read().Frontiers.Applied)));
        Gauge(
            "coreengine.quorum.silence",
            "ms",
            "Time since the last contact with a quorum, of the groups led here: time in a partition.",
            () => Max((n, s) => s.Role == Role.Leader && !n.Core.IsResting ? Since(n.Core.QuorumHeardNs) : 0));
        Gauge(
            "coreengine.leaderless",
            "ms",
            "How long nobody has led, of the group that waits longest.",
            () => Max((n, _) => n.LeaderlessSinceNs == 0 ? 0 : Since(n.LeaderlessSinceNs)));
        Gauge(
            "coreengine.closed_timestamp.age",
            "ms",
            "How old the newest closed timestamp is, of the group where it is oldest.",
            () => Max(static (n, _) => n.Core.ClosedStamp == 0 ? 0 : AgeMs(n.Core.ClosedStamp)));
        Gauge(
            "coreengine.leases",
            "{group}",
            "Groups led here under a lease.",
            () => Sum(static (n, _) => n.Core.IsLeased ? 1 : 0));
        Gauge("coreengine.groups.stopped", "{group}", "Groups that have stopped here after a fault.",
            () => Array.FindAll(_groups, static group => group.Fault is not null).Length);
        Gauge("coreengine.leaders", "{group}", "Groups led here.", () => Sum(static (_, s) => IsLeader(s) ? 1 : 0));
        _ = _meter.CreateObservableGauge(
            "coreengine.mode", Modes, "{group}", "Groups by mode: how much they may promise now.");
    }

    private void AddShard()
    {
        LoopCounters counters = _loop.Counters;
        Count("coreengine.proposals", "Proposals taken into the log here.", () => counters.Proposals);
        Count("coreengine.applied", "Entries applied to state machines.", () => counters.Applied);
        Count("coreengine.conflicts", "Proposals overwritten by another leader's entries.", () => counters.Superseded);
        Count("coreengine.frames.sent", "Frames sent to other replicas.", () => counters.FramesSent);
        Count("coreengine.frames.dropped", "Frames that a full link did not take.", () => counters.FramesDropped);
        Count("coreengine.handshakes.refused", "Connections refused before they carried a frame; the log says why.",
            () => _loop.Transport.HandshakesRefused);
        Count("coreengine.messages.stale", "Messages of an older term or round.", () => counters.MessagesStale);
        Count("coreengine.messages.malformed", "Malformed messages.", () => counters.MessagesMalformed);
        Count("coreengine.snapshot.bytes.captured", "Bytes of the snapshots taken here, before compression.",
            () => counters.SnapshotBytesCaptured);
        Count("coreengine.snapshot.bytes.written", "Bytes of snapshot files written.",
            () => counters.SnapshotBytesWritten);
        Count("coreengine.scrub.bytes", "Bytes checked for corruption.", () => counters.ScrubbedBytes);
        Count("coreengine.scrub.passes", "Completed scrub passes.", () => counters.ScrubPasses);
        Count("coreengine.damage.found", "Corrupt ranges that the scrubber found.", () => counters.DamageFound);
        Count("coreengine.damage.repaired", "Corrupt ranges repaired.", () => counters.DamageRepaired);
        Count(
            "coreengine.digest.divergences",
            "Indexes after which replicas held different states.",
            () => counters.DigestDivergences);
        Count(
            "coreengine.digest.ties",
            "Such indexes at which no majority held one state: nobody stopped.",
            () => counters.DigestTies);
        Gauge("coreengine.retries", "{proposal}", "Proposals of sessions that are tried again.",
            () => _loop.Proposals.Retrying.Count);
        Gauge("coreengine.undecided", "{proposal}", "Proposals that await an outcome.",
            () => _loop.Proposals.Undecided.Count + _loop.Proposals.Undecided.InLog);
        Gauge("coreengine.queue.bytes", "By", "Bytes of queued proposals.",
            () => MaxOf(static group => group.Queue.Bytes));
        Count("coreengine.log.segments.compressed", "Files of old segments that were replaced by compressed ones.",
            () => (long)_loop.Log.Compression.Segments);
        Count("coreengine.log.bytes.saved", "Disk space saved by segment compression.",
            () => _loop.Log.Compression.BytesSaved);
        Count("coreengine.log.writes", "Durable writes that have completed.", () => (long)_loop.Log.BatchesDurable);
        Gauge("coreengine.log.in_flight", "{write}", "Writes in flight.", () => _loop.Log.InFlight);
        Gauge("coreengine.log.full", "1", "1 if the disk has no space for another segment.",
            () => _loop.IsLogFull ? 1 : 0);
    }

    private static Measurement<long>[] Fallbacks(ShardStorage storage) =>
    [
        new(storage.IsDiskFallback ? 1 : 0, new KeyValuePair<string, object?>("part", "disk")),
        new(storage.IsNetworkFallback ? 1 : 0, new KeyValuePair<string, object?>("part", "network")),
    ];

    private IEnumerable<Measurement<long>> Modes()
    {
        foreach (Mode mode in Enum.GetValues<Mode>())
        {
            long count = 0;
            foreach (GroupRuntime group in _groups)
            {
                count += group.View.Read().Status.Mode == mode ? 1 : 0;
            }

            yield return new Measurement<long>(count, new KeyValuePair<string, object?>("mode", mode.ToString()));
        }
    }

    private static bool IsLeader(CoreStatus status) => status.Role == Role.Leader;

    private static long Since(long thenNs) => long.Max(0, MonotonicClock.Now() - thenNs) / 1_000_000;

    private static long AgeMs(ulong stamp) =>
        long.Max(0, DateTimeOffset.UtcNow.ToUnixTimeMilliseconds() - (long)HybridClock.MillisecondsOf(stamp));

    private long Sum(Func<ProgressSample, CoreStatus, long> of)
    {
        long sum = 0;
        foreach (GroupRuntime group in _groups)
        {
            (_, CoreStatus status, ProgressSample notes) = group.View.ReadAll();
            sum += of(notes, status);
        }

        return sum;
    }

    private long Max(Func<ProgressSample, CoreStatus, long> of) => MaxOf(group =>
    {
        (_, CoreStatus status, ProgressSample notes) = group.View.ReadAll();
        return of(notes, status);
    });

    private long MaxOf(Func<GroupRuntime, long> of)
    {
        long max = 0;
        foreach (GroupRuntime group in _groups)
        {
            max = long.Max(max, of(group));
        }

        return max;
    }

    private void Count(string name, string description, Func<long> of) =>
        _ = _meter.CreateObservableCounter(name, of, unit: null, description);

    private void Gauge(string name, string unit, string description, Func<long> of) =>
        _ = _meter.CreateObservableGauge(name, of, unit, description);
}
