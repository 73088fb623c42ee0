using System;
using System.Buffers;
using System.Buffers.Binary;
using System.Diagnostics.CodeAnalysis;

namespace CoreEngine.Model.Signing;

/// <summary>A replica's public key, with proof that the holder of the private key claims this replica ID.</summary>
public sealed record MemberKey
{
    internal const int Bytes = ClaimBytes + Signature.Bytes;

    private const int ClaimBytes = sizeof(uint) + VerifyingKey.Bytes;

    private readonly Signature _possession;

    private MemberKey(uint replica, VerifyingKey key, in Signature possession)
    {
        Replica = replica;
        Key = key;
        _possession = possession;
    }

    /// <summary>The replica ID.</summary>
    public uint Replica { get; }

    /// <summary>The public key.</summary>
    public VerifyingKey Key { get; }

    /// <summary>Signs the proof of possession for a replica.</summary>
    /// <exception cref="ArgumentOutOfRangeException"><paramref name="replica"/> is 0.</exception>
    public static MemberKey Create(uint replica, ISigner signer)
    {
        ArgumentOutOfRangeException.ThrowIfZero(replica);
        ArgumentNullException.ThrowIfNull(signer);
        Signature possession = default;
        signer.Sign(new MemberKey(replica, signer.Key, possession).Claim(), possession);
        return new MemberKey(replica, signer.Key, possession);
    }

    /// <summary>Reads the output of <see cref="ToString"/>. The proof is checked when the key joins a group.</summary>
    public static bool TryParse(ReadOnlySpan<char> text, [NotNullWhen(true)] out MemberKey? key)
    {
        Span<byte> bytes = stackalloc byte[Bytes];
        bool isValid = text.Length == 2 * Bytes
            && Convert.FromHexString(text, bytes, out _, out _) == OperationStatus.Done;
        key = isValid ? Read(bytes) : null;
        return isValid;
    }

    /// <summary>Returns the replica ID, key and proof as 200 hexadecimal digits.</summary>
    public override string ToString()
    {
        Span<byte> bytes = stackalloc byte[Bytes];
        Write(bytes);
        return Convert.ToHexStringLower(bytes);
    }

    internal static MemberKey Read(ReadOnlySpan<byte> source) => new(
        BinaryPrimitives.ReadUInt32LittleEndian(source),
        VerifyingKey.Read(source[sizeof(uint)..]),
        Signature.Read(source[ClaimBytes..]));

    internal void Write(Span<byte> target)
    {
        BinaryPrimitives.WriteUInt32LittleEndian(target, Replica);
        Key.Write(target[sizeof(uint)..]);
        ((ReadOnlySpan<byte>)_possession).CopyTo(target[ClaimBytes..]);
    }

    /// <summary>Returns the key's verifier, or null if the ID, the key or the proof is invalid.</summary>
    internal IVerifier? Validate(ISignatureScheme scheme) =>
        Replica != 0 && scheme.Import(Key) is { } verifier && verifier.Verify(Claim(), _possession) ? verifier : null;

    // The scope is empty because keys are made before the cluster exists and outlive epochs.
    private byte[] Claim()
    {
        Span<byte> bytes = stackalloc byte[Bytes];
        Write(bytes);
        byte[] message = new byte[SigningScope.PrefixBytes + ClaimBytes];
        default(SigningScope).Encode(SignatureDomain.Possession, bytes[..ClaimBytes], message);
        return message;
    }
}
