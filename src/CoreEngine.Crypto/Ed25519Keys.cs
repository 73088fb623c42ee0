using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Crypto.Frost;
using CoreEngine.Model.Signing;

namespace CoreEngine.Crypto;

/// <summary>Creates a group's keys in memory. <see cref="KeyFiles"/> loads them from disk.</summary>
public static class Ed25519Keys
{
    /// <summary>Creates a private key and a threshold share for each replica, for tests and examples.</summary>
    /// <returns>The keys, in the order of <paramref name="replicas"/>. They are not saved.</returns>
    /// <exception cref="ArgumentException">There are not 1 to 64 distinct, nonzero IDs.</exception>
    public static IReadOnlyList<GroupKeys> Generate(params IReadOnlyList<uint> replicas)
    {
        SigningKey[] signers = [.. replicas.Select(static _ => SigningKey.Generate())];
        IReadOnlyList<MemberKey> members = Trust([.. replicas.Zip(signers, MemberKey.Create)]).Members;
        FrostShare[] shares = FrostShare.Deal([.. replicas.Order()]);
        TrustedKeys trusted = Trust(members, shares[0].GroupKey);
        GroupKeys[] keys = [.. replicas.Zip(signers, (replica, signer) => new GroupKeys(replica, signer, trusted))];
        foreach (GroupKeys own in keys)
        {
            own.AddShare(shares.Single(share => share.Replica == own.Replica));
        }

        return keys;
    }

    /// <summary>Validates public keys and makes them a group's root of trust.</summary>
    /// <exception cref="ArgumentException">A key, ID or proof of possession is invalid or listed twice.</exception>
    public static TrustedKeys Trust(
        IReadOnlyList<MemberKey> initialMembers, params IReadOnlyList<VerifyingKey> thresholdKeys)
    {
        ArgumentNullException.ThrowIfNull(initialMembers);
        return thresholdKeys.All(static key => Ed25519Scheme.Instance.Import(key) is not null)
            ? new TrustedKeys(Ed25519Scheme.Instance, initialMembers, thresholdKeys)
            : throw new ArgumentException("A threshold key is not a valid Ed25519 key.", nameof(thresholdKeys));
    }
}
