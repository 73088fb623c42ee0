using System;
using System.Collections.Generic;
using CoreEngine.Model;
using CoreEngine.Model.Signing;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Checkpoints;

/// <summary>The successive sets of keys that sign a group's checkpoints. Each set endorses the next. Immutable.
/// </summary>
/// <remarks>Keys stay encoded until their endorsement is verified, so a forged chain is cheap to reject.</remarks>
internal sealed class SignerChain
{
    internal const int RingBytesMax = 1 + (Limits.ReplicasMax * MemberKey.Bytes);

    /// <summary>The oldest links are dropped beyond this size, so that a chain fits in one frame.</summary>
    private const int BytesMax = 768 * 1024;
    private const int LinksMax = 4096;

    private readonly SigningScope _firstScope;
    private readonly byte[] _first;
    private readonly List<Link> _links;

    internal SignerChain(KeyRing first)
        : this(first.Scope, Encode(first), [])
    {
    }

    private SignerChain(SigningScope scope, byte[] first, List<Link> links)
    {
        _firstScope = scope;
        _first = first;
        _links = links;
    }

    /// <summary>The scope of the newest set. Its epoch rises by one with each link.</summary>
    internal SigningScope Scope => ScopeAt(_links.Count);

    internal ReadOnlySpan<byte> Newest => RingAt(_links.Count);

    internal static byte[] Encode(KeyRing ring)
    {
        byte[] bytes = new byte[ring.EncodedBytes];
        ring.Write(bytes);
        return bytes;
    }

    /// <summary>Members endorse only committed memberships, so one honest signature is enough. A whole quorum could
    /// not be required, because the members that were removed no longer take part.</summary>
    internal static int EndorsementsNeeded(KeyRing ring, bool isByzantine) =>
        isByzantine && ring.Faults > 0 ? ring.Faults + 1 : (ring.Count / 2) + 1;

    /// <summary>Returns the bytes that endorse a set of keys.</summary>
    internal static byte[] Endorsement(in Digest next, bool isByzantine)
    {
        byte[] payload = new byte[1 + Digest.Bytes];
        payload[0] = isByzantine ? (byte)1 : (byte)0;
        next.Write(payload.AsSpan(1));
        return payload;
    }

    internal static SignerChain Read(ref FieldReader reader)
    {
        var scope = new SigningScope(
            ClusterId.Read(reader.Fixed(ClusterId.Bytes)), reader.Number(uint.MaxValue), reader.Number(long.MaxValue));
        var chain = new SignerChain(scope, reader.Bytes(RingBytesMax).ToArray(), []);
        for (ulong left = reader.Number(LinksMax); left > 0 && reader.IsValid; left--)
        {
            chain._links.Add(new Link(reader.Bytes(RingBytesMax).ToArray(), SignatureSet.Read(ref reader)));
        }

        return chain;
    }

    internal void Write(ByteBuffer target)
    {
        _firstScope.Cluster.Write(target.Take(ClusterId.Bytes));
        target.Varint(_firstScope.Group);
        target.Varint(_firstScope.Epoch);
        target.Bytes(_first);
        target.Varint((ulong)_links.Count);
        foreach (Link link in _links)
        {
            target.Bytes(link.Ring);
            link.Endorsements.Write(target);
        }
    }

    internal SignerChain Extend(KeyRing next, SignatureSet endorsements)
    {
        List<Link> links = [.. _links, new Link(Encode(next), endorsements)];
        int start = links.Count;
        for (int bytes = 0; start > 0 && bytes < BytesMax && links.Count - start < LinksMax; start--)
        {
            bytes += links[start - 1].Ring.Length + links[start - 1].Endorsements.Signatures.Length;
        }

        return new SignerChain(ScopeAt(start), RingAt(start), links[start..]);
    }

    /// <summary>Follows the chain from a trusted set of keys.</summary>
    /// <returns>That set and all later ones, or null with the reason.</returns>
    internal List<KeyRing>? Verify(KeyRing trusted, bool isByzantine, out string? error)
    {
        int position = 0;
        while (Digest.Of(RingAt(position)) != trusted.Digest)
        {
            if (++position > _links.Count)
            {
                error = "The trusted keys are not a membership that this certificate descends from. Use the public "
                    + "keys of the group's initial members, or all keys of a later membership.";
                return null;
            }
        }

        List<KeyRing> rings = [trusted.WithScope(ScopeAt(position))];
        for (; position < _links.Count; position++)
        {
            (byte[] encoded, SignatureSet set) = _links[position];
            byte[] payload = Endorsement(Digest.Of(encoded), isByzantine);
            int needed = EndorsementsNeeded(rings[^1], isByzantine);
            if (!rings[^1].VerifyAll(set.Signers, needed, SignatureDomain.Handover, payload, set.Signatures)
                || !KeyRing.TryRead(trusted.Scheme, ScopeAt(position + 1), encoded, out KeyRing? next))
            {
                error = $"Membership change {position + 1} lacks valid signatures from {needed} previous members.";
                return null;
            }

            rings.Add(next);
        }

        error = null;
        return rings;
    }

    private byte[] RingAt(int position) => position == 0 ? _first : _links[position - 1].Ring;

    private SigningScope ScopeAt(int position) => _firstScope with { Epoch = _firstScope.Epoch + (ulong)position };

    private sealed record Link(byte[] Ring, SignatureSet Endorsements);
}
