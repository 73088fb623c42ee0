using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Security.Cryptography;
using CoreEngine.Model.Signing;

namespace CoreEngine.Crypto;

/// <summary>The PEM forms of keys (RFC 7468, RFC 8410). Readers throw <see cref="InvalidDataException"/>.</summary>
internal static class Pem
{
    private const string PublicLabel = "PUBLIC KEY";
    private const string MemberLabel = "COREENGINE MEMBER KEY";

    /// <summary>The DER of an Ed25519 SubjectPublicKeyInfo, up to the key.</summary>
    private static ReadOnlySpan<byte> PublicPrefix => [0x30, 0x2A, 0x30, 5, 6, 3, 0x2B, 0x65, 0x70, 3, 0x21, 0];

    internal static string Write(string label, ReadOnlySpan<byte> content) =>
        PemEncoding.WriteString(label, content) + "\n";

    internal static string Write(VerifyingKey key)
    {
        Span<byte> bytes = stackalloc byte[VerifyingKey.Bytes];
        key.Write(bytes);
        return Write(PublicLabel, [.. PublicPrefix, .. bytes]);
    }

    /// <summary>Writes a standard block for other tools, then one with the ID and proof of possession.</summary>
    internal static string Write(MemberKey member)
    {
        Span<byte> bytes = stackalloc byte[MemberKey.Bytes];
        member.Write(bytes);
        return $"Replica {member.Replica}\n{Write(member.Key)}{Write(MemberLabel, bytes)}";
    }

    internal static List<byte[]> ReadAll(ReadOnlySpan<char> text, string label)
    {
        // TryFind skips malformed blocks, which would silently drop a member.
        int unread = Math.Max(text.Count("-----BEGIN"), text.Count("-----END"));
        List<byte[]> blocks = [];
        for (; PemEncoding.TryFind(text, out PemFields fields); text = text[fields.Location.End..], unread--)
        {
            if (text[fields.Label].SequenceEqual(label))
            {
                blocks.Add(Convert.FromBase64String(text[fields.Base64Data].ToString()));
            }
        }

        return unread == 0
            ? blocks
            : throw new InvalidDataException("A PEM block is truncated or malformed. Copy the file again.");
    }

    internal static byte[] ReadOne(string text, string label)
    {
        List<byte[]> blocks = ReadAll(text, label);
        return blocks.Count == 1
            ? blocks[0]
            : throw new InvalidDataException(
                $"Expected one PEM block 'BEGIN {label}' but found {blocks.Count}. Check that this is the right file.");
    }

    internal static VerifyingKey ReadPublicKey(string text) => DecodePublicKey(ReadOne(text, PublicLabel));

    /// <summary>Reads and validates one or more concatenated member keys.</summary>
    internal static KeyRing ReadMembers(string text)
    {
        List<byte[]> blocks = ReadAll(text, MemberLabel);
        MemberKey[] members =
            [.. blocks.Where(block => block.Length == MemberKey.Bytes).Select(block => MemberKey.Read(block))];
        if (members.Length == 0 || members.Length != blocks.Count
            || !ReadAll(text, PublicLabel).Select(DecodePublicKey).SequenceEqual(members.Select(member => member.Key)))
        {
            throw new InvalidDataException(
                $"Expected a '{PublicLabel}' block and a matching '{MemberLabel}' block for each replica. Use the "
                + ".pub files that 'coreengine keys add' writes; its --import option takes a key made by openssl.");
        }

        return KeyRing.TryCreate(Ed25519Scheme.Instance, default, members, out KeyRing? ring, out string? error)
            ? ring
            : throw new InvalidDataException(error);
    }

    private static VerifyingKey DecodePublicKey(byte[] der) =>
        der.Length == PublicPrefix.Length + VerifyingKey.Bytes && der.AsSpan().StartsWith(PublicPrefix)
        && Frost.Point.TryRead(der.AsSpan(PublicPrefix.Length), out Frost.Point point)
            ? VerifyingKey.Read(point)
            : throw new InvalidDataException("A public key is not a valid Ed25519 key. Copy the file again.");
}
