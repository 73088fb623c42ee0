using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Security.Cryptography;
using CoreEngine.Crypto.Frost;
using CoreEngine.Model.Signing;
using Xunit;

namespace CoreEngine.Crypto.Tests;

public class KeyGenerationTests
{
    private static readonly IReadOnlyList<GroupKeys> Keys = Ed25519Keys.Generate(1, 2, 3, 4);

    private readonly KeyGeneration[] _members = [.. Keys.Select(Start)];
    private readonly byte[][] _first;
    private readonly byte[][] _second;

    public KeyGenerationTests()
    {
        _first = [.. _members.Select(member => member.FirstRound())];
        _second = [.. _members.Select(member => member.SecondRound(_first))];
    }

    [Fact]
    public void Three_of_four_generated_shares_sign_after_being_saved()
    {
        var network = new SigningNetwork(
            [.. _members.Select(member => FrostShare.FromPem(member.Finish(_first, _second).ExportPem()))]);
        network.Run(packet => packet.To != 2);
        network.AssertSigned(3);
    }

    [Theory]
    [InlineData(1, 0, "invalid encryption key")]
    [InlineData(1, 64, "proof of knowledge")]
    [InlineData(1, 128, "invalid commitment")]
    [InlineData(2, 32, "invalid share")]
    public void A_member_that_signs_an_invalid_message_is_named(byte round, int offset, string reason)
    {
        byte[][] messages = round == 1 ? _first : _second;
        Array.Clear(messages[2], offset, 32);
        AssertFails("replica 3 .*corrupt, forged");
        messages[2] = _members[2].Sign(round, messages[2].AsSpan(..^Signature.Bytes));
        AssertFails($"replica 3 .*{reason}");
    }

    [Fact]
    public void A_member_that_shows_two_commitments_is_detected()
    {
        KeyGeneration twin = Start(Keys[3]);
        _first[3] = twin.FirstRound();
        _second[3] = twin.SecondRound(_first);
        AssertFails("different round 1 messages");
    }

    [Fact]
    public void An_earlier_run_cannot_be_replayed()
    {
        _members[0] = Start(Keys[0]);
        AssertFails("another key generation");
    }

    private static KeyGeneration Start(GroupKeys keys)
    {
        KeyRing ring = keys.Trusted.CreateRing(default);
        return new(ring, keys.Replica, keys.SignerFor(ring)!, RandomNumberGenerator.GetBytes(KeyGeneration.SeedBytes));
    }

    private void AssertFails(string pattern) => Assert.Matches(pattern, Assert.Throws<InvalidDataException>(
        () => _members[0].Finish(_first, [_members[0].SecondRound(_first), .. _second[1..]])).Message);
}
