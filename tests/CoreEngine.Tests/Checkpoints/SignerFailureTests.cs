using System;
using System.IO;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Crypto;
using CoreEngine.Model.Signing;
using CoreEngine.Tests.HotStuff;
using CoreEngine.Tests.Support;
using Xunit;

namespace CoreEngine.Tests.Checkpoints;

public sealed class SignerFailureTests
{
    [SimulatedTheory]
    [InlineData(false, (byte)SignatureDomain.Checkpoint)]
    [InlineData(true, (byte)SignatureDomain.Checkpoint)]
    [InlineData(true, (byte)SignatureDomain.Vote)]
    public async Task Bft_T18_A_signer_that_throws_stops_only_its_group(bool isByzantine, byte domain)
    {
        GroupOptions OptionsOf(GroupKeys keys) => isByzantine
            ? GroupOptions.HotStuff(keys, new() { AllowUnauthenticatedPeers = true })
            : GroupOptions.Raft(keys);
        using var key = SigningKey.Generate();
        var failing = new GroupKeys(1, new FailingSigner(key, domain), Ed25519Keys.Trust([MemberKey.Create(1, key)]));
        await using Cluster cluster = await Cluster.OpenAsync(1, group: OptionsOf(Ed25519Keys.Generate(1)[0]));
        Group group = await cluster.Engine(1).OpenGroupAsync(
            "failing", new RecordingMachine(), OptionsOf(failing) with { Group = 2 });

        for (int i = 0; i < 10 && group.Fault is null; i++)
        {
            Receipt receipt = await group.ProposeAsync(RecordingMachine.Command(1, 8));
            _ = receipt.Coordinate.Index == 0 ? default : await group.GetProofAsync(receipt.Coordinate);
        }

        Assert.IsType<IOException>(group.Fault?.Cause);
        Assert.Null(cluster.Group(1).Fault);
        await cluster.CommitAsync(1);
    }

    [SimulatedFact]
    public async Task A_member_whose_signatures_fail_is_named_and_not_counted()
    {
        await using var cluster = new SignedCluster();
        SigningKey[] keys = [cluster.NewKey(), cluster.NewKey(), cluster.NewKey(), cluster.NewKey()];
        TrustedKeys trusted = Ed25519Keys.Trust([.. keys.Select((key, i) => MemberKey.Create((uint)i + 1, key))]);
        cluster.ChangeGroup = (id, _) => GroupOptions.HotStuff(
            new(id, id == 3 ? new WrongSigner(keys[2]) : keys[id - 1], trusted), cluster.Protocol);
        await cluster.StartAsync(1, 2, 3, 4);

        await cluster.RetryAsync(
            () => cluster[1].ProposeAsync(RecordingMachine.Command(1, 8)),
            _ => IsReportedAt(3) && (IsReportedAt(1) || IsReportedAt(2) || IsReportedAt(4)));
        Assert.InRange(cluster[3].HotStuffStatus!.Value.RemainingFaults, -1, 0);

        bool IsReportedAt(uint id) =>
            cluster[id].Problems.Any(text => text.Contains("replica 3's signatures fail", StringComparison.Ordinal));
    }

    [SimulatedFact]
    public async Task Segments_that_are_too_small_for_a_full_disk_are_a_problem()
    {
        await using Cluster cluster = await Cluster.OpenAsync(
            1, group: GroupOptions.HotStuff(Ed25519Keys.Generate(1)[0], new() { AllowUnauthenticatedPeers = true }));
        await cluster.CommitAsync(1);
        Assert.Contains(cluster.Group(1).Problems, text => text.Contains("16 MiB", StringComparison.Ordinal));
    }

    private sealed class WrongSigner(SigningKey key) : ISigner
    {
        public VerifyingKey Key => key.Key;

        public void Sign(ReadOnlySpan<byte> message, Span<byte> signature) => key.Sign(
            message["CoreEngine sig1".Length] == (byte)SignatureDomain.Vote ? message[1..] : message, signature);
    }

    private sealed class FailingSigner(SigningKey key, byte domain) : ISigner
    {
        public VerifyingKey Key => key.Key;

        public void Sign(ReadOnlySpan<byte> message, Span<byte> signature) => key.Sign(
            message["CoreEngine sig1".Length] == domain ? throw new IOException("the key store is offline") : message,
            signature);
    }
}
