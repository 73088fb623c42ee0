using System;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.Linq;
using CoreEngine.Model;
using CoreEngine.Model.Signing;

namespace CoreEngine.Recipes.Outbox;

/// <summary>Identifies a committed effect and the leader that delivers it.</summary>
/// <param name="Cluster">The cluster that committed it.</param>
/// <param name="Coordinate">The group, term and index of the command that emitted it. ConfigEpoch is 0.</param>
/// <param name="Ordinal">Its number among that command's effects, from 0.</param>
/// <param name="FencingToken">The term of the delivering leader. Refuse a token below the largest seen.</param>
/// <param name="Proof">Null unless the group has keys and the sink uses proofs. It proves an entry, committed in the
/// term of the fencing token, that lists a hash of the effect's ID, key and payload.</param>
public sealed record EffectCertificate(
    ClusterId Cluster, LineCoordinate Coordinate, int Ordinal, ulong FencingToken, CommitProof? Proof = null)
{
    /// <summary>The same in every delivery of this effect, and different for any other effect. It has at most 100
    /// characters: hexadecimal digits and hyphens.</summary>
    public string Id => Source.IdOf(Position);

    internal EffectSource Source => new(Cluster, Coordinate.Group);

    internal EffectPosition Position => new(Coordinate.LeaderEpoch, Coordinate.Index, Ordinal);

    /// <summary>No leader delivers an effect of a later term, and SQL has only signed numbers.</summary>
    internal bool IsWellFormed => Ordinal is >= 0 and < int.MaxValue && Coordinate.Index > 0
        && Coordinate.LeaderEpoch <= FencingToken && FencingToken is > 0 and <= long.MaxValue;
}

/// <summary>An effect as a sink receives it.</summary>
/// <param name="Key">The key that it was emitted with.</param>
/// <param name="Payload">The payload that it was emitted with.</param>
/// <param name="Certificate">Its ID, fencing token and proof.</param>
public sealed record CertifiedEffect(string Key, ReadOnlyMemory<byte> Payload, EffectCertificate Certificate)
{
    /// <summary>The payload, decoded as UTF-8.</summary>
    public string Text => System.Text.Encoding.UTF8.GetString(Payload.Span);

    /// <summary>Verifies offline that a group committed to this ID, key, payload and fencing token.</summary>
    /// <param name="keys">The group's public keys.</param>
    /// <param name="cluster">The expected <see cref="Engine.Cluster"/>, since keys can serve several.</param>
    /// <param name="group">The expected <see cref="Group.Number"/>.</param>
    /// <param name="error">Why the certificate is invalid.</param>
    public bool TryVerify(TrustedKeys keys, ClusterId cluster, uint group, [NotNullWhen(false)] out string? error)
    {
        ArgumentNullException.ThrowIfNull(keys);
        error = Certificate.Source == new EffectSource(cluster, group)
            ? FindForgery([this], keys)
            : $"The effect is not from group {group} of cluster {cluster}.";
        return error is null;
    }

    /// <summary>The effects of a batch share a proof, which is verified once.</summary>
    internal static string? FindForgery(IEnumerable<CertifiedEffect> effects, TrustedKeys keys)
    {
        foreach (var shared in effects.GroupBy(static effect => effect.Certificate.Proof))
        {
            if (shared.Key is null)
            {
                return "The certificate has no proof. Open the group with keys.";
            }

            // Proofs of earlier releases have no outcome. It would add nothing, since applying checks no hash.
            if (!shared.Key.TryVerifyInclusion(keys, out VerifiedCommit? commit, out string? error))
            {
                return error;
            }

            HashSet<Digest> hashes = ControlCommand.Parse(commit.Command.Span) is ControlCommand.Attest attest
                && attest.Epoch.Term == commit.Term ? [.. attest.Hashes] : [];
            if (shared.FirstOrDefault(effect => !effect.IsProvenBy(commit, hashes)) is { } forged)
            {
                return $"The proof does not cover effect {forged.Certificate.Id} with this key, payload and token.";
            }
        }

        return null;
    }

    private bool IsProvenBy(VerifiedCommit commit, HashSet<Digest> hashes) => Certificate.IsWellFormed
        && Certificate.Source == new EffectSource(commit.Cluster, commit.Group)
        && Certificate.FencingToken == commit.Term
        && hashes.Contains(new Effect(Key, Payload).HashAt(Certificate.Position));
}
