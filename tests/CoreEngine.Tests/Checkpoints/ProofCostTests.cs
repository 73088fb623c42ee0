using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Protocol;
using CoreEngine.Tests.HotStuff;
using CoreEngine.Tests.Support;
using Xunit;

namespace CoreEngine.Tests.Checkpoints;

/// <summary>A proof takes one query to each member, and no entry in the log.</summary>
public sealed class ProofCostTests
{
    [SimulatedTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Proofs_share_a_checkpoint_that_precedes_their_commands(bool isByzantine)
    {
        await using var cluster = new SignedCluster();
        cluster.ChangeGroup = (id, options) => isByzantine ? options : GroupOptions.Raft(cluster.Keys(id));
        await cluster.StartAsync(1, 2, 3, 4);
        VerifiedCommit first = await ProveAsync(cluster, 2, 1);

        VerifiedCommit second = await ProveAsync(cluster, 2, 2);

        Assert.Equal(first.CheckpointIndex, second.CheckpointIndex);
        Assert.Null(second.Threshold);
    }

    [SimulatedFact]
    public async Task A_follower_answers_a_query_that_came_before_it_applied_the_command()
    {
        HashSet<string> asked = [];
        await using var cluster = new SignedCluster
        {
            Options = options => options with
            {
                Taps = new(core => core, transport => new RewritingTransport(
                    transport, (_, type, body) => DropRepeat(options.Replica, type, body))),
            },
        };
        cluster.ChangeGroup = (id, _) => GroupOptions.Raft(cluster.Keys(id));
        await cluster.StartAsync(1, 2, 3, 4);
        uint leader = await cluster[1].WaitForLeaderAsync(cluster.Timeout);

        for (ulong head = 1; head <= 5; head++)
        {
            _ = await ProveAsync(cluster, leader, head);
        }

        byte[]? DropRepeat(uint replica, MessageType type, byte[] body) =>
            type != MessageType.OutcomeQuery || asked.Add($"{replica} {Convert.ToHexString(body)}") ? body : null;
    }

    [SimulatedFact]
    public async Task A_proof_at_the_leader_does_not_wait_for_the_delay_of_a_commit_notice()
    {
        await using var cluster = new SignedCluster();
        cluster.ChangeGroup = (id, _) => GroupOptions.Raft(cluster.Keys(id));
        await cluster.StartAsync(1, 2, 3, 4);
        uint leader = await cluster[1].WaitForLeaderAsync(cluster.Timeout);
        _ = await ProveAsync(cluster, leader, 1);
        await Ambient.Delay(TimeSpan.FromMilliseconds(20), cluster.Timeout);
        Receipt receipt = await cluster.CommitAsync(cluster[leader], 2);

        long start = Ambient.Time.GetTimestamp();
        Assert.True((await cluster[leader].GetProofAsync(receipt.Coordinate)).IsGranted);

        Assert.InRange(Ambient.Time.GetElapsedTime(start).TotalMicroseconds, 0, 900);
    }

    [SimulatedFact]
    public async Task Raft_members_sign_more_than_one_outcome_in_a_millisecond()
    {
        await using var cluster = new SignedCluster();
        cluster.ChangeGroup = (id, _) => GroupOptions.Raft(cluster.Keys(id));
        await cluster.StartAsync(1, 2, 3, 4);
        LineCoordinate at = new(1, 0, 0, (await ProveAsync(cluster, 2, 1)).Index);

        long start = Ambient.Time.GetTimestamp();
        for (int round = 0; round < 12; round++)
        {
            ProofResult[] results =
                await Task.WhenAll(Enumerable.Range(0, 32).Select(_ => cluster[2].GetProofAsync(at).AsTask()));
            Assert.All(results, static result => Assert.True(result.IsGranted));
            at = (await cluster.CommitAsync(cluster[2], 2 + (ulong)round)).Coordinate;
        }

        Assert.InRange(Ambient.Time.GetElapsedTime(start).TotalMilliseconds, 0, 200);
    }

    private static async Task<VerifiedCommit> ProveAsync(SignedCluster cluster, uint at, ulong head)
    {
        Receipt receipt = await cluster.CommitAsync(cluster[at], head);
        CommitProof proof = (await cluster[at].GetProofAsync(receipt.Coordinate)).Proof;
        Assert.True(proof.TryVerify(cluster.Keys(1).Trusted, out VerifiedCommit? commit, out string? error), error);
        Assert.Equal(RecordingMachine.Command(head, 8), commit.Command.ToArray());
        return commit;
    }
}
