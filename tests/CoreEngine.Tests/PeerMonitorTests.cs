using System;
using System.Collections.Concurrent;
using System.Collections.Generic;
using System.Diagnostics.Metrics;
using System.Linq;
using System.Net;
using System.Net.Sockets;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Tests.Checkpoints;
using CoreEngine.Tests.Support;
using Xunit;

namespace CoreEngine.Tests;

/// <summary>Checks what each replica reports of its peers, its fault tolerance and its disk.</summary>
public sealed class PeerMonitorTests
{
    [SimulatedTheory]
    [Trait("Category", "Slow")]
    [InlineData(0)]
    [InlineData(100)]
    public async Task A_silent_peer_is_noticed_by_leaders_and_followers_while_the_group_is_idle(int quiesceMs)
    {
        // Frames from the silent replica are dropped on arrival, so its connections stay up.
        uint silent = 0;
        await using Cluster cluster = await Cluster.OpenAsync(3, options => options with
        {
            QuiesceAfter = TimeSpan.FromMilliseconds(quiesceMs),
            Taps = new(
                static core => core,
                inner => new RewritingTransport(
                    inner, (from, _, body) => from == Volatile.Read(ref silent) ? null : body)),
        });
        uint follower = (await cluster.LeaderAsync() % 3) + 1;
        Engine[] others = [.. cluster.Engine(1).Replicas.Except([follower]).Select(cluster.Engine)];
        await UntilAsync(() => others.All(static engine => engine.FaultTolerance == 1));

        DateTimeOffset cut = Ambient.UtcNow;
        Volatile.Write(ref silent, follower);
        await UntilAsync(() => others.All(engine => engine.FaultTolerance == 0
            && engine.Peers.All(peer => peer.IsReachable == (peer.Replica != follower))));
        Assert.All(others, engine => Assert.InRange(
            engine.Peers.Single(peer => peer.Replica == follower).Since, cut.AddSeconds(-10), cut.AddSeconds(1)));
        Assert.All(others, engine => Assert.True(engine.Peers.Single(peer => peer.Replica == follower)
            is { RoundTrip: null, DeliveryRate: null, ReceiveRate: null }));

        Volatile.Write(ref silent, 0);
        await UntilAsync(() => others.All(static engine => engine.FaultTolerance == 1));
        Assert.All(others, engine => Assert.True(engine.Peers.Single(peer => peer.Replica == follower).Since > cut));
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public async Task Leaders_and_followers_report_round_trips_and_rates_in_status_and_metrics(int shards)
    {
        await using Cluster cluster = await Cluster.OpenAsync(3, options => options with { Shards = shards });
        await UntilAsync(async () =>
        {
            _ = await cluster.Group(1).ProposeAsync(RecordingMachine.Command(1, 50_000));
            uint leader = cluster.Group(1).Status.Leader;
            return leader != 0 && cluster.Engine(1).Replicas.All(id => cluster.Engine(id).Peers.Count(peer =>
                peer is { RoundTrip.Ticks: > 0, ReceiveRate: > 0 }
                && (id != leader || peer.DeliveryRate > 10_000)
                && (peer.Replica != leader || peer.ReceiveRate > 10_000)) == 2);
        });

        var seen = new ConcurrentDictionary<string, double>();
        using var listener = new MeterListener
        {
            InstrumentPublished = static (instrument, self) =>
            {
                if (instrument.Name.StartsWith("coreengine.peer.", StringComparison.Ordinal))
                {
                    self.EnableMeasurementEvents(instrument);
                }
            },
        };
        listener.SetMeasurementEventCallback<double>(
            (source, value, tags, _) => seen[$"{source.Name} {tags[0].Key}={tags[0].Value}"] = value);
        listener.Start();
        string[] names = ["round_trip", "delivery_rate", "receive_rate"];
        await UntilAsync(async () =>
        {
            _ = await cluster.Group(1).ProposeAsync(RecordingMachine.Command(1, 50_000));
            listener.RecordObservableInstruments();
            uint follower = (cluster.Group(1).Status.Leader % 3) + 1;
            return names.All(name => seen.TryGetValue($"coreengine.peer.{name} peer.id={follower}", out double value)
                && value > 0);
        });
    }

    [SimulatedFact]
    public async Task Engines_with_only_documents_report_their_paths_and_disks()
    {
        await using Cluster cluster = Cluster.Unformatted(2, static options => options);
        cluster.Format(1);
        cluster.Format(2);
        Engine[] engines = [await cluster.OpenEngineAsync(1), await cluster.OpenEngineAsync(2)];
        Document document = (await Task.WhenAll(
            engines.Select(static async engine => await engine.Documents.OpenAsync("notes"))))[0];
        int written = 0;
        await UntilAsync(async () =>
        {
            string text = new((char)('a' + (written++ % 26)), 50_000);
            _ = await document.CommitAsync(new DocumentChange().Set(document.Register("note"), text));
            return engines[0].Peers is [{ DeliveryRate: > 10_000 }] && engines[1].Peers is [{ ReceiveRate: > 10_000 }]
                && engines.All(static it => it is { DiskLatency.Ticks: > 0, Peers: [{ RoundTrip.Ticks: > 0 }] });
        });
    }

    [SimulatedFact]
    public async Task The_disk_latency_grows_while_a_write_hangs_and_falls_afterwards()
    {
        FaultingRing? disk = null;
        await using Cluster cluster = await Cluster.OpenAsync(1, options => options with
        {
            Taps = new(static core => core, static inner => inner) { Ring = (_, ring) => disk = new(ring) },
        });
        _ = await cluster.CommitAsync(1);
        Engine engine = cluster.Engine(1);
        TimeSpan hung = engine.DiskLatency!.Value + TimeSpan.FromSeconds(1);
        disk!.Hang(true);
        Task write = cluster.Group(1).ProposeAsync(RecordingMachine.Command(2)).AsTask();
        try
        {
            await UntilAsync(() => engine.DiskLatency > hung);
        }
        finally
        {
            disk.Hang(false);
        }

        await write;
        await UntilAsync(async () =>
            (await cluster.CommitAsync(3)).Outcome == Outcome.Committed && engine.DiskLatency < hung / 8);
    }

    [SimulatedTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_peer_whose_group_has_stopped_does_not_count(bool faults)
    {
        await using Cluster cluster = await Cluster.OpenAsync(3);
        _ = await cluster.CommitAsync(1);
        await UntilAsync(() => cluster.Replicas.All(id => cluster.Engine(id).FaultTolerance == 1));

        Loop.GroupRuntime third = cluster.Runtime(3);
        if (faults)
        {
            third.Inbox.Post(() => third.Context.Control.Fail(new("broken", null)), static _ => { });
        }
        else
        {
            await cluster.Engine(3).CloseGroupAsync(third.Id);
        }

        await UntilAsync(() => cluster.Engine(1).FaultTolerance == 0 && cluster.Engine(2).FaultTolerance == 0);
        Assert.All(cluster.Engine(1).Peers, static peer => Assert.True(peer.IsReachable));
        await cluster.StopAsync(3);
        await cluster.StartAsync(3);
        await UntilAsync(() => cluster.Replicas.All(id => cluster.Engine(id).FaultTolerance == 1));
    }

    [SimulatedFact]
    public async Task A_peer_that_lags_does_not_count_at_the_leader()
    {
        Dictionary<uint, FaultingRing> disks = [];
        await using Cluster cluster = await Cluster.OpenAsync(3, options => options with
        {
            Taps = new(static core => core, static inner => inner)
            {
                Ring = (_, ring) => disks[options.Replica] = new(ring),
            },
        });
        uint leader = await cluster.LeaderAsync();
        FaultingRing disk = disks[(leader % 3) + 1];
        await UntilAsync(() => cluster.Engine(leader).FaultTolerance == 1);
        disk.Hang(true);
        try
        {
            _ = await cluster.CommitAsync(1, replica: leader);
            await UntilAsync(() => cluster.Engine(leader).FaultTolerance == 0);
            Assert.All(cluster.Engine(leader).Peers, static peer => Assert.True(peer.IsReachable));
        }
        finally
        {
            disk.Hang(false);
        }

        await UntilAsync(() => cluster.Engine(leader).FaultTolerance == 1);
    }

    [SimulatedFact]
    public async Task Fault_tolerance_assumes_that_the_heaviest_voter_fails_first()
    {
        await using Cluster cluster = await Cluster.OpenAsync(3);
        _ = await cluster.LeaderAsync();
        var change = new MembershipChange { Set = [new Member { Replica = 1, Weight = 3 }] };
        await UntilAsync(async () => (await cluster.Group(1).ChangeMembersAsync(change)).Outcome == Outcome.Committed);
        await UntilAsync(() => cluster.Engine(2).FaultTolerance == 0 && cluster.Engine(2).Peers.All(IsUp));
        await cluster.StopAsync(3);
        await UntilAsync(() => cluster.Engine(2).FaultTolerance == 0 && !cluster.Engine(2).Peers.All(IsUp));
        await cluster.StopAsync(1);
        await UntilAsync(() => cluster.Engine(2).FaultTolerance == -1);

        static bool IsUp(ReplicaStatus peer) => peer.IsReachable;
    }

    [Fact]
    public async Task The_IPv6_wildcard_accepts_IPv4_peers_and_mapped_addresses_are_loopback()
    {
        IPAddress any = Socket.OSSupportsIPv6 ? IPAddress.IPv6Any : IPAddress.Any;
        await using Cluster cluster = await Cluster.OpenAsync(2, options => options with
        {
            TrustedNetwork = true,
            Advertise = options.Listen,
            Listen = new(any, options.Listen.Port),
        });
        _ = await cluster.CommitAsync(1);
        Assert.True(IO.Transport.PeerAddress.IsLoopback(IPAddress.Parse("::ffff:127.0.0.2")));
        Assert.False(IO.Transport.PeerAddress.IsLoopback(IPAddress.Parse("::ffff:192.0.2.1")));
    }
}
