using System;
using System.Collections.Generic;

namespace CoreEngine.Model.Signing;

/// <summary>A group's root of trust. It holds no secret. The CoreEngine.Crypto package creates and loads it.</summary>
public sealed class TrustedKeys
{
    private readonly KeyRing _ring;

    internal TrustedKeys(
        ISignatureScheme scheme, IReadOnlyList<MemberKey> members, IReadOnlyList<VerifyingKey> thresholdKeys)
    {
        _ring = KeyRing.TryCreate(scheme, default, members, out KeyRing? ring, out string? error)
            ? ring
            : throw new ArgumentException(error);
        Members = new List<MemberKey>(ring.Members).AsReadOnly();
        ThresholdKeys = new List<VerifyingKey>(thresholdKeys).AsReadOnly();
    }

    /// <summary>The group's initial members, sorted by replica ID. Each membership certifies the next.</summary>
    public IReadOnlyList<MemberKey> Members { get; }

    /// <summary>The public keys of the group's threshold signatures, if any.</summary>
    public IReadOnlyList<VerifyingKey> ThresholdKeys { get; }

    internal ISignatureScheme Scheme => _ring.Scheme;

    internal KeyRing CreateRing(SigningScope scope) => _ring.WithScope(scope);
}
