// Goal: replicas can be named by host name and can move. Method: engines on loopback; only localhost is resolved.
using System;
using System.Linq;
using System.Net;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Tests.Support;
using Xunit;

namespace CoreEngine.Tests;

public sealed class HostNameTests
{
    [Theory]
    [InlineData("orders-0.orders.default.svc.cluster.local.:7101")]
    [InlineData("Compose_db_1:1")]
    [InlineData("10.0.0.2:65535")]
    [InlineData("[::1]:7101")]
    public void An_address_prints_as_it_was_written(string text) =>
        Assert.Equal($"Peer {{ Replica = 2, Address = {text} }}", Peer.Parse(2, text).ToString());

    [Fact]
    public void Invalid_addresses_are_rejected()
    {
        string[] texts =
        [
            "", "node", "node:", ":1", "node:0", "node:65536", "node:+1", "a b:1", "a\n:1", "a..b:1", "::1",
            "10.0.0.1", "10.0.0.256:1", "tcp://node:1", new string('a', 64) + ":1",
            string.Concat(Enumerable.Repeat("a.", 125)) + ":1",
        ];
        Assert.All(texts, text => Assert.Throws<FormatException>(() => Peer.Parse(2, text)));
        Assert.Throws<ArgumentException>(() => new Peer(2, new DnsEndPoint("node:1", 1)));
        Assert.Throws<InvalidOperationException>(() => Peer.Parse(2, "node:1").Address);
    }

    [Theory]
    [InlineData("0.0.0.0:7101", "can connect to")]
    [InlineData("192.0.2.1:7101", "set TransportSecurity")]
    [InlineData("TWO.test:7101", "twice")]
    public void An_unusable_advertised_address_is_rejected(string address, string message)
    {
        var options = new EngineOptions
        {
            Replica = 1,
            Directory = "data",
            Listen = new IPEndPoint(IPAddress.Loopback, 0),
            Advertise = Peer.Parse(1, address).EndPoint,
            Peers = [Peer.Parse(2, "two.test:7101")],
        };
        ArgumentException error = Assert.Throws<ArgumentException>(() => OptionsCheck.Verify(options));
        Assert.Contains(message, error.Message, StringComparison.Ordinal);
    }

    [Fact]
    [Trait("Category", "Slow")]
    public async Task A_member_is_added_by_name_and_advertises_its_move()
    {
        await using Cluster cluster = await Cluster.OpenAsync(2, Named);
        using var timeout = new CancellationTokenSource(Cluster.Patience);
        cluster.Format(3);
        await cluster.StartAsync(3);
        while (cluster.Group(1).Members.Members.Count < 3)
        {
            _ = await cluster.Group(1).AddLearnerAsync(3, Name(cluster.Address(3)), promote: true, timeout.Token);
        }

        await UntilAsync(() => cluster.Group(3).Members.Members is [_, _, { Kind: MemberKind.Voter }]);
        Assert.All(
            cluster.Group(3).Members.Members,
            member => Assert.Equal($"localhost:{cluster.Address(member.Replica).Port}", $"{member.EndPoint}"));

        IPEndPoint moved = Cluster.FreeAddress();
        await cluster.StopAsync(3);
        cluster.Options = options => Named(options with { Listen = moved });
        await cluster.StartAsync(3);

        await UntilAsync(() => Name(moved).Equals(cluster.Group(2).Members.Members[^1].EndPoint));
        Assert.Equal(MemberKind.Voter, cluster.Group(2).Members.Members[2].Kind);
    }

    private static DnsEndPoint Name(IPEndPoint address) => new("localhost", address.Port);

    private static EngineOptions Named(EngineOptions options) => options with
    {
        Advertise = Name(options.Listen),
        Peers = [.. options.Peers.Select(peer => new Peer(peer.Replica, Name(peer.Address)))],
    };
}
