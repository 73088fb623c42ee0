using System;
using System.Threading.Tasks;
using CoreEngine.Documents;
using CoreEngine.IO.Transport;
using CoreEngine.Model;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Sync;
using CoreEngine.Protocol.Wire;
using CoreEngine.Scenarios;
using CoreEngine.Simulation.Documents;
using CoreEngine.Simulation.Faults;
using Xunit;
using Operation = CoreEngine.Protocol.Crdt.Operation;

namespace CoreEngine.Simulation.Tests;

/// <summary>
/// Goal: whole replicas keep what a document promises to its readers and writers where links are cut and members away.
/// Method: scripted worlds with the real loop, log and control group; every monitor watches as well.
/// </summary>
public sealed class DocumentScenarioTests
{
    private static readonly TimeSpan Lease = TimeSpan.FromSeconds(20);

    [Fact]
    public void Crdt_S55_AChainOfWriters_IsNeverShownWithoutItsBeginning()
    {
        using Script script = Started();
        script.Cut(1, 3);
        Dot first = Add(script, 1, "first");
        script.Until(() => Shows(script, 2, first), "replica 2 shows the first change");

        // Replica 3 hears of the second change, and must not get what that rests on.
        FrameFilter rule = script.Rule(static (in FrameHeader header, ReadOnlySpan<byte> _) =>
            header is { Type: (byte)MessageType.Document, Sequence: (ulong)SyncMessage.Pull, From: 3 }
                ? FrameFate.Drop
                : FrameFate.Pass);
        Dot second = Add(script, 2, "second");
        script.Until(
            () => script[3].Document!.Replication!.Counters.Early > 0, "replica 3 hears of the second change");
        script.Throughout(5 * Script.Second, () => !Shows(script, 3, second), "replica 3 waits for the first change");
        script.Lift(rule);
        script.Until(() => Shows(script, 3, second), "replica 3 shows the second change");
        Assert.True(Shows(script, 3, first));
    }

    [Fact]
    public void Crdt_S56_AReaderWithATokenFromElsewhere_WaitsOrIsToldThatTheReplicaIsBehind()
    {
        using Script script = Started();
        script.Cut(1, 3);
        script.Cut(2, 3);
        DocumentReceipt receipt = Commit(script, 1, "seen here");
        DocumentWaits.Wait read = Read(script, 3, receipt.Token);
        script.Throughout(2 * Script.Second, () => !read.Done.Task.IsCompleted, "the reader waits");
        script.Free();
        script.Until(() => read.Done.Task.IsCompleted, "the reader is answered");
        Assert.True(read.Done.Task.Result);
        Assert.True(Shows(script, 3, receipt.Coordinate.Dot));

        script.Cut(1, 3);
        script.Cut(2, 3);
        read = Read(script, 3, Commit(script, 1, "not there").Token);
        script.Until(() => read.Done.Task.IsCompleted, "the reader is refused in the end");
        Assert.False(read.Done.Task.Result);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Crdt_S45_AMemberThatIsAway_HoldsTheCutBack_AndIsNamed_UntilItIsBackOrRemoved(bool isRemoved)
    {
        using Script script = Started();
        script[3].Kill();
        Dot dot = Add(script, 1, "one more");
        script.Until(() => Shows(script, 2, dot), "replica 2 shows the change");
        script.Until(
            () => HeldBackBy(script, 1) == 3 && HeldBackBy(script, 2) == 3, "both say who holds the cut back");
        script.Throughout(
            60 * Script.Second,
            () => !IsStable(script, 1, dot) && !IsStable(script, 2, dot) && HeldBackBy(script, 1) == 3,
            "the change is not stable, and its writer says because of whom");
        if (isRemoved)
        {
            Change(script, 1, new MembershipChange { Remove = [3] });
        }
        else
        {
            script[3].Start();
        }

        script.Until(() => IsStable(script, 1, dot) && IsStable(script, 2, dot), "the change is stable");
        script.Until(() => isRemoved || IsStable(script, 3, dot), "it is stable at the one that was away");
        script.Until(() => HeldBackBy(script, 1) == 0 && HeldBackBy(script, 2) == 0, "nobody is waited for");
    }

    /// <summary>Regression: it asked anew while its first number was not on the medium yet, and took the answer for
    /// a sign that its document had been lost.</summary>
    [Fact]
    public void AReplicaWhoseMediumIsSlow_WritesUnderItsFirstNumber()
    {
        using var script = new Script(Options(replicas: 3, founders: 3));
        script.World.StartAll();
        uint slow = 0;
        script.Until(() => (slow = ControlLeader(script)) != 0, "the control group has a leader");

        // The others' media are enough for what it asks the group; its own log waits for its own.
        FaultEffects.SetTiming(script[slow], new DiskTiming(500 * Script.Millisecond, 501 * Script.Millisecond));
        AwaitWriters(script, 3);
        script.Throughout(
            10 * Script.Second, () => script[slow].Document!.State.Ends.Count == 0, "no number is retired");
        Assert.Equal(3, script[slow].Document!.Control.Actors.Count);
    }

    [Fact]
    public void Crdt_S43_AReplicaThatJoinsWhileWritesGoOn_IsGivenAllOfThem()
    {
        using Script script = Started(replicas: 4, founders: 3);
        int written = 0;
        Change(script, 1, new MembershipChange { Set = [Learner(4)] }, () => Add(script, 2, $"{written++}"));
        script.Until(() => script[4].Document!.State.Actor > 0, "replica 4 may write");
        Dot last = Add(script, 3, "last");
        Dot own = Add(script, 4, "own");
        script.Until(() => Shows(script, 4, last) && Shows(script, 1, own), "replica 4 has and is heard");
        Assert.True(written > 0);
        for (int i = 0; i < written; i++)
        {
            Assert.True(Has(script, 4, $"{i}"));
        }

        script.Until(() => IsStable(script, 1, own), "replica 4 counts for what is stable");
    }

    [Fact]
    public void Crdt_S46_WhatARemovedMemberWroteAlone_ComesBackWithIt()
    {
        using Script script = Started();
        int actor = script[3].Document!.State.Actor;
        script.Cut(1, 3);
        script.Cut(2, 3);
        _ = Add(script, 3, "alone");
        Change(script, 1, new MembershipChange { Remove = [3] });
        Dot without = Add(script, 1, "without");
        script.Until(() => IsStable(script, 1, without) && IsStable(script, 2, without), "the others go on without it");
        script.Free();
        script.Throughout(5 * Script.Second, () => !Has(script, 1, "alone"), "nobody hears who is no member");
        Change(script, 1, new MembershipChange { Set = [Learner(3)] });
        script.Until(() => Has(script, 1, "alone") && Has(script, 2, "alone"), "it brings back what it wrote");
        script.Until(() => Has(script, 3, "without"), "it has what was written without it");
        DocumentState returned = script[3].Document!.State;
        Assert.Equal((1, 0), (returned.Reapplied, returned.Lost));
        Assert.NotEqual(actor, returned.Actor);
    }

    [Fact]
    public void Crdt_S53_ARemovedHolderThatIsCutOff_TakesUntilItsLeaseEnds_AndNobodyHasItsRightsBefore()
    {
        using Script script = Started();
        long leaseNs = Lease.Ticks * 100;
        Assert.Equal(Outcome.Acknowledged, Count(script, 3, 100).Outcome);
        DocumentReceipt taken = Count(script, 3, -1);
        Assert.Equal(Outcome.Acknowledged, taken.Outcome);
        script.Until(() => Shows(script, 1, taken.Coordinate.Dot), "the others know what it holds");
        script.Cut(1, 3);
        script.Cut(2, 3);
        Change(script, 1, new MembershipChange { Remove = [3] });
        long cutNs = script.World.Now;
        DocumentReceipt refused = default;
        while (refused.Outcome != Outcome.Refused)
        {
            script.Throughout(
                Script.Second / 4, () => !MayReclaim(script, 1, 1), "nobody is given what replica 3 may be taking");
            refused = Count(script, 3, -1);
        }

        Assert.InRange(script.World.Now - cutNs, leaseNs / 2, leaseNs + (2 * Script.Second));

        // Whatever takes nothing goes on, also on the same counter.
        Assert.Equal(RefusalCode.RightsExpired, refused.Refusal.Code);
        Assert.Equal(Outcome.Acknowledged, Count(script, 3, 5).Outcome);
        _ = Add(script, 3, "alone");
        script.Until(() => MayReclaim(script, 1, 99), "its rights are free", 2 * leaseNs);
        Assert.False(MayReclaim(script, 1, 100));
        Assert.Equal(RefusalCode.RightsExpired, Count(script, 3, -1).Refusal.Code);

        // It comes back without them: what it took alone is refused now, what it added counts.
        script.Free();
        Change(script, 1, new MembershipChange { Set = [Learner(3)] });
        script.Until(() => Has(script, 1, "alone"), "it brings back what takes nothing");
        Assert.True(script[3].Document!.State.Lost > 0);
        Assert.Equal(Outcome.Acknowledged, Count(script, 3, -5).Outcome);
        Assert.Equal(RefusalCode.TooFewRights, Count(script, 3, -1).Refusal.Code);
    }

    [Fact]
    public void AHolderThatIsConnectedAgain_TakesAtOnce()
    {
        using Script script = Started();
        Assert.Equal(Outcome.Acknowledged, Count(script, 3, 10).Outcome);
        script.Cut(1, 3);
        script.Cut(2, 3);
        script.Throughout(2 * Lease.Ticks * 100, static () => true, "time passes");
        Assert.Equal(RefusalCode.RightsExpired, Count(script, 3, -1).Refusal.Code);
        script.Free();
        script.Until(() => Count(script, 3, -1).Outcome == Outcome.Acknowledged, "it takes again", Script.Second);
    }

    /// <summary>Adds to the bounded counter, or takes.</summary>
    private static DocumentReceipt Count(Script script, uint replica, long amount)
    {
        var change = new DocumentChange();
        byte[] value = new byte[Varint.BytesMax];
        int length = Varint.Write(value, Varint.ZigZag(amount));
        change.Write(OperationCode.Increment, DocumentObjects.Stock, default, value.AsSpan(0, length));
        return Decided(script, replica, change);
    }

    /// <summary>An ordered change could hand so many rights to the replica now.</summary>
    private static bool MayReclaim(Script script, uint replica, byte amount)
    {
        DocumentReplication here = script[replica].Document!.Replication!;
        var grant = new ByteBuffer();
        Operation.Write(
            grant, OperationCode.Grant, DocumentObjects.Stock, [(byte)here.Machine.State.Actor], [amount]);
        OperationRefusal refusal = here.Machine.State.PrepareOrdered(
            grant.Written, 0, new ByteBuffer(), out _, here.Rights.Locked);
        return refusal == OperationRefusal.None;
    }

    private static Member Learner(uint replica) =>
        new() { Replica = replica, Kind = MemberKind.Learner, IsPromoted = true };

    /// <summary>Changes who has the documents. The change before may not have ended, or nobody may lead.</summary>
    /// <param name="meanwhile">Done before each try.</param>
    private static void Change(Script script, uint at, MembershipChange change, Action? meanwhile = null)
    {
        Task<MembershipOutcome>? asked = null;
        script.Until(
            () =>
            {
                if (asked is null or { IsCompleted: true, Result.Outcome: not Outcome.Committed })
                {
                    meanwhile?.Invoke();
                    asked = script[at].Document!.Document!.Control.ChangeMembersAsync(change);
                    script[at].Wake();
                }

                return asked is { IsCompleted: true, Result.Outcome: Outcome.Committed };
            },
            "the members change");
    }

    private static bool Has(Script script, uint replica, string element)
    {
        DotStore store = script[replica].Document!.State.Store;
        int row = store.Objects.Find(DocumentObjects.Cart);
        return row > 0 && store.First(row, DocumentObjects.Name(element)) >= 0;
    }

    private static Script Started(int replicas = 3, int founders = 3)
    {
        var script = new Script(Options(replicas, founders));
        script.World.StartAll();
        AwaitWriters(script, founders);
        return script;
    }

    private static WorldOptions Options(int replicas, int founders) => new()
    {
        Seed = 1,
        Replicas = replicas,
        Founders = founders,
        Document = new DocumentOptions
        {
            Copies = 1,
            Number = DocumentPart.Number,
            ReportEvery = TimeSpan.FromMilliseconds(200),
            RightsLease = Lease,
        },
    };

    private static uint ControlLeader(Script script)
    {
        uint leader = 0;
        foreach (SimulatedReplica replica in script.World.Replicas)
        {
            leader = replica.Document?.ControlLog.IsLeader == true ? replica.Id : leader;
        }

        return leader;
    }

    private static void AwaitWriters(Script script, int founders)
    {
        foreach (SimulatedReplica replica in script.World.Replicas[..founders])
        {
            script.Until(
                () => replica.Document is { IsOpen: true, State.Actor: > 0 }, $"replica {replica.Id} may write");
        }
    }

    private static bool Shows(Script script, uint replica, Dot dot) =>
        script[replica].Document is { IsOpen: true } part && part.State.Vector.Covers(dot.Value);

    private static bool IsStable(Script script, uint replica, Dot dot) =>
        script[replica].Document is { IsOpen: true } part && part.State.Stable.Covers(dot.Value);

    /// <summary>What the document's status shows of it.</summary>
    private static uint HeldBackBy(Script script, uint replica) =>
        script[replica].Document!.Replication!.Status.HeldBackBy;

    private static Dot Add(Script script, uint replica, string element) =>
        Commit(script, replica, element).Coordinate.Dot;

    private static DocumentReceipt Commit(Script script, uint replica, string element)
    {
        var change = new DocumentChange();
        change.Write(OperationCode.Add, DocumentObjects.Cart, DocumentObjects.Name(element), default);
        DocumentReceipt receipt = Decided(script, replica, change);
        Assert.Equal(Outcome.Acknowledged, receipt.Outcome);
        return receipt;
    }

    private static DocumentReceipt Decided(Script script, uint replica, DocumentChange change)
    {
        Task<DocumentReceipt> asked = script[replica].Document!.Document!.CommitAsync(change).AsTask();
        script[replica].Wake();
        script.Until(() => asked.IsCompleted, $"a change at {replica} is decided");
        return asked.Result;
    }

    private static DocumentWaits.Wait Read(Script script, uint replica, DocumentToken token)
    {
        DocumentWaits.Wait wait =
            script[replica].Document!.Replication!.Waits.ForState(DocumentRead.AtLeast(token));
        script[replica].Wake();
        return wait;
    }
}
