using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.IO.Log;
using CoreEngine.Model;
using CoreEngine.Protocol;
using CoreEngine.Protocol.HotStuff;
using CoreEngine.Protocol.Wire;
using CoreEngine.Simulation.Byzantine;
using Xunit;

namespace CoreEngine.Simulation.Tests.Byzantine;

/// <summary>Disk, process and application faults in a group of four honest replicas.</summary>
public sealed class ReplicaFaultTests : IDisposable
{
    private readonly ByzantineWorld _world = Bft.Start();
    private readonly List<Frame> _votes = [];

    public ReplicaFaultTests() => Victim.Outgoing = frame =>
    {
        _votes.AddRange(frame.Type == MessageType.HotStuffVote ? [frame] : []);
        return frame;
    };

    private ByzantineReplica Victim => _world[4];

    public void Dispose() => _world.Dispose();

    [Fact]
    public void Bft_P05_ATornVoteWasNeverSentAndIsDropped()
    {
        int torn = 0;
        for (int i = 0; i < 8; i++)
        {
            Settle();
            Victim.Ring.IsHeld = true;
            _world.Commit(2, padding: 10_000);
            Assert.True(Victim.Ring.IsWriting);
            Assert.Empty(_votes);
            Victim.Crash(losesPower: true);
            Victim.Start();
            torn += Victim.Report!.IsTailTorn ? 1 : 0;
        }

        Assert.NotEqual(0, torn);
        AssertVictimVotesAgain();
    }

    [Fact]
    public void Bft_P05_ACorruptSafetyRecordEndsVotingUntilTheKeyIsReplaced()
    {
        _world.CommitEverywhere();
        _world.RunFor(10 * Bft.Millisecond);
        Victim.Crash();
        SimulatedFile segment = Victim.Disk.Find(LogFormat.SegmentName(LogFormat.FirstSegment))!;
        byte[] bytes = new byte[segment.Length];
        _ = segment.Read(0, bytes);

        // Only a safety record has the vote's views right after four words: epoch, boot, led term and stopped.
        int offset = bytes.AsSpan().LastIndexOf([.. Forger.Words(1, 1, 0, 0), .. _votes[^1].Body[..(2 * View.Bytes)]]);
        Assert.True(offset > 0);
        segment.FlipBit(offset * 8L);
        _votes.Clear();
        for (int restarts = 0; restarts < 2; restarts++)
        {
            Victim.Start();
            _world.CommitEverywhere();
            Assert.False(Victim.Status.IsVoting);
            Victim.Crash();
        }

        Assert.Empty(_votes);
        Victim.Start();
        Victim.AddKey();
        Member[] members = [.. _world.Replicas.Select(each => each.Member)];
        _world.History.Requested.Add([.. members.Select(member => member.Key!)]);
        _ = _world[1].Group.ReconfigureAsync(members);
        Assert.Equal(Outcome.Committed, _world.Await(_world[2].Group.ReconfigureAsync(members)).Outcome);
        AssertVictimVotesAgain();
    }

    [Fact]
    public void Bft_P07_AFailedSyncEndsVotingAndTheOthersContinue()
    {
        Settle();
        Victim.Ring.FailAfter = 0;
        _world.Commit(2);
        _world.CommitEverywhere();
        Assert.NotNull(Victim.Group.Fault);
        Assert.Empty(_votes);

        Victim.Crash();
        Victim.Start();
        AssertVictimVotesAgain();
    }

    [Fact]
    public void Bft_P07_AFullDiskSuspendsVotingAndTheOthersContinue()
    {
        Victim.Disk.BytesFree = 0;
        Array.ForEach(new int[40], _ => _world.Commit(2, padding: 100_000));
        Assert.True(Victim.Loop.Shard.IsLogFull);
        Settle();
        _world.Commit(2);
        Assert.Empty(_votes);

        Victim.Disk.BytesFree = long.MaxValue;
        _world.CommitEverywhere();
        AssertVictimVotesAgain();
    }

    [Fact]
    public void Bft_D04_RetriesOverTwoLeadersExecuteOnce()
    {
        ulong session = _world.OpenSession(2).Opening.Coordinate.Index;
        ulong[] values = [_world.Clients.NextValue(), _world.Clients.NextValue()];
        Task<Receipt> Send(uint replica, uint sequence) =>
            _world.Clients.WriteAsync(
                _world[replica], values[sequence - 1], EntryIdentity.OfSession(session, sequence));

        // The first leader proposes the second command and is cut off. The monitors compare the replies.
        Settle();
        Task<Receipt> second = Send(1, 2);
        _world.RunUntil(() => _votes.Count == 2);
        _world.Partition(1);
        Task<Receipt> first = Send(1, 1);
        Receipt[] retries = [_world.Await(Send(2, 2)), _world.Await(Send(3, 1))];
        _world.Network.Heal();

        Assert.Equal(2u, _world[2].Group.Status.Leader);
        Assert.True(retries[0].IsRepeat && _world.Await(first).IsRepeat);
        Assert.Equal(retries[0].Coordinate.Index, _world.Await(second).Coordinate.Index);
        Assert.Equal(retries[1].Coordinate.Index, first.Result.Coordinate.Index);
        Assert.Equal([values[1], values[0]], _world.History.Entries.Skip(1).Select(entry => entry.Value));
    }

    [Theory]
    [InlineData(1u)]
    [InlineData(4u)]
    public void Bft_D06_AReplicaThatExecutesDifferentlyStopsAlone(uint id)
    {
        _world[id].Crash();
        _world[id].CreateMachine = () => new JournalMachine { DivergesAt = 1 };
        _world[id].Start();
        _world.RunUntil(() => _world[id].Group.Fault is not null);
        Assert.Contains("diverged", _world[id].Group.Fault!.Reason, StringComparison.Ordinal);
        _world.CommitEverywhere();
    }

    /// <summary>Lets checkpoints and writes in flight finish.</summary>
    private void Settle()
    {
        _world.RunFor(2 * Bft.Second);
        _votes.Clear();
    }

    private void AssertVictimVotesAgain()
    {
        _world[3].Crash();
        _world.CommitEverywhere();
        Assert.NotEmpty(_votes);
    }
}
