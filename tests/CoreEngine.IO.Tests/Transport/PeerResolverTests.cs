// Goal: a lookup neither leads plaintext off loopback nor delays disposal. Method: an injected resolver.
using System;
using System.Net;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO.Transport;
using Xunit;

namespace CoreEngine.IO.Tests.Transport;

public sealed class PeerResolverTests
{
    private static readonly DnsEndPoint Name = new("two.test", 7101);

    [Fact]
    public void Plaintext_uses_only_the_loopback_addresses_of_a_name()
    {
        IPAddress[] records = [IPAddress.Parse("192.0.2.1")];
        using var rig = new TransportRig(1, 101);
        using var state = new TransportState(rig.Options with { Resolve = _ => records });

        Assert.Empty(PeerResolver.Resolve(state, Name, out string problem));
        Assert.Contains("set TransportSecurity", problem, StringComparison.Ordinal);
        records = [.. records, IPAddress.Loopback];
        Assert.Equal(IPAddress.Loopback, Assert.Single(PeerResolver.Resolve(state, Name, out _)).Address);
    }

    [Fact]
    public void Disposal_does_not_wait_for_a_lookup()
    {
        var reply = new TaskCompletionSource<IPAddress[]>();
        int lookups = 0;
        IPAddress[] Hang(string host)
        {
            Interlocked.Increment(ref lookups);
            return reply.Task.Result;
        }

        using var rig = new TransportRig(1, 101, all => all with { Resolve = Hang }, new TransportPeer(2, Name));
        rig.Until(() => Volatile.Read(ref lookups) == 2, "both lanes wait for the resolver");
        rig.Transport.Dispose();
        reply.SetResult([]);

        Assert.DoesNotContain(rig.Lines, line => line.Contains("did not end", StringComparison.Ordinal));
    }
}
