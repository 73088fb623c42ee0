using System;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.Numerics;

namespace CoreEngine.Model.Signing;

/// <summary>The validated keys of one configuration epoch, indexed in order of replica ID.</summary>
/// <remarks>Immutable. Signing and verifying allocate nothing.</remarks>
internal sealed class KeyRing
{
    private readonly MemberKey[] _members;
    private readonly IVerifier[] _verifiers;

    private KeyRing(ISignatureScheme scheme, SigningScope scope, MemberKey[] members, IVerifier[] verifiers)
    {
        Scheme = scheme;
        Scope = scope;
        _members = members;
        _verifiers = verifiers;
        byte[] encoded = new byte[EncodedBytes];
        Write(encoded);
        Digest = Digest.Of(encoded);
    }

    internal ISignatureScheme Scheme { get; }

    internal SigningScope Scope { get; }

    internal ulong Epoch => Scope.Epoch;

    /// <summary>The digest of the encoded members. It does not cover the scope.</summary>
    internal Digest Digest { get; }

    internal IReadOnlyList<MemberKey> Members => _members;

    internal int Count => _members.Length;

    /// <summary>The number of Byzantine members that the group tolerates.</summary>
    internal int Faults => Count - Quorum;

    internal int Quorum => QuorumOf(Count);

    internal int EncodedBytes => 1 + (Count * MemberKey.Bytes);

    internal MemberKey this[int index] => _members[index];

    /// <summary>The Byzantine quorum n - f, where f is the largest number below n / 3.</summary>
    internal static int QuorumOf(int count) => count - ((count - 1) / 3);

    internal static bool TryCreate(
        ISignatureScheme scheme,
        SigningScope scope,
        IReadOnlyList<MemberKey> members,
        [NotNullWhen(true)] out KeyRing? ring,
        [NotNullWhen(false)] out string? error)
    {
        MemberKey[] sorted = new List<MemberKey>(members).ToArray();
        Array.Sort(sorted, static (left, right) => left.Replica.CompareTo(right.Replica));
        var verifiers = new IVerifier[sorted.Length];
        error = Validate(scheme, sorted, verifiers);
        ring = error is null ? new KeyRing(scheme, scope, sorted, verifiers) : null;
        return error is null;
    }

    /// <summary>Reads and validates the output of <see cref="Write"/>, ignoring any bytes after it.</summary>
    internal static bool TryRead(
        ISignatureScheme scheme, SigningScope scope, ReadOnlySpan<byte> source, [NotNullWhen(true)] out KeyRing? ring)
    {
        ring = null;
        if (source.IsEmpty || source.Length < 1 + (source[0] * MemberKey.Bytes))
        {
            return false;
        }

        var members = new MemberKey[source[0]];
        for (int index = 0; index < members.Length; index++)
        {
            members[index] = MemberKey.Read(source[(1 + (index * MemberKey.Bytes))..]);
            if (index > 0 && members[index].Replica <= members[index - 1].Replica)
            {
                return false;
            }
        }

        return TryCreate(scheme, scope, members, out ring, out _);
    }

    internal void Write(Span<byte> target)
    {
        target[0] = (byte)Count;
        for (int index = 0; index < Count; index++)
        {
            _members[index].Write(target[(1 + (index * MemberKey.Bytes))..]);
        }
    }

    internal KeyRing WithScope(SigningScope scope) => new(Scheme, scope, _members, _verifiers);

    /// <summary>Returns the member index of a replica, or -1.</summary>
    internal int IndexOf(uint replica)
    {
        for (int index = 0; index < _members.Length; index++)
        {
            if (_members[index].Replica == replica)
            {
                return index;
            }
        }

        return -1;
    }

    internal void Sign(ISigner signer, SignatureDomain domain, ReadOnlySpan<byte> payload, Span<byte> signature)
    {
        Span<byte> message = stackalloc byte[SigningScope.MessageBytesMax];
        signer.Sign(message[..Scope.Encode(domain, payload, message)], signature[..Signature.Bytes]);
    }

    internal bool Verify(int index, SignatureDomain domain, ReadOnlySpan<byte> payload, ReadOnlySpan<byte> signature) =>
        index >= 0 && index < Count && VerifyAll(1UL << index, 1, domain, payload, signature);

    /// <summary>Verifies a certificate: a bitmap of member indexes and their signatures in bit order.</summary>
    /// <remarks>Signatures are checked one by one. Batch verification can disagree with the strict rule.</remarks>
    internal bool VerifyAll(
        ulong signers, int required, SignatureDomain domain, ReadOnlySpan<byte> payload, ReadOnlySpan<byte> signatures)
    {
        int count = BitOperations.PopCount(signers);
        if (count < required || BitOperations.Log2(signers) >= Count || signatures.Length != count * Signature.Bytes)
        {
            return false;
        }

        Span<byte> message = stackalloc byte[SigningScope.MessageBytesMax];
        message = message[..Scope.Encode(domain, payload, message)];
        for (; signers != 0; signers &= signers - 1, signatures = signatures[Signature.Bytes..])
        {
            if (!_verifiers[BitOperations.TrailingZeroCount(signers)].Verify(message, signatures[..Signature.Bytes]))
            {
                return false;
            }
        }

        return true;
    }

    private static string? Validate(ISignatureScheme scheme, MemberKey[] sorted, IVerifier[] verifiers)
    {
        if (sorted.Length is 0 or > Limits.ReplicasMax)
        {
            return $"A group needs 1 to {Limits.ReplicasMax} member keys, but {sorted.Length} were given.";
        }

        for (int index = 0; index < sorted.Length; index++)
        {
            MemberKey member = sorted[index];
            if (index > 0 && sorted[index - 1].Replica == member.Replica)
            {
                return $"Replica {member.Replica} is listed twice. List one key for each replica.";
            }

            int first = Array.FindIndex(sorted, other => other.Key == member.Key);
            if (first != index)
            {
                return $"Replicas {sorted[first].Replica} and {member.Replica} have the same key. Give each its own.";
            }

            if (member.Validate(scheme) is not { } verifier)
            {
                return $"The key of replica {member.Replica} has no valid proof of possession. Export it again.";
            }

            verifiers[index] = verifier;
        }

        return null;
    }
}
