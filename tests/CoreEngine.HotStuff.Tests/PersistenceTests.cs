using System;
using System.Linq;
using CoreEngine.Model;
using CoreEngine.Protocol;
using CoreEngine.Protocol.HotStuff;
using Xunit;

namespace CoreEngine.HotStuff.Tests;

public class PersistenceTests
{
    [Fact]
    public void Bft_P01_A_vote_persisted_before_a_crash_is_sent_unchanged()
    {
        var liar = new Adversary();
        Node node = liar.Cluster[1];
        Draft draft = liar.Forge.Child(Forger.Genesis);
        _ = node.Core.Receive(1, MessageType.HotStuffProposal, liar.Forge.Proposal(draft));
        liar.Cluster.RunUntil(() => node.Disk.Safety.Length > 0);
        Assert.Empty(liar.Intercepted);
        node.Restart();
        _ = liar.Propose(1, draft);
        Assert.Equal(liar.Forge.Vote(1, draft.Statement), liar.Intercepted.Single().Body);
    }

    [Fact]
    public void Bft_P02_A_crash_at_any_step_leaves_no_message_without_its_record()
    {
        for (int point = 0; point < 4 * 60; point++)
        {
            var cluster = new Cluster();
            cluster.Filter = (from, _, _, _) => from.Index != 0 || cluster.Now < 3 * Cluster.Hop;
            cluster.Busy = cluster.Nodes;
            int steps = 0;
            cluster.RunUntil(() => steps++ == point / 4);
            cluster[point % 4].Restart();
            cluster.Commit(cluster[3].Submit());
        }
    }

    [Fact]
    public void Bft_P03_A_restart_does_not_allow_a_second_vote()
    {
        var liar = new Adversary();
        Assert.NotNull(liar.Extend(Forger.Genesis, null, 1, 2));
        liar.Cluster[2].Restart();
        Assert.Null(liar.Extend(Forger.Genesis, null, 2, 3));
    }

    [Fact]
    public void Bft_P03_The_QC_behind_a_vote_survives_a_restart()
    {
        var liar = new Adversary(terms: 2);
        liar.Reveal(liar.Extend(liar.Extend(Forger.Genesis, null, 1, 2), null, 1, 2), 1);
        liar.Cluster[2].Restart();
        Certificate tc = liar.TimeOut(1, 2, 3)!;
        liar.Reveal(liar.Extend(liar.Extend(Forger.Genesis, tc, 2, 3), null, 2, 3), 3);
        Assert.Equal(new View(1, 0), tc.HighestReported);
    }

    [Fact]
    public void Bft_P03_Timeout_terms_only_increase()
    {
        var rules = new SafetyRules(0);
        Assert.True(rules.TryTimeOut(5, default));
        _ = rules.TryTimeOut(3, default);
        Assert.False(rules.MayVote(new View(4, 0)), "may vote in an abandoned term");
        Assert.False(rules.TryTimeOut(5, new View(1, 0)));
        Assert.True(rules.MayVote(new View(6, 0)));
    }

    [Fact]
    public void Bft_P04_Power_loss_everywhere_loses_no_commit()
    {
        RandomRuns.Sample(1000, seed =>
        {
            var random = new Prng((ulong)seed);
            var cluster = new Cluster(rounds: seed % 3) { DiskLatency = Cluster.Hop };
            cluster.Latency = (_, _) => random.Between(1, 3 * Cluster.Hop);
            cluster.Busy = cluster.Nodes;
            cluster.Run(random.Between(0, 30 * Cluster.Hop));
            int committed = cluster.Monitor.History.Count;
            cluster.Busy = [];
            Array.ForEach(cluster.Nodes, node => node.Restart());
            cluster.Commit(cluster[seed % 4].Submit());
            Assert.True(cluster.Nodes.All(node => node.Log.Count > committed && node.Core.IsVoting));
            return committed;
        });
    }

    [Fact]
    public void Bft_P04_The_only_copy_of_a_TC_survives_a_restart()
    {
        var liar = new Adversary(terms: 2);
        _ = liar.Send(1, MessageType.HotStuffCertificates, Forger.Certificates(Forger.Genesis, liar.TimeOut(1, 1, 2)));
        Assert.NotNull(liar.TimeOut(2, 1));
        Array.ForEach(liar.Cluster.Nodes[1..], node => node.Restart());
        liar.Heal();
    }

    [Fact]
    public void Bft_P04_Random_crashes_and_loss_leave_a_quorum_live() =>
        RandomRuns.Sample(100, RandomRuns.CrashesAndLoss);

    [Fact]
    public void Bft_P05_A_core_with_an_invalid_safety_record_follows_without_voting()
    {
        var cluster = new Cluster();
        Node node = cluster[3];
        cluster.Commit(cluster[0].Submit());
        byte[] truncated = node.Disk.Safety[..^1];
        node.Disk = node.Disk with { Safety = truncated };
        node.Restart();
        cluster.Commit(cluster[0].Submit());
        Assert.False(node.Core.IsVoting);
        Assert.Same(truncated, node.Disk.Safety);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(8)]
    public void Bft_A_stored_height_or_timestamp_out_of_range_stops_the_core(int offset)
    {
        var cluster = new Cluster();
        Node node = cluster[3];
        cluster.Commit(cluster[0].Submit());
        byte[] state = [.. node.Log[^1].State];
        state.AsSpan(offset, sizeof(ulong)).Fill(0xFF);
        var core = new HotStuffCore(cluster.Options, node.Committee, node, state, [], []);
        core.Tick(0, 0);
        Assert.NotNull(core.Fault);
        Assert.Equal(0UL, core.Height);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public void Bft_P06_A_replica_restored_from_an_old_disk_stops_voting(int commitsBeforeBackup)
    {
        var cluster = new Cluster();
        Node node = cluster[1];
        for (int i = 0; i < commitsBeforeBackup; i++)
        {
            cluster.Commit(cluster[0].Submit());
        }

        (byte[], int, int) backup = node.Disk;
        cluster.Commit(cluster[0].Submit());
        node.Disk = backup;
        node.Restart();
        cluster.Filter = (from, _, type, _) =>
        {
            Assert.False(from == node && type == MessageType.HotStuffVote);
            return true;
        };
        cluster.Commit(cluster[0].Submit());
        node.Restart();
        Assert.False(node.Core.IsVoting);
        Assert.False(node.Core.TrySubmit([], out _));
    }
}
