using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Crypto.Frost;
using CoreEngine.Model;
using CoreEngine.Model.Signing;
using Xunit;
using static CoreEngine.Crypto.Tests.SigningNetwork;

namespace CoreEngine.Crypto.Tests;

public class ThresholdSigningTests
{
    /// <summary>Where the first request holds the commitment of replica 2.</summary>
    private const int SecondCommitment = FrostSigner.HeaderBytes + Digest.Bytes + sizeof(ulong) + Commitment.Bytes;

    [Theory]
    [InlineData(1, 0)]
    [InlineData(4, 0)]
    [InlineData(4, 1)]
    [InlineData(16, 5)]
    public void Bft_F02_Signers_that_commit_and_fall_silent_cost_no_timeout(int count, int silent)
    {
        var network = new SigningNetwork(count);
        Assert.Equal(silent, network.Run(packet => !packet.HasShare || packet.From > 1 + silent).Count);
        network.AssertSigned(count);
        Assert.Empty(network.Blamed);
    }

    [Theory]
    [InlineData(Scalar.Bytes, 0)]
    [InlineData(Scalar.Bytes, 0xFF)]
    [InlineData(Scalar.Bytes + Digest.Bytes + Point.Bytes, 0)]
    public void Bft_F02_A_bad_share_or_commitment_names_its_sender_and_the_others_finish(int fromEnd, byte value)
    {
        var network = new SigningNetwork(4);
        network.Run(packet =>
        {
            if (packet is { HasShare: true, From: 2 })
            {
                packet.Bytes.AsSpan(packet.Bytes.Length - fromEnd, 32).Fill(value);
            }

            return true;
        });
        network.AssertSigned(4);
        Assert.Equal([2u], network.Blamed);
    }

    [Fact]
    public void Bft_F03_A_restarted_signer_refuses_old_commitments_and_rejoins()
    {
        var network = new SigningNetwork(4);
        Packet request = network.Run(packet => packet.To != 4 && packet.Kind != FrostMessage.Request)
            .Single(packet => packet.To == 2);
        network.Restart(2).Approve(Height, Message);
        network.Deliver(request);
        Packet reply = Assert.Single(network.InFlight);
        Assert.False(reply.HasShare);
        Assert.Equal(-1, request.Bytes.AsSpan().IndexOf(reply.Bytes.AsSpan(FrostSigner.HeaderBytes, Point.Bytes)));

        network.Run(packet => packet.To != 4);
        network.AssertSigned(3);
        Assert.Empty(network.Blamed);
    }

    [Fact]
    public void Bft_F03_A_nonce_signs_only_the_first_request_that_names_it()
    {
        var network = new SigningNetwork(4);
        Packet request = network.Run(packet => packet.Kind != FrostMessage.Request)[0];
        network.Deliver(request);
        network.Deliver(request with { Bytes = [.. request.Bytes[..^32], .. Point.Of(Scalar.From(7)).ToArray()] });
        network.Deliver(request with { From = 4 });
        Assert.Equal([true, true, false], network.InFlight.Select(packet => packet.HasShare));
        Assert.Equal(network.InFlight[0].Bytes, network.InFlight[1].Bytes);
    }

    [Fact]
    public void Bft_F04_A_second_root_for_one_height_is_refused()
    {
        var network = new SigningNetwork(4);
        IThresholdSigner honest = network.Signers[2];
        Assert.False(honest.Approve(Height, "fork"u8));
        network.Restart(1).Approve(Height, "fork"u8);
        Assert.Empty(network.Run(packet => !packet.HasShare));
        Assert.Empty(network.Signatures);

        // The height stays closed after newer ones have replaced it.
        Assert.All([11ul, 12ul, 13ul, 14ul], height => Assert.True(honest.Approve(height, Message)));
        Assert.False(honest.Approve(Height, "fork"u8));
    }

    [Fact]
    public void A_replica_that_approves_late_still_gets_the_signature()
    {
        var network = new SigningNetwork(4);
        network.Restart(2);
        network.Run();
        network.AssertSigned(3);
        network.Signers[2].Approve(Height, Message);
        network.AssertSigned(4);
    }

    [Fact]
    public void A_coordinator_gets_a_bounded_number_of_shares()
    {
        var network = new SigningNetwork(4);
        Packet request = network.Run(packet => packet.Kind != FrostMessage.Request)[0];
        while (network.InFlight.Count < 100 && network.Deliver(request))
        {
            Array.Copy(network.InFlight[^1].Bytes, FrostSigner.HeaderBytes, request.Bytes, SecondCommitment, 64);
        }

        Assert.Equal(12, network.InFlight.Count);
    }

    [Fact]
    public void A_signer_that_keeps_replacing_its_commitment_cannot_stall_the_others()
    {
        var network = new SigningNetwork(4);
        network.Run(packet => packet.To != 4 && (packet.To != 2 || network.Restart(2).Approve(Height, Message)));
        Assert.Empty(network.Signatures);
        network.Run(packet => packet.To != 2);
        network.AssertSigned(3);
    }

    [Fact]
    public void Concurrent_coordinators_finish_despite_loss_duplication_and_reordering()
    {
        for (int seed = 0; seed < 20; seed++)
        {
            var random = new Random(seed);
            var network = new SigningNetwork(4);
            List<Packet> packets = network.InFlight;
            for (int step = 0; step < 5000 && network.Signatures.Count < 3; step++)
            {
                if (packets.Count == 0 || random.Next(30) == 0)
                {
                    network.Signers[(uint)random.Next(1, 4)].Coordinate(Height);
                    continue;
                }

                Packet packet = packets[random.Next(packets.Count)];
                Assert.True(packet.To == 4 || random.Next(3) == 0 || network.Deliver(packet), $"seed {seed}");
                packets.RemoveAll(other => other == packet && random.Next(4) > 0);
            }

            network.AssertSigned(3);
            Assert.Empty(network.Blamed);
        }
    }
}
