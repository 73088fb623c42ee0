using System;
using NSec.Cryptography;

namespace CoreEngine.Crypto.Frost;

/// <summary>Encrypts shares between two members with X25519, HKDF-SHA-256 and ChaCha20-Poly1305.</summary>
/// <remarks>A context names one share and yields its own key, so the nonce is constant.</remarks>
internal sealed class ShareCipher(Scalar secret)
{
    internal const int PublicKeyBytes = 32;
    internal const int Bytes = Scalar.Bytes + 16;

    private static readonly byte[] ZeroNonce = new byte[12];

    internal byte[] PublicKey()
    {
        using Key own = OwnKey();
        return own.PublicKey.Export(KeyBlobFormat.RawPublicKey);
    }

    /// <summary>Returns null if the public key at the start of <paramref name="peer"/> has small order.</summary>
    internal byte[]? Encrypt(byte[] peer, ReadOnlySpan<byte> context, Scalar share)
    {
        using Key? key = Agree(peer, context);
        return key is null ? null : AeadAlgorithm.ChaCha20Poly1305.Encrypt(key, ZeroNonce, [], share);
    }

    internal bool TryDecrypt(byte[] peer, ReadOnlySpan<byte> context, ReadOnlySpan<byte> ciphertext, out Scalar share)
    {
        using Key? key = Agree(peer, context);
        Scalar plaintext = share = default;
        return key is not null && AeadAlgorithm.ChaCha20Poly1305.Decrypt(key, ZeroNonce, [], ciphertext, plaintext)
            && Scalar.TryRead(plaintext, out share);
    }

    private Key OwnKey() => Key.Import(KeyAgreementAlgorithm.X25519, secret, KeyBlobFormat.RawPrivateKey);

    private Key? Agree(ReadOnlySpan<byte> peer, ReadOnlySpan<byte> context)
    {
        using Key own = OwnKey();
        var other = NSec.Cryptography.PublicKey.Import(
            KeyAgreementAlgorithm.X25519, peer[..PublicKeyBytes], KeyBlobFormat.RawPublicKey);
        using SharedSecret? shared = KeyAgreementAlgorithm.X25519.Agree(own, other);
        return shared is null
            ? null
            : KeyDerivationAlgorithm.HkdfSha256.DeriveKey(shared, [], context, AeadAlgorithm.ChaCha20Poly1305);
    }
}
