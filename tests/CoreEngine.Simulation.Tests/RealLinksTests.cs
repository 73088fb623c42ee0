using System.Linq;
using CoreEngine.IO.Transport;
using CoreEngine.Model;
using CoreEngine.Simulation.Efficiency;
using Xunit;
using static CoreEngine.Simulation.Efficiency.RealCluster;

namespace CoreEngine.Simulation.Tests;

/// <summary>
/// Goal: real links and disks take the time that their figures imply, and refuse and lose frames as TCP does. Method:
/// bare transports, and then clusters, against times worked out by hand.
/// </summary>
public sealed class RealLinksTests
{
    private const int Megabyte = 1_000_000;

    private readonly SimulatedNetwork _network;
    private readonly RealLinks _links;
    private readonly SimulatedTransport[] _ends;
    private long _now = Second;

    public RealLinksTests()
    {
        _network = new SimulatedNetwork(1, 3, () => _now, new Trace());
        _links = _network.Real = new RealLinks(_network, 3, 1);
        _ends = [.. new uint[] { 1, 2, 3 }.Select(id => _network.Join(id, id, static (_, _) => true))];
        _links.SetUplink(1, 1000L * Megabyte);
    }

    [Fact]
    public void Connections_ShareTheUplink_AndAControlFrameOvertakes()
    {
        _links.SetUplink(1, Megabyte);
        Assert.True(Send(2, Lane.Bulk, Megabyte) && Send(3, Lane.Bulk, Megabyte) && Send(2, Lane.Control, 8));

        Assert.InRange(Receive(2), 0, 10 * Millisecond);
        Assert.InRange(Receive(2), 1990 * Millisecond, 2010 * Millisecond);
    }

    [Fact]
    public void TheWindow_OpensOverRoundTrips_AndClosesWhenIdle()
    {
        _links.SetRoundTrip(1, 2, 100 * Millisecond);

        // 14.6 kB doubles six times before a megabyte has left.
        Assert.True(Send(2, Lane.Bulk, Megabyte));
        Assert.InRange(Receive(2), 650 * Millisecond, 660 * Millisecond);
        _now += 100 * Millisecond;
        Assert.True(Send(2, Lane.Bulk, Megabyte / 2));
        Assert.InRange(Receive(2), 50 * Millisecond, 60 * Millisecond);
        _now += 10 * Second;
        Assert.True(Send(2, Lane.Bulk, Megabyte));
        Assert.InRange(Receive(2), 650 * Millisecond, 660 * Millisecond);
    }

    [Fact]
    public void AStalledLane_FillsAndRefuses_UntilItsTimeoutEndsTheLink()
    {
        _links.Stall(1, 2, Lane.Bulk);

        Assert.Equal(12, Enumerable.Range(0, 20).Count(_ => Send(2, Lane.Bulk, Megabyte)));
        Assert.True(Send(2, Lane.Control, 8));
        Assert.InRange(Receive(2), 0, Millisecond);
        _now = _links.NextInstant;
        _links.Turn();
        Assert.Equal(31 * Second, _now);
        Assert.Contains(new LinkEvent(2, false, 0), _ends[0].Links);
    }

    [Fact]
    public void AReset_LosesWhatIsUnderWay_AndRefusesUntilTheLinkIsBack()
    {
        _links.SetRoundTrip(1, 2, 100 * Millisecond);
        Assert.True(Send(2, Lane.Control, 8));

        _links.Reset(1, 2, Second);

        Assert.False(Send(2, Lane.Control, 8));
        Assert.Equal(0, _ends[1].Count);
        _now = _links.NextInstant;
        _links.Turn();
        Assert.Equal(2300 * Millisecond, _now);
        Assert.True(Send(2, Lane.Control, 8));
    }

    [Fact]
    public void ARaftWrite_TakesARoundTripAnFsyncAndItsBytes()
    {
        using var cluster = new RealCluster(new Conditions { RoundTripsMs = [20], FsyncsMs = [30], DisksMBps = [1] });
        cluster.Settle();
        cluster.RunFor(Second / 2);
        (long start, long sent) = (cluster.Now, cluster.Links.BytesSent(1, 2));

        Assert.Equal(Outcome.Committed, cluster.Await(cluster.WriteAsync(1, 10_000)).Outcome);

        Assert.Equal(1u, cluster.Leader);
        Assert.InRange(cluster.Now - start, 57 * Millisecond, 70 * Millisecond);
        Assert.InRange(cluster.Links.BytesSent(1, 2) - sent, 10_000, 11_000);
    }

    [Fact]
    public void HotStuffAndDocuments_RunOnRealLinks()
    {
        using var signed = new RealCluster(new Conditions { Kind = Replicated.HotStuff, Replicas = 4 });
        signed.Settle();
        Assert.Equal(Outcome.Committed, signed.Await(signed.WriteAsync(2, 100_000)).Outcome);

        using var merged = new RealCluster(new Conditions { Kind = Replicated.Document, Groups = 2 });
        merged.Settle();
        Assert.Equal(Outcome.Acknowledged, merged.Await(merged.ChangeAsync(2, 100_000)).Outcome);
        Assert.True(merged.TryRunUntil(() => merged.Links.DataBytesTo(3) > 100_000, Second));
    }

    private bool Send(uint to, Lane lane, int bytes)
    {
        bool isSent = _ends[0].TrySend(to, lane, new FrameHeader(20, 0, 1, 1, to, 0, 0, 0), new byte[bytes], default);
        _ends[0].Flush();
        return isSent;
    }

    /// <summary>Returns how long the next frame takes to arrive.</summary>
    private long Receive(uint at)
    {
        SimulatedTransport end = _ends[at - 1];
        long start = _now;
        end.Links.Clear();
        while (!end.TryReceive(out _, out _))
        {
            _now = long.Min(_links.NextInstant, end.NextArrival);
            _links.Turn();
        }

        return _now - start;
    }
}
