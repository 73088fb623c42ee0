using System;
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

    /// <summary>Reads an unencrypted PKCS #8 key, as written by <c>openssl genpkey -algorithm ed25519</c>.</summary>
    /// <exception cref="InvalidDataException">The text does not hold exactly one such key.</exception>
    public static SigningKey FromPem(string pem)
    {
        if (Pem.ReadAll(pem, $"ENCRYPTED {Label}").Count > 0)
        {
            throw new InvalidDataException("The key is encrypted. Decrypt it with 'openssl pkey -in FILE -out NEW'.");
        }

        try
        {
            return new(NSec.Cryptography.Key.Import(
                SignatureAlgorithm.Ed25519, Pem.ReadOne(pem, Label), KeyBlobFormat.PkixPrivateKey, Exportable));
        }
        catch (FormatException error)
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
}
