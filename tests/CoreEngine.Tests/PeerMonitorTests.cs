using System;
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

/// <summary>Checks the peers and the fault tolerance that each replica reports.</summary>
public sealed class PeerMonitorTests
{
    [Theory]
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

        DateTimeOffset cut = DateTimeOffset.UtcNow;
        Volatile.Write(ref silent, follower);
        await UntilAsync(() => others.All(engine => engine.FaultTolerance == 0
            && engine.Peers.All(peer => peer.IsReachable == (peer.Replica != follower))));
        Assert.All(others, engine => Assert.InRange(
            engine.Peers.Single(peer => peer.Replica == follower).Since, cut.AddSeconds(-10), cut.AddSeconds(1)));

        Volatile.Write(ref silent, 0);
        await UntilAsync(() => others.All(static engine => engine.FaultTolerance == 1));
        Assert.All(others, engine => Assert.True(engine.Peers.Single(peer => peer.Replica == follower).Since > cut));
    }

    [Fact]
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
