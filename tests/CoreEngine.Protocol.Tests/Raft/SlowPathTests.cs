using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Protocol.Raft;
using CoreEngine.Protocol.Tests.Harness;
using Xunit;

namespace CoreEngine.Protocol.Tests.Raft;

/// <summary>Elections and replication when messages and writes take long but nothing is lost.</summary>
public sealed class SlowPathTests
{
    private const long Ms = 1_000_000;

    [Theory]
    [InlineData(20)]
    [InlineData(60)]
    [InlineData(70)]
    [InlineData(150)]
    [InlineData(280)]
    public void IdleGroup_QuiescesOnEveryReplicaAndKeepsItsLeader(int roundTripMs)
    {
        var cluster = new Cluster(3, change: static options => options with { QuiesceAfterNs = 1000 * Ms });
        cluster.Elect(1);
        new Distance(cluster, roundTripMs).Run(10_000);
        Assert.All(cluster.Nodes, static node => Assert.True(node.State.IsQuiescent));
        Assert.Equal(2, cluster.History.Count(static mail => mail.Type == MessageType.PreVoteRequest));
    }

    [Fact]
    public void ALateAppend_DoesNotLeaveAQuiescentGroupsFollowersAwake()
    {
        var cluster = new Cluster(3, change: static options => options with { QuiesceAfterNs = 1000 * Ms });
        cluster.Elect(1);
        var distance = new Distance(cluster, 20);
        distance.Run(3000);
        Assert.All(cluster.Nodes, static node => Assert.True(node.State.IsQuiescent));

        cluster.Wire.AddRange(cluster.History.Where(static mail => mail.Type == MessageType.AppendEntries).Take(2));
        distance.Run(3000);
        Assert.All(cluster.Nodes, static node => Assert.True(node.State.IsQuiescent));
        Assert.Equal(2, cluster.History.Count(static mail => mail.Type == MessageType.PreVoteRequest));
    }

    [Fact]
    public void ALateAgreementFromASilentNode_GetsNoAnswerFromAQuiescentLeader()
    {
        var cluster = new Cluster(3, change: static options => options with { QuiesceAfterNs = 1000 * Ms });
        cluster.Elect(1);
        var distance = new Distance(cluster, 70);
        distance.Run(3000);
        Mail agreement = cluster.History.First(static mail => mail is { Type: MessageType.Quiesce, From: 3 });
        cluster[3].Crash();
        Quiescence.OnPeerChanged(cluster[1].State, 3, PeerLiveness.Silent, wasLost: false);
        Quiescence.Touch(cluster[1].State);
        distance.Run(3000);
        Assert.True(cluster[1].State is { IsQuiescent: true, WasQuiesceRequested: false });

        int sent = cluster.History.Count(static mail => mail.From == 1);
        cluster.Wire.Add(agreement);
        distance.Run(500);
        Assert.Equal(sent, cluster.History.Count(static mail => mail.From == 1));
    }

    [Theory]
    [InlineData(0, 350, 0)]
    [InlineData(0, 500, 0)]
    [InlineData(300, 0, 300)]
    [InlineData(300, 500, 300)]
    [InlineData(900, 0, 0)]
    public void Election_SucceedsWhenItTakesLongerThanTheTimeout(int roundTripMs, int fsyncMs, int measuredMs)
    {
        for (ulong seed = 1; seed <= 20; seed++)
        {
            var cluster = new Cluster(3, seed);
            cluster.Elect(1);
            Measure(cluster, measuredMs);
            cluster[1].Crash();
            var distance = new Distance(cluster, roundTripMs, fsyncMs);
            int limitMs = measuredMs == roundTripMs ? 1200 + (4 * roundTripMs) + (4 * fsyncMs) : 20_000;
            while (cluster[2].Role != Role.Leader && cluster[3].Role != Role.Leader)
            {
                distance.Run(10);
                Assert.True(distance.ElapsedMs < limitMs, $"seed {seed} has no leader after {limitMs} ms");
            }
        }
    }

    [Fact]
    public void SimultaneousPreVotes_DoNotSplitTheVote()
    {
        var cluster = new Cluster(3);
        cluster.Elect(1);
        cluster[1].Crash();
        cluster.TimeOut(3);
        cluster.TimeOut(2);
        cluster.Settle();
        Assert.Equal((Role.Leader, 2UL), (cluster[2].Role, cluster[2].State.Term));
    }

    [Theory]
    [InlineData(1, false)]
    [InlineData(150, true)]
    public void LostConnection_EndsTheWaitOnlyForADistantLeader(int roundTripMs, bool campaigns)
    {
        var cluster = new Cluster(3);
        cluster.Elect(1);
        Measure(cluster, roundTripMs);
        cluster.Run(100);
        cluster[1].Crash();
        cluster[2].Link(1, false);
        cluster[3].Link(1, false);
        cluster.Run(290);
        Assert.Equal(campaigns, cluster[2].State.Term > 1);
    }

    [Fact]
    public void SlowAppend_IsSentOnce()
    {
        var cluster = new Cluster(3);
        cluster.Elect(1);
        cluster[1].Propose("slow");
        cluster[1].Persist();

        // Everything that follows the entry on its connection waits with it, and heartbeats overtake.
        Run(cluster, 2000, static mail => mail.Type != MessageType.AppendEntries
            || (mail.Append.EntryCount == 0 && mail.Append.PrevIndex < 2));
        cluster.Settle();
        Assert.Equal(2UL, cluster[1].Commit);
        Assert.Equal(2, EntriesSentTo(cluster, 2));
    }

    [Fact]
    public void LostAppend_IsSentAgainAfterTheCheckIsRejected()
    {
        var cluster = new Cluster(3);
        cluster.Elect(1);
        cluster[1].Propose("lost");
        _ = cluster.Drop();
        cluster.Run(500);
        Assert.Equal(2UL, cluster[2].Commit);
        Assert.Equal(3, EntriesSentTo(cluster, 2));
    }

    [Fact]
    public void RefusedAppend_IsSentAfterTheNextReplyWithoutARejection()
    {
        var cluster = new Cluster(3);
        cluster.Elect(1);
        cluster[1].Propose("refused");
        _ = cluster.Drop(static mail => mail.To == 2);
        cluster[1].Core.AppendRefused(2, 2);
        cluster[1].Propose("later");
        Assert.DoesNotContain(cluster.Wire, static mail => mail.To == 2);
        cluster.Run(60);
        Assert.Equal(3UL, cluster[2].Durable);
        Assert.DoesNotContain(cluster.History, static mail =>
            mail.Type == MessageType.AppendReply && mail.AppendReply.RejectedPrev != 0);
    }

    [Fact]
    public void RestartedLeader_IsSentOnlyWhatItLacks()
    {
        var cluster = new Cluster(3);
        cluster.Elect(1);
        cluster[1].Propose([.. Enumerable.Repeat("old", 50)]);
        cluster.Settle();
        cluster[1].Crash();
        cluster.Elect(2);
        cluster[2].Propose("missed");
        cluster.Settle();
        cluster.History.Clear();
        cluster.Restart(1);
        cluster.Run(200);
        Assert.Equal(cluster[2].LastIndex, cluster[1].Commit);
        Assert.Equal(2, EntriesSentTo(cluster, 1));
    }

    [Fact]
    public void OneAppend_TakesAtMostHalfOfTheWindow()
    {
        const int Share = 512 * 1024;
        var cluster = new Cluster(3, chunkBytes: 2 * Share, capacityBytes: 16 * Share);
        cluster.Elect(1);
        cluster[1].Turn(static (core, _) => core.ReportCredit(Share));
        cluster[1].Propose([.. Enumerable.Repeat(new string('x', 60_000), 50)]);
        cluster.Settle();
        Assert.Equal(51UL, cluster[2].Durable);
        Assert.InRange(cluster.History.Max(static mail => mail.Body.Length), Share / 4, Share / 2);
    }

    [Theory]
    [InlineData(1, 1)]
    [InlineData(200, 21)]
    public void Window_ExceedsTheGroupsShareOnALongPath(int roundTripMs, int messages)
    {
        var cluster = new Cluster(3);
        cluster.Elect(1);
        cluster[1].Turn(static (core, _) => core.ReportCredit(1));
        Measure(cluster, roundTripMs);
        cluster[1].State.Options.Paths.Delivered(2, 0, 2000 * Ms);
        cluster[1].State.Options.Paths.Delivered(2, 55_000, 3000 * Ms);
        for (int i = 0; i < 40; i++)
        {
            cluster[1].Propose(new string('x', 1000));
        }

        // 55 kB a second for two round trips are 22 kB.
        Assert.InRange(cluster[1].State.Peers[1].Inflights.Count, messages, messages + 1);
    }

    [Fact]
    public void RoundTrip_IgnoresOnePauseAndIsBounded()
    {
        var path = new PeerPath(2);
        long[] estimates = [.. new long[] { 70, 72, 900, 71, 60_000, 60_000 }.Select(Record)];
        Assert.Equal([70, 70, 72, 72, 900, 2000], estimates);

        long Record(long sampleMs)
        {
            path.RecordRoundTrip(sampleMs * Ms);
            return path.RoundTripNs / Ms;
        }
    }

    private static int EntriesSentTo(Cluster cluster, uint replica) => cluster.History
        .Where(mail => mail.To == replica && mail.Type == MessageType.AppendEntries)
        .Sum(static mail => mail.Append.EntryCount);

    private static void Measure(Cluster cluster, int roundTripMs)
    {
        foreach (Node node in cluster.Nodes.Where(_ => roundTripMs > 0))
        {
            cluster.Nodes.Where(other => other != node).ToList()
                .ForEach(other => node.State.Options.Paths.Of(other.Id).RecordRoundTrip(roundTripMs * Ms));
        }
    }

    private static void Run(Cluster cluster, int milliseconds, Func<Mail, bool> arrives)
    {
        for (int i = 0; i < milliseconds; i += 10)
        {
            Advance(cluster);
            _ = cluster.Deliver(arrives) + cluster.Deliver(arrives);
        }
    }

    private static void Advance(Cluster cluster)
    {
        foreach (Node node in cluster.Nodes.Where(static node => node.IsUp))
        {
            node.NowNs += 10 * Ms;
            node.Tick();
        }
    }

    /// <summary>Delivers messages in order after half a round trip, and completes writes after an fsync.</summary>
    private sealed class Distance(Cluster cluster, int roundTripMs, int fsyncMs = 0)
    {
        private readonly Dictionary<object, int> _due = new(ReferenceEqualityComparer.Instance);

        internal int ElapsedMs { get; private set; }

        internal void Run(int milliseconds)
        {
            for (int end = ElapsedMs + milliseconds; ElapsedMs < end; ElapsedMs += 10)
            {
                Advance(cluster);
                foreach (Node node in cluster.Nodes.Where(n => n.IsUp && n.Disk.HasStaged && IsDue(n, fsyncMs)))
                {
                    node.Persist();
                }

                _ = cluster.Deliver(mail => IsDue(mail, roundTripMs / 2));
            }
        }

        private bool IsDue(object item, int delayMs)
        {
            _ = _due.TryAdd(item, ElapsedMs + delayMs);
            return _due[item] <= ElapsedMs && _due.Remove(item);
        }
    }
}
