using System;
using System.Linq;
using System.Net;
using System.Net.Sockets;
using CoreEngine.IO.Transport;
using Xunit;

namespace CoreEngine.IO.Tests.Transport;

/// <summary>Goal: plaintext on loopback is for the process's user. Method: sockets that belong to another.</summary>
public sealed class LocalUserTests
{
    [RootFact]
    public void Listener_RefusesAnotherUser_UnlessTheNetworkIsTrusted()
    {
        using TransportRig two = new(2, 202, null, TransportRig.Silent(1));
        using RawPeer refused = OtherUser.Run(() => new RawPeer(two.Endpoint));
        two.Until(() => two.Lines.Any(NamesUserAndRemedy), "the refusal");
        Assert.True(refused.IsEnded());

        using TransportRig trusting =
            new(2, 202, static options => options with { TrustedNetwork = true }, TransportRig.Silent(1));
        using RawPeer accepted = OtherUser.Run(() => new RawPeer(trusting.Endpoint));
        Assert.Equal(HelloRefusal.None, accepted.Greet(RawPeer.GoodHello(1, 2, Lane.Control)).Verdict);
    }

    [Theory]
    [InlineData(null, null, false)]
    [InlineData("Production", "Development", false)]
    [InlineData("development", null, true)]
    [InlineData(null, "Development", true)]
    public void ASystemWithoutSocketOwners_AdmitsOnlyDuringDevelopment(string? dotnet, string? web, bool admits)
    {
        string? cause = LocalUserRule.FindObstacle(isLinux: false, name => name.StartsWith('D') ? dotnet : web);
        Assert.Equal(admits, cause is null);
        Assert.True(admits || LocalUserRule.Explain(cause!, "").EndsWith("=Development", StringComparison.Ordinal));
    }

    [RootFact]
    public void Dialer_RefusesAnotherUserOnItsPeersPort()
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        using TransportRig one = new(1, 101, null, new TransportPeer(2, listener.LocalEndpoint));
        using var stream = new NetworkStream(OtherUser.Run(listener.AcceptSocket), ownsSocket: true);
        stream.ReadExactly(new byte[Hello.FrameBytes]);
        stream.Write(RawPeer.Bytes(RawPeer.GoodHello(2, 1, Lane.Control)));
        one.Until(() => one.Lines.Any(NamesUserAndRemedy), "the refusal");
    }

    /// <summary>The kernel reports a closed socket as root's, and its data can still be waiting to be read.</summary>
    [RootFact]
    public void BothLookups_NameTheOwner_AndNobodyForAClosedSocket()
    {
        IPAddress[] addresses = Socket.OSSupportsIPv6
            ? [IPAddress.Loopback, IPAddress.Loopback.MapToIPv6(), IPAddress.IPv6Loopback]
            : [IPAddress.Loopback];
        foreach (IPAddress address in addresses)
        {
            using Socket listener = Create(address), client = OtherUser.Run(() => Create(address));
            listener.Bind(new IPEndPoint(address, 0));
            listener.Listen();
            client.Connect(listener.LocalEndPoint!);
            using Socket accepted = listener.Accept();
            (var here, var there) = ((IPEndPoint)accepted.LocalEndPoint!, (IPEndPoint)accepted.RemoteEndPoint!);
            Assert.Equal([OtherUser.Id, OtherUser.Id], Owners(there, here));
            Assert.Equal([0, 0], Owners(here, there));
            Assert.Equal([null, null], Owners(here, new(address, 1)));
            client.Close();
            Assert.Equal([null, null], Owners(there, here));
        }

        static Socket Create(IPAddress address) => address.IsIPv4MappedToIPv6
            ? new(SocketType.Stream, ProtocolType.Tcp)
            : new(address.AddressFamily, SocketType.Stream, ProtocolType.Tcp);

        static uint?[] Owners(IPEndPoint end, IPEndPoint other) =>
            [SocketOwners.Query(end, other), SocketOwners.Scan(end, other)];
    }

    private static bool NamesUserAndRemedy(string line) =>
        line.Contains($"user {OtherUser.Id}", StringComparison.Ordinal)
        && line.Contains("TrustedNetwork", StringComparison.Ordinal);
}
