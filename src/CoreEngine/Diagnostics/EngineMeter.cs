using System;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.Diagnostics.Metrics;
using System.Globalization;
using System.Linq;
using System.Threading;
using CoreEngine.Context;
using CoreEngine.Feed;
using CoreEngine.IO;
using CoreEngine.IO.Ring;
using CoreEngine.Loop;
using CoreEngine.Model;
using CoreEngine.Model.Modes;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Time;
using CoreEngine.Recovery;
using CoreEngine.Telemetry;

namespace CoreEngine.Diagnostics;

/// <summary>
/// Publishes a shard's counters through <see cref="System.Diagnostics.Metrics"/> when a collector polls. Values are
/// summed or maximized over groups, so more groups add no time series.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "disposed by the work item that Release queues")]
internal sealed class EngineMeter : IThreadPoolWorkItem
{
    private readonly Meter _meter;
    private readonly EngineLoop _loop;
    private readonly SampleQueue _samples;
    private readonly CallMonitor _monitor;

    /// <summary>On every value, because some exporters drop a meter's tags. Others export them as labels, so the names
    /// must differ.</summary>
    private readonly KeyValuePair<string, object?>[] _tags;
    private GroupRuntime[] _groups = [];
    private int _owners = 2;

    [SuppressMessage("Reliability", "CA2000", Justification = "the publisher is disposed with the meter")]
    internal EngineMeter(EngineLoop loop, int shard, ShardStorage storage)
    {
        _loop = loop;
        string replica = loop.Shard.Replica.ToString(CultureInfo.InvariantCulture);
        KeyValuePair<string, object?>[] tags = [new("replica", replica), new("shard", shard)];
        _tags = [new("replica.id", replica), new("shard.id", shard)];
        _meter = new Meter(Engine.MeterName, null, tags);
        var publisher = new SamplePublisher(loop.Shard.Options, _meter, _tags);
        _samples = new SampleQueue(publisher.Publish);
        loop.Shard.Monitor = _monitor = new CallMonitor(publisher, _samples, loop.Shard.Options.TraceSampleRatio);
        loop.Latencies = new LatencyTaps(
            ns => _monitor.Record(Operation.Flush, ns), ns => _monitor.Record(Operation.Commit, ns));
        AddCalls();
        AddGroups();
        AddShard();
        AddWaits();
        AddPaths();
        _ = _meter.CreateObservableGauge(
            "coreengine.ring.fallback",
            () => Fallbacks(storage),
            "1",
            "1 where io_uring was wanted and is not used, of disk and network; the log says why.");
    }

    internal Meter Meter => _meter;

    internal GroupRuntime[] Groups => _groups;

    internal int? FaultTolerance => _groups.Min(_loop.PeerMonitor!.ToleranceOf);

    /// <summary>A shard in application code sees no write end, so that time does not count against the disk.</summary>
    internal TimeSpan? DiskLatency
    {
        get
        {
            ShardContext shard = _loop.Shard;
            long blockedNs = shard.Calls.Inline?.InlineSince ?? shard.Completions.InlineSince;
            long ns = shard.Log.Latency.At(_loop.IsStopped ? shard.Now : blockedNs != 0 ? blockedNs : shard.FreshNow());
            return ns == 0 ? null : new TimeSpan(ns / 100);
        }
    }

    /// <summary>The other members of the shard's groups.</summary>
    internal IEnumerable<ReplicaStatus> Peers => _groups.Where(static group => !group.Options.IsLocal)
        .SelectMany(static group => group.Configuration.Members.ToArray())
        .Where(member => member.Replica != _loop.Shard.Replica)
        .AggregateBy(static member => member.Replica, default(string), static (zone, member) => zone ?? member.Zone)
        .Select(peer => _loop.PeerMonitor!.StatusOf(peer.Key) with { Zone = peer.Value });

    /// <summary>The shard's thread: a group was opened.</summary>
    internal void Add(GroupRuntime group) => _groups = [.. _groups, group];

    /// <summary>The shard's thread: a group was closed.</summary>
    internal void Remove(GroupRuntime group) => _groups = Array.FindAll(_groups, other => other != group);

    /// <summary>Called when the shard ends and when the engine is disposed, so a faulted shard stays visible. The
    /// second call disposes the meter on a worker, because that runs the application's listeners.</summary>
    internal void Release()
    {
        if (Interlocked.Decrement(ref _owners) == 0)
        {
            _loop.Shard.Calls.Begin(this, "a metrics listener", null);
            _loop.Shard.Workers.Run(this);
        }
    }

    void IThreadPoolWorkItem.Execute()
    {
        try
        {
            _samples.Dispose();
            _monitor.Publisher.Dispose();
            _meter.Dispose();
        }
        catch (Exception error)
        {
            // A metrics listener must not end the process: the error is logged.
            _loop.Shard.Options.Report(
                LogEvent.CallbackFailed, $"a metrics listener threw at shutdown: {error.Message}");
        }

        _loop.Shard.Calls.End(this);
    }

    private void AddCalls()
    {
        _ = _meter.CreateObservableCounter(
            "coreengine.refusals", Refusals, unit: null, "Refused proposals and reads, by operation and code.");
        Count("coreengine.proposals.unknown", "Proposals whose outcome was Unknown.", () => _monitor.UnknownOutcomes);
        Count("coreengine.documents.local_only", "Calls that returned LocalOnly.", () => _monitor.LocalOnlyOutcomes);
        Count("coreengine.reads.degraded", "Reads served by their fallback.", () => _loop.Shard.Counters.ReadsDegraded);
        Count("coreengine.samples.dropped", "Spans and latencies lost to slow listeners.", () => _samples.Dropped);
    }

    private void AddGroups()
    {
        Count("coreengine.elections", "Campaigns of this replica.", () => _loop.Shard.Counters.Elections);
        Count("coreengine.view_changes", "Terms that this replica entered.", () => _loop.Shard.Counters.ViewChanges);
        Count("coreengine.read.rounds", "ReadIndex rounds of this replica.", () => _loop.Shard.Counters.ReadRounds);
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
        Duration(
            "coreengine.quorum.silence",
            "Time since the last contact with a quorum, of the groups led here: time in a partition.",
            () => Max((n, s) => s.Role == Role.Leader && !n.Core.IsQuiescent ? Since(n.Core.QuorumContactNs) : 0));
        Duration(
            "coreengine.leaderless",
            "How long nobody has led, of the group that waits longest.",
            () => Max((n, _) => n.LeaderlessSinceNs == 0 ? 0 : Since(n.LeaderlessSinceNs)));
        Duration(
            "coreengine.closed_timestamp.age",
            "How old the newest closed timestamp is, of the group where it is oldest.",
            () => Max(static (n, _) => n.Core.ClosedStamp == 0 ? 0 : AgeMs(n.Core.ClosedStamp)));
        Gauge(
            "coreengine.leases",
            "{group}",
            "Groups led here under a lease.",
            () => Sum(static (n, _) => n.Core.IsLeased ? 1 : 0));
        Gauge("coreengine.groups.stopped", "{group}", "Groups that have stopped here after a fault.",
            () => Array.FindAll(_groups, static group => group.Fault is { IsOrderly: false }).Length);
        Gauge("coreengine.groups.stalled", "{group}", "Running groups that cannot make progress.",
            () => Array.FindAll(_groups, IsStalled).Length);
        Gauge("coreengine.groups.degraded", "{group}", "Running groups that report a problem; the log says which.",
            () => Array.FindAll(_groups, static group => group is { Fault: null, Context.Problems.Count: > 0 }).Length);
        Gauge("coreengine.peers.unreachable", "{replica}", "Members that this replica does not hear from.",
            () => Peers.Count(static peer => !peer.IsReachable));
        _ = _meter.CreateObservableGauge<long>(
            "coreengine.fault_tolerance",
            () => FaultTolerance is { } count ? [new Measurement<long>(count, _tags)] : [],
            "{replica}",
            "Further replicas that can fail before a group loses its quorum; -1 if one has lost it.");
        Gauge("coreengine.leaders", "{group}", "Groups led here.", () => Sum(static (_, s) => IsLeader(s) ? 1 : 0));
        _ = _meter.CreateObservableGauge(
            "coreengine.mode", Modes, "{group}", "Groups by mode: how much they may promise now.");
    }

    private void AddShard()
    {
        LoopCounters counters = _loop.Shard.Counters;
        _ = _meter.CreateObservableCounter(
            "coreengine.shard.busy",
            () => new Measurement<double>(counters.BusyNs / 1e9, _tags),
            "s",
            "Time that the shard's thread has worked. Its rate is the shard's load, from 0 to 1.");
        Count("coreengine.proposals", "Proposals taken into the log here.", () => counters.Proposals);
        Count("coreengine.applied", "Entries applied to state machines.", () => counters.Applied);
        Count("coreengine.conflicts", "Proposals overwritten by another leader's entries.", () => counters.Superseded);
        Count("coreengine.frames.sent", "Frames sent to other replicas.", () => counters.FramesSent);
        Count("coreengine.frames.dropped", "Frames that a full link did not take.", () => counters.FramesDropped);
        Count("coreengine.handshakes.refused", "Connections refused before they carried a frame; the log says why.",
            () => _loop.Shard.Transport.HandshakesRefused);
        Count("coreengine.messages.stale", "Messages of an older term or round.", () => counters.MessagesStale);
        Count("coreengine.messages.malformed", "Malformed messages.", () => counters.MessagesMalformed);
        Count("coreengine.snapshot.bytes.captured", "Bytes of the snapshots taken here, before compression.",
            () => counters.SnapshotBytesCaptured);
        Count("coreengine.snapshot.bytes.written", "Bytes of snapshot files written.",
            () => counters.SnapshotBytesWritten);
        Count("coreengine.scrub.bytes", "Bytes checked for corruption.", () => counters.ScrubbedBytes);
        Count("coreengine.scrub.passes", "Completed scrub passes.", () => counters.ScrubPasses);
        Count("coreengine.damage.found", "Corrupt ranges that the scrubber found.", () => counters.CorruptionsFound);
        Count("coreengine.damage.repaired", "Corrupt ranges repaired.", () => counters.CorruptionsRepaired);
        Count(
            "coreengine.digest.divergences",
            "Indexes after which replicas held different states.",
            () => counters.DigestDivergences);
        Count(
            "coreengine.digest.ties",
            "Such indexes at which no majority held one state: nobody stopped.",
            () => counters.DigestTies);
        Gauge("coreengine.feed.consumers", "{consumer}", "Consumers of the change feeds.",
            () => _groups.Sum(static group => GroupFeed.Of(group)?.Measure().Consumers ?? 0));
        Gauge("coreengine.feed.lag", "{entry}", "Applied entries that the slowest feed consumer has not read.",
            () => MaxOf(static group => GroupFeed.Of(group)?.Measure().Lag ?? 0));
        Gauge("coreengine.retries", "{proposal}", "Proposals of sessions that are tried again.",
            () => _loop.Proposals.Retrying.Count);
        Gauge("coreengine.undecided", "{proposal}", "Proposals that await an outcome.",
            () => _loop.Proposals.Undecided.Count + _loop.Proposals.Undecided.InLog);
        Gauge("coreengine.queue.bytes", "By", "Bytes of queued proposals.",
            () => MaxOf(static group => group.Queue.Bytes));
        Count("coreengine.log.segments.compressed", "Files of old segments that were replaced by compressed ones.",
            () => (long)_loop.Shard.Log.Compression.Segments);
        Count("coreengine.log.bytes.saved", "Disk space saved by segment compression.",
            () => _loop.Shard.Log.Compression.BytesSaved);
        Count(
            "coreengine.log.writes", "Durable writes that have completed.", () => (long)_loop.Shard.Log.BatchesDurable);
        Gauge("coreengine.log.in_flight", "{write}", "Writes in flight.", () => _loop.Shard.Log.InFlight);
        Gauge("coreengine.log.full", "1", "1 if the disk has no space for another segment.",
            () => _loop.Shard.IsLogFull ? 1 : 0);
    }

    private void AddWaits()
    {
        var waits = new WaitTimes(_loop);
        Age("coreengine.queue.wait", "Wait of the oldest queued proposal.", () => waits.Queued(_groups));
        Age("coreengine.undecided.age", "Age of the oldest dequeued proposal.", () => waits.Undecided(_groups));
        Age("coreengine.read.age", "Age of the oldest waiting read.", () => waits.Read(_groups));
        Age("coreengine.trim.age", "Time since the log last freed a segment, or was opened.", waits.Trim);

        void Age(string name, string description, Func<long> sinceNs) => _meter.CreateObservableGauge(
            name, () => new Measurement<double>(waits.SecondsSince(sinceNs()), _tags), "s", description);
    }

    private void AddPaths()
    {
        _ = _meter.CreateObservableGauge<double>(
            "coreengine.disk.latency",
            () => DiskLatency is { } latency ? [new Measurement<double>(latency.TotalSeconds, _tags)] : [],
            "s",
            "Recent time for a log write, or the age of a write in flight that takes longer.");
        PerPeer("coreengine.peer.round_trip", "s", "Recent round trip.", static peer => peer.RoundTrip?.TotalSeconds);
        PerPeer("coreengine.peer.delivery_rate", "By/s", "Highest rate at which the peer last acknowledged data.",
            static peer => peer.DeliveryRate);
        PerPeer("coreengine.peer.receive_rate", "By/s", "Recent rate of bytes from the peer.",
            static peer => peer.ReceiveRate);
    }

    private void PerPeer(string name, string unit, string description, Func<ReplicaStatus, double?> of) =>
        _ = _meter.CreateObservableGauge(
            name,
            () => from peer in _loop.PeerMonitor!.Contacts
                  let value = of(peer)
                  where value is not null
                  let id = peer.Replica.ToString(CultureInfo.InvariantCulture)
                  select new Measurement<double>(value.Value, [new("peer.id", id), .. _tags]),
            unit,
            description);

    private Measurement<long>[] Fallbacks(ShardStorage storage) =>
    [
        new(storage.IsDiskFallback ? 1 : 0, [new("part", "disk"), .. _tags]),
        new(storage.IsNetworkFallback ? 1 : 0, [new("part", "network"), .. _tags]),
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

            yield return new Measurement<long>(count, [new("mode", mode.ToString()), .. _tags]);
        }
    }

    private IEnumerable<Measurement<long>> Refusals()
    {
        foreach (var (operation, name) in new[] { (Operation.Propose, "propose"), (Operation.Read, "read") })
        {
            foreach (RefusalCode code in Enum.GetValues<RefusalCode>())
            {
                // The usual codes start at zero, because Prometheus sees no increase in the first value of a series.
                long count = _monitor.Refusals(operation, code);
                if (count > 0 || code is RefusalCode.NoLeader or RefusalCode.QueueFull)
                {
                    yield return new(count, [new("operation", name), new("code", code.ToString()), .. _tags]);
                }
            }
        }
    }

    private static bool IsStalled(GroupRuntime group) =>
        StallExplainer.Explain(group.Context, MonotonicClock.Now()).Failing
        is not (ProgressCondition.None or ProgressCondition.Stopped);

    private static bool IsLeader(CoreStatus status) => status.Role == Role.Leader;

    private static long Since(long thenNs) => long.Max(0, MonotonicClock.Now() - thenNs) / 1_000_000;

    private static long AgeMs(ulong timestamp) =>
        long.Max(0, Ambient.UtcNow.ToUnixTimeMilliseconds() - (long)HybridClock.MillisecondsOf(timestamp));

    private long Sum(Func<ProgressSample, CoreStatus, long> of)
    {
        long sum = 0;
        foreach (GroupRuntime group in _groups)
        {
            (_, CoreStatus status, ProgressSample sample) = group.View.ReadAll();
            sum += of(sample, status);
        }

        return sum;
    }

    private long Max(Func<ProgressSample, CoreStatus, long> of) => MaxOf(group =>
    {
        (_, CoreStatus status, ProgressSample sample) = group.View.ReadAll();
        return of(sample, status);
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
        _ = _meter.CreateObservableCounter(name, () => new Measurement<long>(of(), _tags), unit: null, description);

    /// <summary>Publishes a time in milliseconds, and in seconds as OpenTelemetry's conventions ask.</summary>
    private void Duration(string name, string description, Func<long> milliseconds)
    {
        Gauge(name, "ms", description, milliseconds);
        _ = _meter.CreateObservableGauge(
            $"{name}.duration", () => new Measurement<double>(milliseconds() / 1e3, _tags), "s", description);
    }

    private void Gauge(string name, string unit, string description, Func<long> of) =>
        _ = _meter.CreateObservableGauge(name, () => new Measurement<long>(of(), _tags), unit, description);
}
