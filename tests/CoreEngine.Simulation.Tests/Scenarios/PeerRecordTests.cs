using CoreEngine.IO.Log;
using CoreEngine.IO.Transport;
using CoreEngine.Model;
using CoreEngine.Protocol;
using CoreEngine.Scenarios;
using Xunit;

namespace CoreEngine.Simulation.Tests.Scenarios;

/// <summary>
/// Goal: no group's record overtakes a peer's incarnation. Method: the batch is filled until a peer record does not
/// fit. Then a peer connects, and the group has an item that needs no space, followed by a hard state.
/// </summary>
public sealed class PeerRecordTests
{
    [Fact]
    public void A_peer_record_that_finds_the_batch_full_goes_first_in_the_next()
    {
        using var script = Script.Started(new WorldOptions { Seed = 1 });
        script.UntilEqual();
        script.World.RunFor(10 * Script.Millisecond);
        SimulatedReplica replica = script[2];
        SegmentedLog log = replica.Loop!.Shard.Log;
        byte[] filler = new byte[RecordHeader.SizeOf(16)];
        RecordHeader.Seal(filler, 16, RecordType.Peer, 0, 0, 0, 0);
        while (log.TryAppend(filler))
        {
            Assert.Equal(0, log.InFlight);
        }

        Assert.True(replica.Loop.Peers.OnLinkEvent(new LinkEvent(9, true, 0xABCD)));
        (ulong term, uint vote) = (replica.Core.Term, replica.Core.Vote);
        replica.Runtime.Backlog.Add(new(PersistKind.Entries, replica.Core.NextTicket++, term, 0, 0, 1, 0), 0);
        replica.Runtime.Backlog.Add(new(PersistKind.HardState, replica.Core.NextTicket++, term, vote, 0, 0, 0), 0);
        replica.Nudge();
        replica.Turn();
        Assert.True(replica.Runtime.Backlog.IsEmpty);

        ulong end = log.StagedEnd;
        Assert.True(replica.Loop.Peers.TryStage(log));
        Assert.Equal(end, log.StagedEnd);
    }
}
