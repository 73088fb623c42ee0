using System;
using CoreEngine.Crypto.Frost;
using CoreEngine.Model.Signing;
using NSec.Cryptography;

namespace CoreEngine.Crypto;

/// <summary>Accepts only Ed25519 keys of prime order.</summary>
internal sealed class Ed25519Scheme : ISignatureScheme
{
    internal static Ed25519Scheme Instance { get; } = new();

    public IVerifier? Import(VerifyingKey key)
    {
        Span<byte> bytes = stackalloc byte[VerifyingKey.Bytes];
        key.Write(bytes);
        return Point.TryRead(bytes, out _) ? new Ed25519Verifier(bytes) : null;
    }
}

/// <summary>libsodium's strict rule: canonical encodings, no small-order points, the cofactorless equation.</summary>
/// <remarks>Other libraries accept more signatures. Replicas that used them could disagree on a certificate.</remarks>
internal sealed class Ed25519Verifier(ReadOnlySpan<byte> key) : IVerifier
{
    private readonly PublicKey _key = PublicKey.Import(SignatureAlgorithm.Ed25519, key, KeyBlobFormat.RawPublicKey);

    public bool Verify(ReadOnlySpan<byte> message, ReadOnlySpan<byte> signature) =>
        SignatureAlgorithm.Ed25519.Verify(_key, message, signature);
}
