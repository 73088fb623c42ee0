using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Security.Cryptography;
using CoreEngine.Model;
using CoreEngine.Model.Signing;

namespace CoreEngine.Crypto.Frost;

/// <summary>One member's part in Pedersen's distributed key generation, with proofs of knowledge.</summary>
/// <remarks>
/// Nobody learns the whole key. Messages are signed and shares are encrypted, so any channel will do. Lists of messages
/// are in member order. An invalid message throws an <see cref="InvalidDataException"/> that names its sender.
/// </remarks>
internal sealed class KeyGeneration
{
    internal const int SeedBytes = 32;

    private const int CommitmentOffset = ShareCipher.PublicKeyBytes + Polynomial.ProofBytes;

    private readonly KeyRing _ring;
    private readonly ISigner _signer;
    private readonly uint _replica;
    private readonly int _index;
    private readonly byte[] _membersDigest = new byte[Digest.Bytes];
    private readonly Scalar[] _coefficients;
    private readonly Scalar _proofNonce;
    private readonly ShareCipher _cipher;

    /// <param name="seed">Random and secret. It is the only state that must be kept between the rounds.</param>
    internal KeyGeneration(KeyRing ring, uint replica, ISigner signer, byte[] seed)
    {
        _ring = ring;
        _signer = signer;
        _replica = replica;
        _index = ring.IndexOf(replica);
        ring.Digest.Write(_membersDigest);
        _proofNonce = Derive(0);
        _cipher = new ShareCipher(Derive(1));
        _coefficients = [.. Enumerable.Range(2, ring.Quorum).Select(Derive)];

        Scalar Derive(int purpose) => Scalar.Hash([.. seed, .. _membersDigest, (byte)_index, (byte)purpose]);
    }

    /// <summary>Returns an encryption key, a proof of knowledge and the commitment to a secret polynomial.</summary>
    internal byte[] FirstRound() => Sign(
        1,
        [
            .. _cipher.PublicKey(), .. Polynomial.Prove(_replica, _coefficients[0], _proofNonce),
            .. Polynomial.Commit(_coefficients).SelectMany(static point => point.ToArray()),
        ]);

    /// <summary>Returns the digest of the first round, and an encrypted share for each member.</summary>
    internal byte[] SecondRound(IReadOnlyList<byte[]> first)
    {
        ReadCommitments(first);
        byte[] transcript = Transcript(first);
        List<byte> body = [.. transcript];
        for (int to = 0; to < _ring.Count; to++)
        {
            Scalar share = Polynomial.Evaluate(_coefficients, _ring[to].Replica);
            body.AddRange(_cipher.Encrypt(first[to], [.. transcript, (byte)_index, (byte)to], share)
                ?? throw Blame(to, "has an invalid encryption key"));
        }

        return Sign(2, [.. body]);
    }

    internal FrostShare Finish(IReadOnlyList<byte[]> first, IReadOnlyList<byte[]> second)
    {
        Point[][] commitments = ReadCommitments(first);
        byte[] transcript = Transcript(first);
        Scalar secret = default;
        for (int from = 0; from < _ring.Count; from++)
        {
            ReadOnlySpan<byte> body = Open(2, from, second[from], Digest.Bytes + (_ring.Count * ShareCipher.Bytes));
            if (!body.StartsWith(transcript))
            {
                throw Blame(from, "answers different round 1 messages, so some member has published two");
            }

            body = body.Slice(Digest.Bytes + (_index * ShareCipher.Bytes), ShareCipher.Bytes);
            secret += _cipher.TryDecrypt(first[from], [.. transcript, (byte)from, (byte)_index], body, out Scalar share)
                && Polynomial.IsShare(commitments[from], _replica, share)
                ? share
                : throw Blame(from, "holds an invalid share");
        }

        // A member can cancel a coefficient other than the first, which would lower the threshold.
        Point[] sum = commitments.Aggregate(Polynomial.Add);
        return Array.Exists(sum, static point => point.Is(Point.Identity))
            ? throw new InvalidDataException("The members' commitments cancel out. Start again.")
            : new FrostShare([.. _ring.Members.Select(static member => member.Replica)], _index, secret, sum);
    }

    internal byte[] Sign(byte round, ReadOnlySpan<byte> body)
    {
        Span<byte> signature = stackalloc byte[Signature.Bytes];
        _ring.Sign(_signer, SignatureDomain.KeyGeneration, Payload(round, body), signature);
        return [.. body, .. signature];
    }

    private static byte[] Transcript(IReadOnlyList<byte[]> first) =>
        SHA256.HashData([.. first.SelectMany(static message => message)]);

    private Point[][] ReadCommitments(IReadOnlyList<byte[]> first)
    {
        var commitments = new Point[_ring.Count][];
        for (int from = 0; from < _ring.Count; from++)
        {
            ReadOnlySpan<byte> body = Open(1, from, first[from], CommitmentOffset + (_ring.Quorum * Point.Bytes));
            commitments[from] = Point.ReadAll(body[CommitmentOffset..]) is { } points
                && Polynomial.IsProof(_ring[from].Replica, points[0], body[ShareCipher.PublicKeyBytes..])
                ? points
                : throw Blame(from, "has an invalid commitment or proof of knowledge");
        }

        return first[_index].AsSpan().SequenceEqual(FirstRound())
            ? commitments
            : throw Blame(_index, "belongs to another key generation");
    }

    private ReadOnlySpan<byte> Open(byte round, int from, ReadOnlySpan<byte> message, int length) =>
        message.Length == length + Signature.Bytes
        && _ring.Verify(from, SignatureDomain.KeyGeneration, Payload(round, message[..length]), message[length..])
            ? message[..length]
            : throw Blame(from, $"for round {round} is corrupt, forged or made for other members");

    private byte[] Payload(byte round, ReadOnlySpan<byte> body) => [round, .. _membersDigest, .. SHA256.HashData(body)];

    private InvalidDataException Blame(int member, string problem) =>
        new($"The message of replica {_ring[member].Replica} {problem}.");
}
