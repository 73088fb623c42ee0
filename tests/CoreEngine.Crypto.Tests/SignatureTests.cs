using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Crypto.Frost;
using CoreEngine.Model;
using CoreEngine.Model.Signing;
using Xunit;

namespace CoreEngine.Crypto.Tests;

public class SignatureTests
{
    private static readonly SigningScope Scope = new(new ClusterId(1, 2), 3, 4);
    private static readonly IReadOnlyList<GroupKeys> Keys = Ed25519Keys.Generate(1, 2, 3, 9);

    [Theory]
    [InlineData(
        "9d61b19deffd5a60ba844af492ec2cc44449c5697b326919703bac031cae7f60",
        "d75a980182b10ab7d54bfed3c964073a0ee172f3daa62325af021a68f707511a",
        "",
        "e5564300c360ac729086e2cc806e828a84877f1eb8e5d974d873e06522490155"
        + "5fb8821590a33bacc61e39701cf9b46bd25bf5f0595bbe24655141438e7a100b")]
    [InlineData(
        "4ccd089b28ff96da9db6c346ec114e0f5b8a319f35aba624da8cf6ed4fb8a6fb",
        "3d4017c3e843895a92b70aa74d1b7ebc9c982ccf2ec4968cc0cd55f12af4660c",
        "72",
        "92a009a9f0d4cab8720e820b5f642540a2b27b5416503f8fb3762223ebdb69da"
        + "085ac1e43e15996e458f3613d0f11d8c387b2eaeb4302aeeb00d291612bb0c00")]
    [InlineData(
        "c5aa8df43f9f837bedb7442f31dcb7b166d38535076f094b85ce3a2e0b4458f7",
        "fc51cd8e6218a1a38da47ed00230f0580816ed13ba3303ac5deb911548908025",
        "af82",
        "6291d657deec24024827e69c3abe01a30ce548a284743a445e3680d7db5ac3ac"
        + "18ff9b538d16f290ae67f760984dc6594a7c15e9716ed28dc027beceea1ec40a")]
    public void Bft_S13_Rfc8032_vectors_reproduce_and_every_bit_flip_fails(
        string seed, string key, string message, string expected)
    {
        using SigningKey signer = SigningKey.FromPem(
            Pem.Write("PRIVATE KEY", Convert.FromHexString($"302e020100300506032b657004220420{seed}")));
        byte[] signature = new byte[Signature.Bytes];
        signer.Sign(Convert.FromHexString(message), signature);
        Assert.Equal((key, expected), (signer.Key.ToString(), Convert.ToHexStringLower(signature)));

        byte[] all = Convert.FromHexString(key + expected + message);
        Assert.True(Verifies());
        for (int bit = 0; bit < all.Length * 8; bit++)
        {
            all[bit / 8] ^= (byte)(1 << (bit % 8));
            Assert.False(Verifies());
            all[bit / 8] ^= (byte)(1 << (bit % 8));
        }

        bool Verifies() => new Ed25519Verifier(all.AsSpan(0, 32)).Verify(all.AsSpan(96), all.AsSpan(32, 64));
    }

    [VectorTheory]
    [InlineData("ed25519-speccheck-cases.json")]
    public void Bft_S13_Edge_cases_follow_the_strict_rule(string file)
    {
        var cases = Vectors.Load(file).AsArray();
        IEnumerable<bool> results = cases.Select(
            one => new Ed25519Verifier(one!["pub_key"].Hex()).Verify(one["message"].Hex(), one["signature"].Hex()));
        Assert.Equal("XXXVXXXXXXXX", string.Concat(results.Select(valid => valid ? 'V' : 'X')));

        // The one accepted case has a key of mixed order, which no member may use.
        Assert.Null(Ed25519Scheme.Instance.Import(VerifyingKey.Read(cases[3]!["pub_key"].Hex())));
    }

    [Fact]
    public void Points_outside_the_prime_order_subgroup_are_rejected()
    {
        Assert.False(Point.TryRead(Convert.FromHexString($"ec{new string('f', 60)}7f"), out Point orderTwo));
        Assert.False(Point.TryRead((Point.Of(Scalar.From(5)) + orderTwo).ToArray(), out _));
        Assert.False(Point.TryRead(Point.Identity.ToArray(), out _));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_signature_is_bound_to_signer_domain_cluster_group_and_epoch(bool simulated)
    {
        GroupKeys keys = simulated ? SimulatedSignatures.Keys(1, 1, 2, 3, 9) : Keys[0];
        KeyRing ring = keys.Trusted.CreateRing(Scope);
        byte[] signature = Vote(ring, keys);
        Assert.True(ring.Verify(0, SignatureDomain.Vote, "block"u8, signature));
        Assert.False(ring.Verify(0, SignatureDomain.Vote, "blocK"u8, signature));
        Assert.False(ring.Verify(0, SignatureDomain.Timeout, "block"u8, signature));
        Assert.All([-1, 1, 4, 64], i => Assert.False(ring.Verify(i, SignatureDomain.Vote, "block"u8, signature)));
        Assert.All(
            [Scope with { Cluster = default }, Scope with { Group = 4 }, Scope with { Epoch = 5 }],
            other => Assert.False(ring.WithScope(other).Verify(0, SignatureDomain.Vote, "block"u8, signature)));
    }

    [Theory]
    [InlineData(0b0111, 192, true)]
    [InlineData(0b0011, 128, false)]
    [InlineData(0b1011, 192, false)]
    [InlineData(0b10011, 192, false)]
    [InlineData(0b0111, 191, false)]
    [InlineData(0b0111, 256, false)]
    public void A_certificate_needs_exactly_the_signatures_of_a_quorum(ulong signers, int length, bool expected)
    {
        KeyRing ring = Keys[0].Trusted.CreateRing(Scope);
        byte[] signatures = [.. Keys.SelectMany(keys => Vote(ring, keys)).Take(length)];
        Assert.Equal(expected, ring.VerifyAll(signers, ring.Quorum, SignatureDomain.Vote, "block"u8, signatures));
    }

    [Fact]
    public void Signing_and_verifying_allocate_nothing()
    {
        KeyRing ring = Keys[0].Trusted.CreateRing(Scope);
        byte[] signature = new byte[Signature.Bytes];
        Assert.Equal(0, AllocationMeter.Least(() =>
        {
            ring.Sign(Keys[0].SignerFor(ring)!, SignatureDomain.Vote, "block"u8, signature);
            Assert.True(ring.Verify(0, SignatureDomain.Vote, "block"u8, signature));
        }));
    }

    [Fact]
    public void Members_need_distinct_ids_distinct_keys_and_proof_of_possession()
    {
        using SigningKey key = SigningKey.Generate();
        Assert.True(MemberKey.TryParse($"05{Keys[0].Member.ToString()[2..]}", out MemberKey? stolen));
        Rejects("proof of possession", stolen);
        Rejects("listed twice", Keys[0].Member, MemberKey.Create(1, key));
        Rejects("same key", MemberKey.Create(1, key), MemberKey.Create(2, key));
        Rejects("1 to 64");

        static void Rejects(string reason, params MemberKey[] members) =>
            Assert.Matches(reason, Assert.Throws<ArgumentException>(() => Ed25519Keys.Trust(members)).Message);
    }

    private static byte[] Vote(KeyRing ring, GroupKeys keys)
    {
        byte[] signature = new byte[Signature.Bytes];
        ring.Sign(keys.SignerFor(ring)!, SignatureDomain.Vote, "block"u8, signature);
        return signature;
    }
}
