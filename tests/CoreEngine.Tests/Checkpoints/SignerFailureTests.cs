using System;
using System.IO;
using System.Threading.Tasks;
using CoreEngine.Crypto;
using CoreEngine.Model.Signing;
using CoreEngine.Tests.Support;
using Xunit;

namespace CoreEngine.Tests.Checkpoints;

public sealed class SignerFailureTests
{
    [Theory]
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

    private sealed class FailingSigner(SigningKey key, byte domain) : ISigner
    {
        public VerifyingKey Key => key.Key;

        public void Sign(ReadOnlySpan<byte> message, Span<byte> signature) => key.Sign(
            message["CoreEngine sig1".Length] == domain ? throw new IOException("the key store is offline") : message,
            signature);
    }
}
