// Goal: a link that comes and goes takes the memory of its life before, and gives all of it back. Method: a peer that
// is restarted again and again; the pools' own figures, and their own assertion at the end of each transport.
using System.Linq;
using CoreEngine.IO.Pools;
using CoreEngine.IO.Transport;
using Xunit;

namespace CoreEngine.IO.Tests.Transport;

/// <summary>What connections leave to the next ones.</summary>
public sealed class ConnectionMemoryTests
{
    private const int Lives = 12;

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Io_ConnectionMemory_ALinkThatComesAgainMakesNothingAnew(bool isOnRing)
    {
        using TransportRig two = new(
            isOnRing ? MadeTransport.OnRing : MadeTransport.OverPipes, 2, 202, null, TransportRig.Silent(1));
        ConnectionMemory memory = isOnRing ? ((PumpedTransport)two.Transport).Inner.Memory : two.Pipes.Memory;
        for (ulong life = 1; life <= Lives; life++)
        {
            using TransportRig peer = new(1, 100 + life, null, new TransportPeer(2, two.Endpoint));
            two.UntilUp(1);
            peer.UntilUp(2);
            Assert.True(peer.TrySend(2, Lane.Bulk, life, new byte[100_000]));
            peer.Transport.Flush();
            Assert.Equal(life, two.Receive().Header.Sequence);
            peer.Dispose();
            two.UntilDown(1);

            // Its threads end after the event, and the shard lets go at its next look for frames.
            two.Until(
                () => !two.Transport.TryReceive(out _, out _) && Sum(memory).Returned == 2 * (long)life,
                "all given back");
        }

        Assert.Equal((2 * Lives, 2), (Sum(memory).Rented, Sum(memory).Made));
    }

    private static (long Rented, long Returned, long Made) Sum(ConnectionMemory memory)
    {
        (long Rented, long Returned, long Made)[] all =
        [
            .. memory.Pipes.Select(FiguresOf),
            .. memory.Queues.Select(FiguresOf),
        ];
        return (
            all.Sum(static one => one.Rented),
            all.Sum(static one => one.Returned),
            all.Sum(static one => one.Made));
    }

    private static (long Rented, long Returned, long Made) FiguresOf<T>(ColdPool<T> pool)
        where T : class => (pool.Rented, pool.Returned, pool.Made);
}
