using System.Linq;
using CoreEngine.Protocol;
using CoreEngine.Protocol.HotStuff;
using Xunit;

namespace CoreEngine.HotStuff.Tests;

public class SyncTests
{
    [Fact]
    public void Bft_R01_A_replica_10000_blocks_behind_verifies_only_commit_proofs_and_votes_again()
    {
        var cluster = new Cluster();
        Node late = cluster[3];
        (late.IsUp, cluster.Busy) = (false, [cluster[0]]);
        cluster.RunUntil(() => cluster[0].Log.Count == 10_000, 1000 * Cluster.Timeout);
        late.Restart();
        late.ImportFrom(cluster[0]);
        Assert.Equal(10_000UL, late.Core.Height);
        Assert.Equal(10_000 * cluster.Ring.Quorum, late.Committee.Verifications);
        cluster[2].IsUp = false;
        cluster.Commit(late.Submit(), Cluster.Timeout);
    }

    [Fact]
    public void Bft_R01_Recent_blocks_are_fetched_past_a_silent_peer()
    {
        var cluster = new Cluster();
        cluster[3].IsUp = false;
        for (int i = 0; i < 5; i++)
        {
            cluster.Commit(cluster[0].Submit());
        }

        cluster[3].Restart();
        cluster.Filter = (_, to, type, _) => type != 0 && (to.Index != 0 || type != MessageType.HotStuffFetch);
        cluster.Commit(cluster[0].Submit(), Cluster.Timeout);
    }

    [Fact]
    public void Bft_R02_An_imported_block_or_proof_with_any_byte_altered_is_rejected()
    {
        var source = new Cluster();
        source.Commit(source[0].Submit());
        source.Commit(source[0].Submit());
        HotStuffCore core = new Cluster()[3].Core;
        (LogEntry first, LogEntry second) = (source[0].Log[0], source[0].Log[1]);
        foreach (byte[] bytes in (byte[][])[first.Encoded, first.Proof])
        {
            for (int i = 0; i < bytes.Length; i++)
            {
                bytes[i] ^= 0x80;
                Assert.False(core.Import(first.Encoded, first.Proof));
                bytes[i] ^= 0x80;
            }
        }

        Assert.False(core.Import(second.Encoded, second.Proof));
        Assert.False(core.Import(second.Encoded, first.Proof));
        Assert.True(core.Import(first.Encoded, first.Proof));
        Assert.False(core.Import(first.Encoded, first.Proof));
    }

    [Fact]
    public void Bft_R03_Every_core_ends_an_epoch_at_the_same_block_although_the_leader_dies()
    {
        for (long delay = 0; delay < 10 * Cluster.Hop; delay += Cluster.Hop)
        {
            Cluster? previous = null;
            foreach (int members in (int[])[4, 5, 7, 4])
            {
                var cluster = new Cluster(ring: Cluster.RingOf(members, (previous?.Ring.Epoch ?? 0) + 1));
                foreach ((Node node, Node old) in cluster.Nodes.Zip(previous?.Nodes ?? []))
                {
                    node.Disk = (old.Disk.Safety, 0, 0);
                    node.Restart();
                    Assert.False(node.Core.Import(previous![1].Log[0].Encoded, previous[1].Log[0].Proof));
                }

                cluster.Busy = cluster.Nodes;
                (uint, ulong) change = cluster[2].Submit([Node.EndEpoch]);
                cluster.Run(delay);
                cluster.Filter = (from, to, _, _) => from.Index != 0 || to.Index == 3;
                cluster.Run(Cluster.Hop);
                cluster[0].IsUp = false;
                cluster.Commit(change);
                cluster.Run(2 * Cluster.Timeout);
                Assert.Equal(cluster.Monitor.HeightOf(change), cluster.Monitor.History.Count);
                previous = cluster;
            }
        }
    }

    [Fact]
    public void Bft_R04_Removed_keys_cannot_extend_a_later_epoch()
    {
        var cluster = new Cluster(ring: Cluster.RingOf(4, epoch: 2, first: 4));
        var removed = new Cluster(ring: Cluster.RingOf(4, epoch: 2));
        removed.Commit(removed[0].Submit());
        LogEntry fork = removed[0].Log[0];
        byte[] reply = Forger.BlockReply(fork.Encoded, fork.Proof);
        Assert.Equal(DropReason.NonMember, cluster[1].Core.Receive(1, MessageType.HotStuffBlock, reply));
        Assert.Equal(DropReason.Forged, cluster[1].Core.Receive(4, MessageType.HotStuffBlock, reply));
        cluster.Commit(cluster[1].Submit());
        Assert.Equal(5U, cluster[1].Log.Single().Batches.Single().Origin);
    }
}
