using System;
using System.Linq;
using CoreEngine.Model;
using CoreEngine.Protocol.Log;
using CoreEngine.Protocol.Raft;
using CoreEngine.Protocol.Tests.Harness;
using CoreEngine.Protocol.Tests.Membership;
using Xunit;

namespace CoreEngine.Protocol.Tests.Raft;

/// <summary>
/// Goal: a follower counts itself and its leader only when that is safe, and no read misses its commits. Method:
/// replica 1 leads, replica 2 forwards entry 2, and the acknowledgements are held back.
/// </summary>
public sealed class PairQuorumTests
{
    [Theory]
    [InlineData(1u, 2u)]
    [InlineData(2u, 1u)]
    public void AFollower_CommitsOnceBothDisksHoldTheEntry(uint first, uint second)
    {
        Cluster cluster = Elected();
        Forward(cluster);
        Flush(cluster, first);
        Assert.Equal(1ul, cluster[2].Commit);
        Flush(cluster, second);
        Assert.Equal((1ul, 2ul), (cluster[1].Commit, cluster[2].Commit));
        Assert.Equal(0b11ul, cluster[2].Core.CommitProof.Voters);
        Assert.Single(cluster.History, IsNotice);
    }

    [Theory]
    [InlineData(1u, ReadKind.Barrier)]
    [InlineData(1u, ReadKind.Key)]
    [InlineData(3u, ReadKind.Barrier)]
    internal void ARead_CoversAFollowersCommit(uint reader, ReadKind kind)
    {
        Cluster cluster = Elected();
        Forward(cluster);
        Flush(cluster, 1, 2);
        cluster.Isolate(2);
        cluster[reader].ReadBy(kind, 7);
        cluster.Settle(persists: static _ => false);
        Assert.Empty(cluster[reader].Reads);
        cluster.Settle();
        Assert.Equal(2ul, cluster.Outcome(reader, 7).Index);
    }

    [Theory]
    [InlineData("nothing", true)]
    [InlineData("older build", false)]
    [InlineData("repair", false)]
    [InlineData("restart", false)]
    public void ARead_PassesANoticedEntryOnlyIfTheFollowerCannotHaveCommittedIt(string doubt, bool passes)
    {
        Cluster cluster = Elected();
        cluster.Isolate(3);
        Forward(cluster);
        Flush(cluster, doubt == "restart" ? [1, 2] : [1]);
        cluster.Drop();

        // A restart forgets how far the log matches, so the follower acknowledges less than it has committed.
        cluster[2].State.Matched = doubt == "restart" ? 0 : cluster[2].State.Matched;
        cluster[2].State.Repair.PossibleLoss = doubt == "repair" ? StateLoss.Log : StateLoss.None;
        cluster.Read(1, 7);
        cluster.Deliver(static mail => mail.To == 2);
        Mail echo = cluster.Wire.Single(static mail => mail.Type == MessageType.AppendReply);
        cluster[1].Deliver(doubt == "older build" ? echo with { Header = echo.Header with { Flags = 0 } } : echo);
        Assert.Equal(passes ? [1ul] : [], cluster[1].Reads.Select(static read => read.Index));
    }

    [Fact]
    public void AFollower_StillCommitsWhileTheThirdVoterIsDown()
    {
        Cluster cluster = Elected();
        cluster[1].Turn(static (core, outputs) => core.LinkChanged(3, false, outputs));
        Forward(cluster);
        Flush(cluster, 1, 2);
        Assert.Equal((1ul, 2ul), (cluster[1].Commit, cluster[2].Commit));
    }

    [Fact]
    public void AReadAtAnUncommittedIndex_EndsWithItsLeader()
    {
        Cluster cluster = Elected();
        Forward(cluster);
        cluster[1].Persist();
        cluster.Drop();
        cluster.Read(3, 7);
        cluster.Settle();
        Assert.Single(cluster[3].State.HeldReplies!);
        cluster[1].Crash();
        cluster.Elect(2);
        Assert.Equal(RefusalCode.NoLeader, cluster.Outcome(3, 7).Refusal.Code);
    }

    [Fact]
    public void AFollower_CommitsNoEntryOfAnOlderTerm()
    {
        Cluster cluster = Elected(static options => options with { AppendEntriesMax = 1 });
        cluster.Isolate(1);
        cluster[1].Propose("old");
        cluster[1].Persist();
        cluster[1].NowNs += 2 * cluster[1].Options.ElectionMaxNs;
        cluster.Settle();
        cluster.Heal();
        cluster.TimeOut(1);
        for (int i = 0; i < 20; i++)
        {
            // Entry 2 of term 1 reaches the followers, and the new term's first entry does not.
            cluster.Drop(mail => mail is { Type: MessageType.AppendEntries, Append.PrevIndex: 2 }
                && cluster[mail.To].LastIndex == 2);
            cluster.Deliver();
            cluster.Nodes.ForEach(static node => node.Persist());
        }

        Forward(cluster);
        Flush(cluster, 1, 2);
        Assert.Equal((2ul, 2ul, 1ul), (cluster[2].State.Term, cluster[2].Durable, cluster[2].Commit));

        cluster[1].Turn(static (core, outputs) => PairQuorum.Notify(core.State, 1, 4, outputs));
        cluster.Deliver(IsNotice);
        Assert.Equal((4ul, 1ul), (cluster[2].State.LeaderDurable, cluster[2].Commit));
    }

    [Theory]
    [InlineData("lease")]
    [InlineData("older build")]
    [InlineData("near")]
    [InlineData("slow disk")]
    [InlineData("uncommitted change")]
    [InlineData("joint")]
    [InlineData("commit by all")]
    public void ALeader_SendsNoNotice(string reason)
    {
        Cluster cluster = Elected(options => reason switch
        {
            "lease" => options with { LeaseNs = 1_000_000_000 },
            "older build" when options.Replica == 3 => options with { Level = FeatureLevels.Releases },
            "near" => options with { NearNs = PairQuorum.NearNs },
            _ => options,
        });
        _ = reason switch
        {
            "joint" => cluster[1].Change(new() { Remove = [2], IsExplicit = true }),
            "commit by all" => cluster[1].Change(new() { CommitSize = 3 }),
            _ => default,
        };
        cluster.Settle();
        _ = reason == "uncommitted change" ? cluster[1].Change(Change.Remove(3)) : default;
        cluster[1].State.Peers[1].FlushMicros = reason == "slow disk" ? 100_000u : 0;
        Forward(cluster);
        cluster.Settle();
        Assert.DoesNotContain(cluster.History, IsNotice);
        Assert.Equal(cluster[1].LastIndex, cluster[2].Commit);
    }

    [Theory]
    [InlineData("term")]
    [InlineData("incarnation")]
    [InlineData("sender")]
    [InlineData("epoch")]
    [InlineData("length")]
    [InlineData("repair")]
    public void AFollower_IgnoresANotice(string wrong)
    {
        Cluster cluster = Elected();
        Forward(cluster);
        Flush(cluster, 2);
        cluster[1].Persist();
        (MessageHeader header, byte[] body) = cluster.Wire.Single(IsNotice);
        cluster[2].State.Repair.PossibleLoss = wrong == "repair" ? StateLoss.Log : StateLoss.None;
        body[0] += (byte)(wrong == "epoch" ? 1 : 0);
        cluster[2].Deliver(new Mail(Spoil(header, wrong), wrong == "length" ? [] : body));
        Assert.Equal(1ul, cluster[2].Commit);
    }

    [Theory]
    [InlineData("nothing", 0ul)]
    [InlineData("near", 0ul)]
    [InlineData("term", 1ul)]
    [InlineData("incarnation", 1ul)]
    [InlineData("repair", 1ul)]
    public void AReadRequest_NeedsARoundUnlessItConfirmsTheLeader(string wrong, ulong rounds)
    {
        Cluster cluster = Elected(options => wrong == "near" ? options with { NearNs = PairQuorum.NearNs } : options);
        cluster[2].State.Repair.PossibleLoss = wrong == "repair" ? StateLoss.Log : StateLoss.None;
        cluster.Read(2, 7);
        Mail request = cluster.Wire.Single(static mail => mail.Type == MessageType.ReadIndexRequest);
        cluster.Drop();
        cluster[1].Deliver(request with { Header = Spoil(request.Header, wrong) });
        cluster.Settle();
        Assert.Equal((1ul, rounds), (cluster.Outcome(2, 7).Index, cluster.Outcome(2, 7).Proof.Round));
    }

    private static MessageHeader Spoil(MessageHeader header, string wrong) => wrong switch
    {
        "term" => header with { Term = header.Term + 1 },
        "incarnation" => header with { Correlation = 5 },
        "sender" => header with { From = 3 },
        _ => header,
    };

    private static bool IsNotice(Mail mail) => mail.Type == MessageType.DurableNotice;

    private static Cluster Elected(Func<RaftOptions, RaftOptions>? change = null)
    {
        change ??= static options => options;
        var cluster = new Cluster(3, change: it => change(it with { Level = FeatureLevels.Zones, NearNs = 0 }));
        cluster.Elect(1);
        return cluster;
    }

    private static void Forward(Cluster cluster)
    {
        byte[] batch = new byte[ProposalReader.SizeOf(1)];
        ProposalReader.Write(batch, new EntryOrigin(2, 1, 1), "a"u8);
        cluster[1].Turn((core, outputs) => core.Propose(new ProposalReader(batch), outputs));
    }

    private static void Flush(Cluster cluster, params uint[] replicas)
    {
        foreach (uint replica in replicas)
        {
            cluster.Deliver(static mail => mail.To == 2);
            cluster[replica].Persist();
            cluster.Deliver(IsNotice);
        }
    }
}
