using System;
using System.Formats.Asn1;
using System.IO;
using CoreEngine.Model.Signing;
using NSec.Cryptography;

namespace CoreEngine.Crypto;

/// <summary>An Ed25519 private key in libsodium's guarded memory. Thread-safe. Signing allocates nothing.</summary>
public sealed class SigningKey : ISigner, IDisposable
{
    private const string Label = "PRIVATE KEY";

    private readonly Key _key;

    private SigningKey(Key key)
    {
        _key = key;
        Key = VerifyingKey.Read(key.PublicKey.Export(KeyBlobFormat.RawPublicKey));
    }

    /// <inheritdoc/>
    public VerifyingKey Key { get; }

    private static KeyCreationParameters Exportable => new() { ExportPolicy = KeyExportPolicies.AllowPlaintextExport };

    /// <summary>Creates a random key.</summary>
    public static SigningKey Generate() => new(new Key(SignatureAlgorithm.Ed25519, Exportable));

    /// <summary>Reads an unencrypted PKCS #8 key of version 1 or 2, such as that of <c>openssl genpkey -algorithm
    /// ed25519</c>.</summary>
    /// <exception cref="InvalidDataException">The text does not hold exactly one such key.</exception>
    public static SigningKey FromPem(string pem)
    {
        if (Pem.ReadAll(pem, $"ENCRYPTED {Label}").Count > 0)
        {
            throw new InvalidDataException("The key is encrypted. Decrypt it with 'openssl pkey -in FILE -out NEW'.");
        }

        try
        {
            (byte[] seed, byte[]? claimed) = Decode(Pem.ReadOne(pem, Label));
            var key = NSec.Cryptography.Key.Import(
                SignatureAlgorithm.Ed25519, seed, KeyBlobFormat.RawPrivateKey, Exportable);
            if (claimed is null || key.PublicKey.Export(KeyBlobFormat.RawPublicKey).SequenceEqual(claimed))
            {
                return new(key);
            }

            key.Dispose();
            throw new InvalidDataException("The file's public key does not match its private key. Copy it again.");
        }
        catch (Exception error) when (error is FormatException or AsnContentException)
        {
            throw new InvalidDataException(
                "The key is not an Ed25519 key. Create one with 'openssl genpkey -algorithm ed25519'.", error);
        }
    }

    /// <summary>Returns the private key as unencrypted PKCS #8 PEM. Keep it secret.</summary>
    public string ExportPem() => Pem.Write(Label, _key.Export(KeyBlobFormat.PkixPrivateKey));

    /// <inheritdoc/>
    public void Sign(ReadOnlySpan<byte> message, Span<byte> signature) =>
        SignatureAlgorithm.Ed25519.Sign(_key, message, signature);

    /// <summary>Erases the key. Close the engines that use it first.</summary>
    public void Dispose() => _key.Dispose();

    /// <summary>Reads a OneAsymmetricKey (RFC 5958, RFC 8410) and skips its attributes.</summary>
    private static (byte[] Seed, byte[]? PublicKey) Decode(byte[] encoded)
    {
        AsnReader key = new AsnReader(encoded, AsnEncodingRules.BER).ReadSequence();
        bool isKnown = key.TryReadUInt32(out uint version) && version <= 1
            && key.ReadSequence().ReadObjectIdentifier() == "1.3.101.112";
        byte[] seed = new AsnReader(isKnown ? key.ReadOctetString() : throw new FormatException(), AsnEncodingRules.BER)
            .ReadOctetString();
        _ = key.HasData && key.PeekTag().TagValue == 0 ? key.ReadEncodedValue() : default;
        return (seed, key.HasData ? key.ReadBitString(out _, new Asn1Tag(TagClass.ContextSpecific, 1)) : null);
    }
}
