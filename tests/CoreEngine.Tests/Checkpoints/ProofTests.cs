using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Crypto;
using CoreEngine.Model;
using CoreEngine.Model.Signing;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Wire;
using CoreEngine.Tests.HotStuff;
using CoreEngine.Tests.Support;
using Xunit;

namespace CoreEngine.Tests.Checkpoints;

public sealed class ProofTests
{
    [SimulatedTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Commands_of_every_shape_are_proven_before_and_after_a_snapshot_and_restart(bool isByzantine)
    {
        await using SignedCluster cluster = Create(isByzantine);
        await cluster.StartAsync(1, 2, 3, 4);
        List<(Receipt Receipt, byte[] Command)> committed = [(await cluster.CommitAsync(cluster[1], 1), Command(1))];
        byte[][] commands = [[], new byte[100_000], .. Enumerable.Range(1, 12).Select(i => Command(2, 900 * i)), [7]];
        foreach (byte[] command in commands)
        {
            Receipt receipt = await cluster.RetryAsync(
                () => cluster[2].ProposeAsync(command), result => result.Outcome == Outcome.Committed);
            committed.Add((receipt, command));
        }

        await Task.WhenAll(committed.Select(item => ProveAsync(cluster, 3, item.Receipt, item.Command)));
        await cluster.RetryAsync(() => cluster[3].SnapshotAsync(), result => result.IsTaken);
        await cluster.StopAsync(1, 2, 3, 4);
        await cluster.StartAsync(1, 2, 3);
        committed.Add((await cluster.CommitAsync(cluster[1], 3), Command(3)));

        VerifiedCommit[] proven =
            await Task.WhenAll(committed.Select(item => ProveAsync(cluster, 3, item.Receipt, item.Command)));
        Assert.Equal(isByzantine, proven[^1].IsByzantine);
        Assert.Equal([1u, 2u, 3u], proven[^1].Signers);
    }

    [SimulatedTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_proof_has_a_threshold_signature_and_fails_if_any_byte_changes(bool isByzantine)
    {
        await using SignedCluster cluster = Create(isByzantine);
        await cluster.StartAsync(1, 2, 3, 4);
        TrustedKeys keys = cluster.Keys(1).Trusted;
        Receipt receipt = await cluster.CommitAsync(cluster[1], 1);
        await cluster.StopAsync(4);

        ProofResult result = await cluster.RetryAsync(
            () => cluster[2].GetLogExcerptAsync(receipt.Coordinate),
            result => result.IsGranted && Verify(result.Proof.ToBytes(), keys)!.Threshold is { IsKeyTrusted: true });

        byte[] bytes = result.Proof!.ToBytes();
        Assert.Null(Verify(bytes, Ed25519Keys.Generate(1, 2, 3, 4)[0].Trusted));
        Assert.Null(Verify(bytes, Ed25519Keys.Trust(keys.Members))!.Threshold);
        Assert.Null(Verify([.. bytes, 0], keys));
        for (int i = 0; i < bytes.Length; i++)
        {
            Assert.Null(Verify(bytes[..i], keys));
            bytes[i] ^= 0x40;
            Assert.True(Verify(bytes, keys) is null, $"byte {i} is not covered");
            bytes[i] ^= 0x40;
        }
    }

    [SimulatedTheory]
    [Trait("Category", "Slow")]
    [InlineData(false)]
    [InlineData(true)]
    public async Task The_initial_keys_verify_proofs_after_most_members_were_replaced(bool isByzantine)
    {
        await using SignedCluster cluster = Create(isByzantine, keptLogBytes: 0);
        await cluster.StartAsync(1, 2, 3, 4);
        List<uint> members = [1, 2, 3, 4];
        Receipt first = await cluster.CommitAsync(cluster[1], 1, 20_000);
        for (uint joiner = 5; joiner <= 7; joiner++)
        {
            await Task.WhenAll(members.Select(id => cluster.RetryAsync(
                () => cluster[id].SnapshotAsync(),
                result => result.IsTaken && result.Index >= first.Coordinate.Index)));
            await cluster.StartAsync(joiner);
            members = [1, .. members[2..], joiner];
            await (isByzantine
                ? cluster.ReconfigureAsync(cluster.Members([.. members]), 1, members[1])
                : ReplaceAsync(cluster, joiner - 3, joiner));
            await cluster.CommitAsync(cluster[joiner], joiner);
            await cluster.StopAsync(joiner - 3);
        }

        Receipt receipt = await cluster.CommitAsync(cluster[7], 9);
        ProofResult result = await cluster.RetryAsync(
            () => cluster[7].GetProofAsync(receipt.Coordinate),
            result => result.IsGranted && Verify(result.Proof.ToBytes(), cluster.Keys(1).Trusted)!.Members
                .Select(key => key.Replica).SequenceEqual(members));

        TrustedKeys current = Ed25519Keys.Trust([.. members.Select(id => cluster.Keys(id).Member)]);
        Assert.Equal(Command(9), Verify(result.Proof!.ToBytes(), current)!.Command.ToArray());
        result = await cluster[7].GetLogExcerptAsync(first.Coordinate);
        Assert.Equal(RefusalCode.ProofUnavailable, result.Refusal.Code);
    }

    [Fact]
    [Trait("Category", "Slow")]
    public async Task Keys_can_be_given_to_a_running_Raft_group_and_rotated()
    {
        await using SignedCluster cluster = Create(isByzantine: false);
        cluster.ChangeGroup = (_, _) => GroupOptions.Raft();
        await cluster.StartAsync(1, 2, 3, 4);
        Receipt unsigned = await cluster.CommitAsync(cluster[2], 1);
        Assert.Equal(RefusalCode.NoKeys, (await cluster[2].GetLogExcerptAsync(unsigned.Coordinate)).Refusal.Code);
        Assert.True((await cluster[2].SnapshotAsync()).IsTaken);

        cluster.ChangeGroup = (id, _) => GroupOptions.Raft(cluster.Keys(id));
        for (uint replica = 1; replica <= 4; replica++)
        {
            await cluster.StopAsync(replica);
            await cluster.StartAsync(replica);
            await cluster.CommitAsync(cluster[replica], 10 + replica);
        }

        MemberKey rotated = cluster.Keys(3).AddSigner(cluster.NewKey());
        ulong head = 20;
        await cluster.RetryAsync(
            async () => await cluster[2].GetProofAsync((await cluster.CommitAsync(cluster[3], head++)).Coordinate),
            result => result is { IsGranted: true, Proof: { } proof }
                && Verify(proof.ToBytes(), cluster.Keys(1).Trusted)!.Members.Contains(rotated));
        ProofResult early = await cluster[2].GetLogExcerptAsync(unsigned.Coordinate);
        Assert.Equal(RefusalCode.ProofUnavailable, early.Refusal.Code);
    }

    [SimulatedFact]
    public async Task After_a_forced_recovery_only_the_survivors_key_verifies_proofs()
    {
        await using SignedCluster cluster = Create(isByzantine: false);
        await cluster.StartAsync(1, 2, 3, 4);
        Receipt receipt = await cluster.CommitAsync(cluster[1], 1);
        await cluster.StopAsync(1, 2, 3, 4);
        await cluster.StartAsync(1);
        await ChangeAsync(cluster, () => cluster[1].ForceRecoverAsync(acceptDataLoss: true));

        TrustedKeys survivor = Ed25519Keys.Trust([cluster.Keys(1).Member]);
        ProofResult result = await cluster.RetryAsync(
            () => cluster[1].GetLogExcerptAsync(receipt.Coordinate),
            result => result.IsGranted && Verify(result.Proof.ToBytes(), survivor) is not null);
        Assert.Null(Verify(result.Proof!.ToBytes(), cluster.Keys(1).Trusted));
    }

    [SimulatedFact]
    [Trait("Category", "Slow")]
    public async Task A_Raft_replica_with_a_rewritten_command_stops_although_its_digest_matches()
    {
        await using var cluster = new SignedCluster
        {
            Options = options => options.Replica == 4
                ? options with { Taps = new(core => core, transport => new RewritingTransport(transport, Rewrite)) }
                : options,
        };
        cluster.ChangeGroup = (id, _) => GroupOptions.Raft(cluster.Keys(id));
        await cluster.StartAsync(1, 2, 3, 4);

        await cluster.RetryAsync(
            async () =>
            {
                await cluster[1].TransferLeadershipAsync(1, TimeSpan.FromSeconds(5));
                return await cluster[1].ProposeAsync("pay alice 10"u8);
            },
            _ => cluster[4].Fault is not null);

        Assert.Contains("differs from the one that a quorum", cluster[4].Fault!.Reason, StringComparison.Ordinal);
        await cluster.CommitAsync(cluster[1], 1);

        static byte[] Rewrite(uint from, MessageType type, byte[] body)
        {
            int start = body.AsSpan().IndexOf("pay alice 10"u8) - RecordHeader.Bytes - EntryCodec.StampBytes;
            if (start >= 0 && RecordHeader.TryRead(body.AsSpan(start), out RecordHeader header, out var record))
            {
                ulong stamp = EntryCodec.StampOf(record);
                EntryCodec.WriteCommand(
                    body.AsSpan(start, record.Length), 1, header.Index, header.Term, stamp, "pay alice 99"u8);
            }

            return body;
        }
    }

    [SimulatedFact]
    public async Task Wrong_coordinates_and_options_are_refused_and_closing_ends_a_wait()
    {
        GroupKeys keys = Ed25519Keys.Generate(1)[0];
        await using Cluster cluster = await Cluster.OpenAsync(1, group: GroupOptions.Raft(keys));
        await cluster.LeaderAsync();
        Group group = cluster.Group(1);
        LineCoordinate at = (await cluster.CommitAsync(1)).Coordinate;

        Assert.NotNull((await group.GetProofAsync(at with { LeaderEpoch = 0 })).Proof);
        Assert.Equal(RefusalCode.NoSuchCommand, (await group.GetProofAsync(at with { LeaderEpoch = 99 })).Refusal.Code);
        Assert.Equal(RefusalCode.NoSuchCommand, (await group.GetProofAsync(at with { Index = 1 })).Refusal.Code);
        await Assert.ThrowsAsync<ArgumentException>(async () => await group.GetProofAsync(default));
        await Assert.ThrowsAsync<ArgumentException>(async () => await group.GetProofAsync(at with { Group = 2 }));
        GroupOptions[] invalid =
            [GroupOptions.Raft(keys) with { Forward = false }, GroupOptions.Raft(Ed25519Keys.Generate(2)[0])];
        await Assert.AllAsync(invalid, options => Assert.ThrowsAnyAsync<ArgumentException>(async () =>
            await cluster.Engine(1).OpenGroupAsync("b", new RecordingMachine(), options with { Group = 2 })));

        Task<ProofResult> waiting = group.GetProofAsync(at with { Index = ulong.MaxValue }).AsTask();
        await cluster.StopAsync(1);
        Assert.False((await waiting.Within(Cluster.Patience)).IsGranted);
    }

    private static SignedCluster Create(bool isByzantine, long keptLogBytes = 1 << 26)
    {
        int machines = 0;
        var cluster = new SignedCluster
        {
            Snapshots = new() { KeptLogBytes = keptLogBytes },
            Machine = () => new RecordingMachine { InlineSafe = machines++ % 2 == 0 },
            Options = options => options with { Join = options.Replica > 4, CloseTimeout = TimeSpan.Zero },
        };
        cluster.ChangeGroup = (id, options) =>
            isByzantine ? options : GroupOptions.Raft(cluster.Keys(id)) with { Snapshots = options.Snapshots };
        return cluster;
    }

    private static byte[] Command(ulong head, int length = 8) => RecordingMachine.Command(head, length);

    private static async Task ReplaceAsync(SignedCluster cluster, uint leaver, uint joiner)
    {
        MemberKind? KindOf(uint id) => cluster[1].Members.Members.FirstOrDefault(row => row.Replica == id)?.Kind;

        await cluster.RetryAsync(
            async () => await cluster[1].AddLearnerAsync(joiner, cluster.Members(joiner)[0].Address!),
            _ => KindOf(joiner) is not null);
        await cluster.UntilAsync(() => KindOf(joiner) == MemberKind.Voter);
        await cluster.RetryAsync(async () => await cluster[1].RemoveAsync(leaver), _ => KindOf(leaver) is null);
    }

    private static Task<MembershipOutcome> ChangeAsync(SignedCluster cluster, Func<Task<MembershipOutcome>> change) =>
        cluster.RetryAsync(async () => await change(), outcome => outcome.Outcome == Outcome.Committed);

    private static async Task<VerifiedCommit> ProveAsync(
        SignedCluster cluster, uint at, Receipt receipt, byte[] command)
    {
        LineCoordinate coordinate = receipt.Coordinate;
        await cluster[at].WaitAsync(Frontier.Applied, coordinate.Index, cluster.Timeout);
        ProofResult result = await cluster.RetryAsync(
            () => cluster[at].GetLogExcerptAsync(coordinate),
            result => result.Refusal.Code != RefusalCode.NoCheckpointQuorum);
        Assert.True(result.IsGranted, result.ToString());
        VerifiedCommit? commit = Verify(result.Proof.ToBytes(), cluster.Keys(1).Trusted);
        Assert.NotNull(commit);
        Assert.Equal(command, commit.Command.ToArray());
        Assert.Equal((Cluster.Id, coordinate.Group), (commit.Cluster, commit.Group));
        Assert.Equal((coordinate.Index, coordinate.LeaderEpoch), (commit.Index, commit.Term));
        return commit;
    }

    private static VerifiedCommit? Verify(byte[] bytes, TrustedKeys keys)
    {
        try
        {
            return CommitProof.Parse(bytes).TryVerifyInclusion(keys, out var commit, out _) ? commit : null;
        }
        catch (InvalidDataException)
        {
            return null;
        }
    }
}
