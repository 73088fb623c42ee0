using System;
using System.Collections.Generic;
using System.Linq;
using System.Security.Cryptography;

namespace CoreEngine.Crypto.Frost;

/// <summary>FROST(Ed25519, SHA-512) for one message and one set of commitments (RFC 9591, sections 4 and 5).</summary>
internal sealed class SigningPackage
{
    private readonly uint[] _signers;
    private readonly Scalar[] _bindingFactors;
    private readonly Point[] _boundCommitments;
    private readonly Point _groupCommitment;
    private readonly Scalar _challenge;

    /// <param name="commitments">One for each signer, in ascending order of replica ID.</param>
    internal SigningPackage(Point groupKey, IReadOnlyList<Commitment> commitments, ReadOnlySpan<byte> message)
    {
        byte[] list = [.. commitments.SelectMany(static one => Identifier(one.Replica).Concat(one.ToArray()))];
        byte[] prefix = [.. Context, .. "rho"u8, .. groupKey, .. Hash("msg"u8, message), .. Hash("com"u8, list)];
        _signers = [.. commitments.Select(static commitment => commitment.Replica)];
        _bindingFactors = Array.ConvertAll(_signers, signer => Scalar.Hash([.. prefix, .. Identifier(signer)]));
        _boundCommitments = [.. commitments.Zip(_bindingFactors, static (one, factor) => one.Bind(factor))];
        _groupCommitment = _boundCommitments.Aggregate(static (sum, next) => sum + next);
        _challenge = Scalar.Hash([.. _groupCommitment, .. groupKey, .. message]);
    }

    internal static ReadOnlySpan<byte> Context => "FROST-ED25519-SHA512-v1"u8;

    /// <summary>Returns a signature share. The caller has checked that the package holds the commitment.</summary>
    internal Scalar Sign(Nonce nonce, Scalar secret)
    {
        uint signer = nonce.Commitment.Replica;
        return nonce.Consume(_bindingFactors[Array.IndexOf(_signers, signer)]) + (Weight(signer) * secret);
    }

    internal bool IsValidShare(uint signer, Point publicShare, Scalar share) =>
        Point.Of(share).Is(_boundCommitments[Array.IndexOf(_signers, signer)] + (publicShare * Weight(signer)));

    internal byte[] Aggregate(IEnumerable<Scalar> shares) =>
        [.. _groupCommitment, .. shares.Aggregate(static (sum, next) => sum + next).ToArray()];

    private static byte[] Identifier(uint replica) => Scalar.From(replica).ToArray();

    private static byte[] Hash(ReadOnlySpan<byte> tag, ReadOnlySpan<byte> content) =>
        SHA512.HashData([.. Context, .. tag, .. content]);

    /// <summary>The challenge times the signer's Lagrange coefficient.</summary>
    private Scalar Weight(uint signer)
    {
        Scalar numerator = _challenge;
        Scalar denominator = Scalar.From(1);
        foreach (uint other in _signers.Where(other => other != signer))
        {
            numerator *= Scalar.From(other);
            denominator *= Scalar.From(other) - Scalar.From(signer);
        }

        return numerator / denominator;
    }
}
