using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Apply;
using CoreEngine.Model;
using CoreEngine.Model.Signing;
using CoreEngine.Protocol.Checkpoints;
using CoreEngine.Tests.HotStuff;
using CoreEngine.Tests.Persistence;
using CoreEngine.Tests.Support;
using Xunit;

namespace CoreEngine.Tests.Checkpoints;

/// <summary>Proofs of verdicts and replies.</summary>
public sealed partial class OutcomeTests
{
    private static readonly IdempotencyKey Key = new(7, 7, TimeSpan.FromHours(1));

    [SimulatedTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Replies_repeats_and_refusals_are_proven_and_cannot_be_misrepresented(bool isByzantine)
    {
        await using SignedCluster cluster = Create(isByzantine);
        await cluster.StartAsync(1, 2, 3, 4);
        (TrustedKeys keys, ClusterId id) = TrustOf(cluster);
        Receipt paid = await CommitAsync(cluster, "pay 1"u8.ToArray());
        _ = await CommitAsync(cluster, "pay 1"u8.ToArray());
        Receipt refused = await cluster.RetryAsync(
            () => cluster[2].ProposeAsync("pay 99"u8, Key), receipt => receipt.RefusedAt.Index != 0);

        CommitProof proof = await ProveAsync(cluster, 3, paid.Coordinate);
        Assert.True(proof.TryVerifyReply(keys, id, 1, "pay 1"u8, "pay 1"u8, out _, out string? error), error);
        Assert.True(proof.TryVerify(keys, out _, out _));
        Assert.False(proof.TryVerifyReply(keys, id, 1, "pay 1"u8, "pay 2"u8, out _, out _));
        Assert.False(proof.TryVerifyReply(keys, id, 1, "pay 2"u8, "pay 1"u8, out _, out _));
        Assert.False(proof.TryVerifyReply(keys, id, 2, "pay 1"u8, "pay 1"u8, out _, out error));
        Assert.Equal("The proof is from group 1, not 2.", error);
        Assert.False(proof.TryVerifyOutcome(keys, id with { Low = ~id.Low }, 1, "pay 1"u8, out _, out error));
        Assert.StartsWith($"The proof is from cluster {id},", error, StringComparison.Ordinal);

        CommitProof plain = (await SettleAsync(cluster, () => cluster[3].GetLogExcerptAsync(paid.Coordinate))).Proof!;
        Assert.True(plain.TryVerifyInclusion(keys, out VerifiedCommit? commit, out _));
        Assert.Null(commit.Outcome);
        Assert.False(plain.TryVerifyReply(keys, id, 1, "pay 1"u8, "pay 1"u8, out _, out _));

        CommitProof denial = await ProveAsync(cluster, 2, refused.RefusedAt);
        Assert.True(denial.TryVerifyOutcome(keys, id, 1, "pay 99"u8, out commit, out error), error);
        Assert.Equal("Refused (RepeatDiffers)", commit.Outcome!.ToString());
        Assert.False(denial.TryVerify(keys, out _, out _));
        Assert.False(denial.TryVerifyReply(keys, id, 1, "pay 99"u8, [], out _, out _));
        Assert.False(new CommitProof(denial.Content with { Outcome = proof.Content.Outcome })
            .TryVerifyOutcome(keys, id, 1, "pay 99"u8, out _, out _));
        ProofResult none = await SettleAsync(cluster, () => cluster[2].GetProofAsync(refused.RefusedAt));
        Assert.Equal(RefusalCode.NoSuchCommand, none.Refusal.Code);

        CommitProof repeat = await FirstAfterAsync(cluster, paid.Coordinate);
        Assert.True(repeat.TryVerifyReply(keys, id, 1, "pay 1"u8, "pay 1"u8, out commit, out error), error);
        Assert.Equal(paid.Coordinate.Index, commit.Outcome!.RepeatOf);
        Assert.False(repeat.TryVerify(keys, out _, out _));
        AssertOutcomeIsCovered(proof, keys, id);
    }

    [SimulatedTheory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_proof_reveals_no_other_command_and_covers_its_own(bool isByzantine)
    {
        await using SignedCluster cluster = Create(isByzantine);
        await cluster.StartAsync(1, 2, 3, 4);
        (TrustedKeys keys, ClusterId id) = TrustOf(cluster);
        _ = await cluster.RetryAsync(() => cluster[1].ProposeAsync("secret"u8), it => it.Outcome == Outcome.Committed);
        LineCoordinate paid = (await CommitAsync(cluster, "pay 1"u8.ToArray())).Coordinate;
        CommitProof open = (await SettleAsync(cluster, () => cluster[3].GetLogExcerptAsync(paid))).Proof!;
        byte[] bytes = (await SettleAsync(cluster, () => cluster[3].GetProofAsync(paid))).Proof!.ToBytes();
        Assert.True((await ProveAsync(cluster, 3, paid)).ToBytes().AsSpan().IndexOf("secret"u8) < 0);
        Assert.True(open.ToBytes().AsSpan().IndexOf("secret"u8) >= 0);
        Assert.True(bytes.AsSpan().IndexOf("secret"u8) < 0);
        Assert.True(CommitProof.Parse(bytes).TryVerifyReply(keys, id, 1, "pay 1"u8, "pay 1"u8, out _, out _));

        bytes[bytes.AsSpan().IndexOf("pay 1"u8)] ^= 1;
        Assert.False(CommitProof.Parse(bytes).TryVerify(keys, out _, out _));
        Assert.False(new CommitProof(open.Content.ToPrivate()).TryVerifyInclusion(keys, out _, out _));
    }

    [SimulatedFact]
    public async Task A_typed_rejection_is_proven_with_its_reason_and_cannot_pass_for_a_reply()
    {
        await using var cluster = new SignedCluster { Machine = static () => new Doubler() };
        await cluster.StartAsync(1, 2, 3, 4);
        (TrustedKeys keys, ClusterId id) = TrustOf(cluster);
        var json = new PlainJson<long>();

        CommitProof applied = await RunAsync(21, CommandStatus.Applied);
        Assert.True(applied.TryVerifyTypedReply(keys, id, 1, 21, json, 42, json, out _, out string? error), error);
        Assert.False(applied.TryVerifyTypedReply(keys, id, 1, 21, json, 43, json, out _, out _));

        CommitProof rejected = await RunAsync(-1, CommandStatus.Rejected);
        Assert.True(rejected.TryVerifyOutcome(keys, id, 1, "-1"u8, out VerifiedCommit? commit, out error), error);
        Assert.Equal("Rejected (negative)", commit.Outcome!.ToString());
        Assert.False(rejected.TryVerifyReply(keys, id, 1, "-1"u8, "negative"u8, out _, out _));
        Assert.False(rejected.TryVerify(keys, out _, out error));
        Assert.Contains("Rejected (negative)", error, StringComparison.Ordinal);

        // A lying replica answers with a proof that has no outcome.
        LineCoordinate at = new(1, 0, 0, commit.Index);
        CommitProof silent = (await SettleAsync(cluster, () => cluster[3].GetLogExcerptAsync(at))).Proof!;
        Assert.True(silent.TryVerifyInclusion(keys, out _, out error), error);
        Assert.False(silent.TryVerify(keys, out _, out error));
        Assert.StartsWith("The proof has no outcome", error, StringComparison.Ordinal);

        // Another replica than the proposer proves it, so the verdict comes from replicas where nobody waited.
        async Task<CommitProof> RunAsync(long command, CommandStatus expected)
        {
            CommandResult<long> result = await cluster.RetryAsync(
                async () => await cluster[1].As<Doubler>().ProposeAsync(command), it => it.Status == expected);
            return await ProveAsync(cluster, 3, result.Receipt.Coordinate);
        }
    }

    [SimulatedFact]
    public async Task One_member_with_other_replies_is_outvoted_and_is_told_why_it_has_no_proof()
    {
        int opened = 0;
        await using var cluster = new SignedCluster { Machine = () => new Replier(++opened == 4 ? 2 : 1) };
        await cluster.StartAsync(1, 2, 3, 4);
        Receipt receipt = await CommitAsync(cluster, [1], hasKey: false);

        CommitProof proof = await ProveAsync(cluster, 1, receipt.Coordinate);
        (TrustedKeys keys, ClusterId id) = TrustOf(cluster);
        Assert.True(proof.TryVerifyReply(keys, id, 1, [1], [0], out _, out string? error), error);
        ProofResult own = await SettleAsync(cluster, () => cluster[4].GetOutcomeProofAsync(receipt.Coordinate));
        Assert.Equal(RefusalCode.OutcomesDiffer, own.Refusal.Code);
        Assert.InRange(own.Refusal.Second, 1UL, 3UL);
        Assert.NotNull((await SettleAsync(cluster, () => cluster[4].GetLogExcerptAsync(receipt.Coordinate))).Proof);
    }

    [SimulatedFact]
    public async Task Old_outcomes_are_forgotten_and_oversized_replies_are_proven_as_lost()
    {
        await using var cluster = new SignedCluster { Machine = () => new Replier(Limits.ReplyBytesMax / 2) };
        await cluster.StartAsync(1, 2, 3, 4);
        (TrustedKeys keys, ClusterId id) = TrustOf(cluster);
        Receipt first = await CommitAsync(cluster, [1], hasKey: false);
        Receipt[] later = await Task.WhenAll(Enumerable.Range(0, 2 * OutcomeLog.PageBytesMax / Limits.ReplyBytesMax)
            .Select(_ => CommitAsync(cluster, [2], hasKey: false)));
        Receipt oversized = await CommitAsync(cluster, [3], hasKey: false);

        ProofResult old = await SettleAsync(cluster, () => cluster[1].GetOutcomeProofAsync(first.Coordinate));
        Assert.Equal(RefusalCode.OutcomeUnavailable, old.Refusal.Code);
        CommitProof kept = await ProveAsync(cluster, 1, later.MaxBy(receipt => receipt.Coordinate.Index).Coordinate);
        byte[] reply = new byte[Limits.ReplyBytesMax];
        Assert.True(kept.TryVerifyReply(keys, id, 1, [2], reply, out _, out string? error), error);
        CommitProof lost = await ProveAsync(cluster, 1, oversized.Coordinate);
        Assert.True(lost.TryVerifyOutcome(keys, id, 1, [3], out VerifiedCommit? commit, out error), error);
        Assert.Equal(CommandStatus.ReplyLost, commit.Outcome!.Status);

        OutcomeLog log = cluster[1].Runtime.Applier.Outcomes!;
        Assert.InRange(log.Bytes, OutcomeLog.PageBytesMax, 3 * OutcomeLog.PageBytesMax);
        await cluster.StopAsync(1);
        Assert.Equal(0, log.Bytes);
    }

    [SimulatedFact]
    public async Task Outcomes_survive_a_replay_and_a_key_change_but_not_a_restart_from_a_snapshot()
    {
        await using SignedCluster cluster = Create(isByzantine: false);
        await cluster.StartAsync(1, 2, 3, 4);
        Receipt before = await CommitAsync(cluster, [1], hasKey: false);
        await cluster.RetryAsync(() => cluster[1].SnapshotAsync(), result => result.IsTaken);
        Receipt after = await CommitAsync(cluster, [2], hasKey: false);
        await cluster.StopAsync(1, 2, 3, 4);
        await cluster.StartAsync(1, 2, 3, 4);
        MemberKey rotated = cluster.Keys(3).AddSigner(cluster.NewKey());
        (TrustedKeys keys, ClusterId id) = TrustOf(cluster);

        await cluster.RetryAsync(
            async () =>
            {
                _ = await cluster[3].ProposeAsync([3]);
                return await ProveAsync(cluster, 1, after.Coordinate);
            },
            proof => proof.TryVerifyReply(keys, id, 1, [2], [2], out VerifiedCommit? commit, out _)
                && commit.Members.Contains(rotated));
        ProofResult old = await SettleAsync(cluster, () => cluster[1].GetOutcomeProofAsync(before.Coordinate));
        Assert.Equal(RefusalCode.OutcomeUnavailable, old.Refusal.Code);
        old = await SettleAsync(cluster, () => cluster[1].GetProofAsync(before.Coordinate));
        Assert.Equal(RefusalCode.OutcomeUnavailable, old.Refusal.Code);
    }

    [SimulatedFact]
    public async Task A_retry_is_proven_after_the_first_outcome_is_forgotten()
    {
        await using SignedCluster cluster = Create(isByzantine: true);
        await cluster.StartAsync(1, 2, 3, 4);
        Receipt first = await CommitAsync(cluster, [1]);
        await cluster.RetryAsync(() => cluster[1].SnapshotAsync(), result => result.IsTaken);
        await cluster.StopAsync(1);
        await cluster.StartAsync(1);
        (TrustedKeys keys, ClusterId id) = TrustOf(cluster);

        CommitProof proof = await ProveAsync(cluster, 1, (await CommitAsync(cluster, [1])).Coordinate);
        Assert.True(proof.TryVerifyReply(keys, id, 1, [1], [1], out VerifiedCommit? commit, out string? error), error);
        Assert.Equal(first.Coordinate.Index, commit.Outcome!.RepeatOf);
    }

    [SimulatedFact]
    public async Task Equal_dictionaries_in_different_orders_have_one_proof()
    {
        int machines = 0;
        await using var cluster = new SignedCluster { Machine = () => new Lister(machines++ % 2 == 0 ? "ab" : "ba") };
        await cluster.StartAsync(1, 2, 3, 4);
        await cluster.UntilAsync(() => ((Lister)cluster[1].Runtime.Machine).Rules is { IsStrict: true });
        (TrustedKeys keys, ClusterId id) = TrustOf(cluster);

        CommitProof proof = await ProveAsync(cluster, 1, (await CommitAsync(cluster, [.. "7"u8])).Coordinate);
        (var commands, var replies) = (Lister.Methods.Spread.Arguments, Lister.Methods.Spread.Result);
        Dictionary<char, long> reply = new() { ['b'] = 7, ['a'] = 7 };
        Assert.True(
            proof.TryVerifyTypedReply(keys, id, 1, new(7), commands, reply, replies, out _, out var error), error);
        reply['a'] = 8;
        Assert.False(proof.TryVerifyTypedReply(keys, id, 1, new(7), commands, reply, replies, out _, out _));
    }

    [SimulatedFact]
    public async Task Typed_values_are_compared_with_the_members_that_their_JSON_omits()
    {
        await using var cluster = new SignedCluster { Machine = static () => new Cashier() };
        await cluster.StartAsync(1, 2, 3, 4);
        await cluster.UntilAsync(() => ((Cashier)cluster[1].Runtime.Machine).Rules is { IsStrict: true });
        (TrustedKeys keys, ClusterId id) = TrustOf(cluster);
        (var commands, var replies) = (Cashier.Methods.Pay.Arguments, Cashier.Methods.Pay.Result);
        var free = new Charge { Fee = 0 };
        var usual = new Charge();
        var tipped = new TippedCharge { Tip = 1 };

        CommandResult<Charge> result = await cluster.RetryAsync(
            async () => await cluster[1].As<Cashier>().PayAsync(free), it => it.Status == CommandStatus.Applied);
        CommitProof proof = await ProveAsync(cluster, 1, result.Receipt.Coordinate);
        Assert.Null(ErrorOf(free, free));

        // A proposer writes the usual charge like this, if a release added Fee.
        proof = await ProveAsync(cluster, 1, (await CommitAsync(cluster, [.. "{}"u8])).Coordinate);
        Assert.Null(ErrorOf(usual, usual));
        Assert.Equal("The proof is for another command.", ErrorOf(free, usual));
        Assert.Equal("A quorum signed another reply.", ErrorOf(usual, free));
        Assert.Equal("The proof is for another command.", ErrorOf(tipped, usual));
        Assert.Equal("A quorum signed another reply.", ErrorOf(usual, tipped));

        string? ErrorOf(Charge command, Charge reply) =>
            proof.TryVerifyTypedReply(keys, id, 1, new(command), commands, reply, replies, out _, out string? error)
                ? null
                : error;
    }

    [SimulatedFact]
    public async Task A_database_that_is_ahead_of_the_replay_does_not_sign_the_replies_that_it_lacks()
    {
        await using var cluster = new SqliteCluster(4);
        await cluster.StartAllAsync();
        Receipt receipt = await cluster.RetryAsync(
            () => cluster[1].ProposeAsync(SqliteCluster.Command(1)), result => result.Outcome == Outcome.Committed);
        Task<ProofResult> RequestAsync() => cluster.RetryAsync(
            () => cluster[1].GetOutcomeProofAsync(receipt.Coordinate),
            static result => result.Refusal.Code is not (RefusalCode.NoCheckpointQuorum or RefusalCode.NoSuchCommand));
        Assert.NotNull((await RequestAsync()).Proof);

        await cluster.StopAsync(1, 2, 3, 4);
        await cluster.StartAllAsync();

        Assert.Equal(RefusalCode.OutcomeUnavailable, (await RequestAsync()).Refusal.Code);
    }

    [SimulatedFact]
    public async Task More_requests_than_the_rate_limit_admits_at_once_are_all_answered()
    {
        await using SignedCluster cluster = Create(isByzantine: true);
        await cluster.StartAsync(1, 2, 3, 4);
        Receipt receipt = await CommitAsync(cluster, [1], hasKey: false);

        CommitProof[] proofs =
            await Task.WhenAll(Enumerable.Range(0, 200).Select(_ => ProveAsync(cluster, 2, receipt.Coordinate)));

        Assert.All(proofs, static proof => Assert.True(proof.CoversOutcome));
    }

    [Fact]
    public void A_tally_checks_one_answer_of_each_member()
    {
        KeyRing ring = SimulatedSignatures.Keys(1, 1).Trusted.CreateRing(default);
        byte[] signature = new byte[Signature.Bytes];
        ring.Sign(SimulatedSignatures.Signer(1), SignatureDomain.Outcome, SignedOutcome.Statement(5, [1]), signature);
        var tally = new OutcomeTally(ring, 1, 5, [1]);

        tally.Add(0, new byte[Signature.Bytes]);
        tally.Add(0, signature);

        Assert.True(tally.HasFailed);
        Assert.Equal(new Refusal(RefusalCode.OutcomesDiffer, 5, 1), tally.Obstacle);
    }

    private static (TrustedKeys Keys, ClusterId Id) TrustOf(SignedCluster cluster) =>
        (cluster.Keys(1).Trusted, cluster.Engine(1).Cluster);

    private static SignedCluster Create(bool isByzantine)
    {
        int machines = 0;
        var cluster = new SignedCluster { Machine = () => new RecordingMachine { InlineSafe = machines++ % 2 == 0 } };
        cluster.ChangeGroup = (id, options) => isByzantine ? options : GroupOptions.Raft(cluster.Keys(id));
        return cluster;
    }

    private static Task<Receipt> CommitAsync(SignedCluster cluster, byte[] command, bool hasKey = true) =>
        cluster.RetryAsync(
            () => hasKey ? cluster[1].ProposeAsync(command, Key) : cluster[1].ProposeAsync(command),
            static receipt => receipt.Outcome == Outcome.Committed);

    /// <summary>Retries a request that has timed out.</summary>
    private static Task<ProofResult> SettleAsync(SignedCluster cluster, Func<ValueTask<ProofResult>> request) =>
        cluster.RetryAsync(request, static result => result.Refusal.Code != RefusalCode.NoCheckpointQuorum);

    private static async Task<CommitProof> ProveAsync(SignedCluster cluster, uint at, LineCoordinate coordinate)
    {
        await cluster[at].WaitAsync(Frontier.Applied, coordinate.Index, cluster.Timeout);
        ProofResult result = await SettleAsync(cluster, () => cluster[at].GetOutcomeProofAsync(coordinate));
        Assert.True(result.IsGranted, result.ToString());
        return CommitProof.Parse(result.Proof.ToBytes());
    }

    private static async Task<CommitProof> FirstAfterAsync(SignedCluster cluster, LineCoordinate coordinate)
    {
        for (ulong index = coordinate.Index + 1; ; index++)
        {
            LineCoordinate next = coordinate with { Index = index, LeaderEpoch = 0 };
            if (await SettleAsync(cluster, () => cluster[1].GetOutcomeProofAsync(next)) is { IsGranted: true } result)
            {
                return result.Proof;
            }
        }
    }

    private static void AssertOutcomeIsCovered(CommitProof proof, TrustedKeys keys, ClusterId id)
    {
        byte[] bytes = proof.ToBytes();
        for (int i = (proof.Content with { Outcome = null }).ToBytes().Length; i < bytes.Length; i++)
        {
            bytes[i] ^= 1;
            Assert.False(
                InclusionProof.Read(bytes) is { } changed
                && new CommitProof(changed).TryVerifyOutcome(keys, id, 1, "pay 1"u8, out _, out _),
                $"byte {i} is not covered");
            bytes[i] ^= 1;
        }
    }

    private sealed class Doubler() : PlainMachine<long[], long, long>([])
    {
        protected override long Apply(long command, CommandContext context) =>
            command >= 0 ? 2 * command : throw new CommandRejectedException("negative");
    }

    [Replicated(Deterministic = true)]
    internal sealed partial class Lister([NotStored] string order)
    {
        [Command, StoredAs("")]
        public Dictionary<char, long> Spread([StoredAs("")] long value) => order.ToDictionary(key => key, _ => value);
    }

    internal class Charge
    {
        public long Fee { get; set; } = 5;
    }

    internal sealed class TippedCharge : Charge
    {
        public long Tip { get; set; }
    }

    [Replicated(Deterministic = true)]
    internal sealed partial class Cashier
    {
        [Command, StoredAs("")]
        public Charge Pay([StoredAs("")] Charge charge) => charge;
    }

    /// <summary>Replies with zeros: a unit of them for each count in the command's first byte.</summary>
    private sealed class Replier(int unit) : IStateMachine
    {
        public bool InlineSafe => true;

        public ulong StateDigest => 0;

        public void Apply(in CommittedBatch batch, ref ReplyWriter replies)
        {
            foreach (CommittedEntry entry in batch)
            {
                replies.Reply(entry, new byte[unit * entry.Command[0]]);
            }
        }
    }
}
