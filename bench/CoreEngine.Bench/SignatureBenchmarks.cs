using System;
using System.Collections.Generic;
using System.Linq;
using System.Security.Cryptography;
using BenchmarkDotNet.Attributes;
using CoreEngine.Crypto;
using CoreEngine.Crypto.Frost;
using CoreEngine.Model.Signing;

namespace CoreEngine.Bench;

/// <summary>One vote, with its domain and scope.</summary>
public class SignatureBenchmarks
{
    private readonly byte[] _vote = new byte[96];
    private readonly byte[] _signature = new byte[Signature.Bytes];
    private readonly KeyRing _ring;
    private readonly ISigner _signer;

    public SignatureBenchmarks()
    {
        GroupKeys keys = Ed25519Keys.Generate(1)[0];
        _ring = keys.Trusted.CreateRing(default);
        _signer = keys.SignerFor(_ring)!;
        Sign();
    }

    [Benchmark]
    public void Sign() => _ring.Sign(_signer, SignatureDomain.Vote, _vote, _signature);

    [Benchmark]
    public bool Verify() => _ring.Verify(0, SignatureDomain.Vote, _vote, _signature);
}

/// <summary>A quorum's signatures against one 64-byte FROST signature.</summary>
/// <remarks>A key ring holds at most 64 members, so this uses the verifiers directly.</remarks>
public class SignatureCertificateBenchmarks
{
    private readonly byte[] _message = RandomNumberGenerator.GetBytes(SigningScope.PrefixBytes + 96);
    private readonly List<(IVerifier Key, byte[] Signature)> _votes = [];
    private (IVerifier Key, byte[] Signature) _threshold;

    public static IEnumerable<CertificateSize> Sizes => [new(4), new(16), new(100)];

    [ParamsSource(nameof(Sizes))]
    public CertificateSize Size { get; set; }

    [GlobalSetup]
    public void Sign()
    {
        while (_votes.Count < Size.Quorum)
        {
            using SigningKey key = SigningKey.Generate();
            _votes.Add((Ed25519Scheme.Instance.Import(key.Key)!, new byte[Signature.Bytes]));
            key.Sign(_message, _votes[^1].Signature);
        }

        FrostShare[] shares = FrostShare.Deal([.. Enumerable.Range(1, Size.Replicas).Select(id => (uint)id)]);
        Nonce[] nonces = [.. shares.Take(Size.Quorum).Select(share => share.CreateNonce())];
        var package = new SigningPackage(shares[0].GroupPoint, [.. nonces.Select(one => one.Commitment)], _message);
        _threshold = (
            Ed25519Scheme.Instance.Import(shares[0].GroupKey)!,
            package.Aggregate(shares.Zip(nonces, (share, nonce) => share.Sign(package, nonce))));
        if (!VerifyQuorum() || !VerifyFrost())
        {
            throw new InvalidOperationException("The certificates do not verify.");
        }
    }

    [Benchmark]
    public bool VerifyQuorum()
    {
        bool isValid = true;
        foreach ((IVerifier key, byte[] signature) in _votes)
        {
            isValid &= key.Verify(_message, signature);
        }

        return isValid;
    }

    [Benchmark]
    public bool VerifyFrost() => _threshold.Key.Verify(_message, _threshold.Signature);
}

/// <summary>A group size, shown with the size of a signer bitmap in 64-bit words plus a quorum's signatures.</summary>
public readonly record struct CertificateSize(int Replicas)
{
    internal int Quorum => KeyRing.QuorumOf(Replicas);

    public override string ToString() =>
        $"n={Replicas}, quorum {((Replicas + 63) / 64 * sizeof(ulong)) + (Quorum * Signature.Bytes)} B";
}
