using System;
using System.Collections.Generic;
using System.Numerics;
using CoreEngine.Model;
using CoreEngine.Model.Signing;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Checkpoints;

/// <summary>The keys that currently sign checkpoints, and their votes to hand over to other keys.</summary>
internal sealed class SignerSet(SignerChain chain, KeyRing ring)
{
    private readonly (Digest Next, byte[] Signed)[] _endorsements = new (Digest, byte[])[ring.Count];

    /// <summary>The members that sent an invalid signature. They are ignored from then on.</summary>
    private ulong _excluded;

    internal SignerChain Chain => chain;

    internal KeyRing Ring => ring;

    /// <summary>Raft only: keys that replicas announced, oldest first. Raft configurations hold no keys.</summary>
    private List<MemberKey> Announced { get; init; } = [];

    internal static SignerSet? Read(ref FieldReader reader, ISignatureScheme scheme)
    {
        var chain = SignerChain.Read(ref reader);
        if (!KeyRing.TryRead(scheme, chain.Scope, chain.Newest, out KeyRing? ring))
        {
            return null;
        }

        var set = new SignerSet(chain, ring) { _excluded = reader.Number() };
        for (int member = 0; member < ring.Count; member++)
        {
            set._endorsements[member] = (reader.Digest(), reader.Bytes(Signature.Bytes).ToArray());
        }

        for (ulong left = reader.Number(Limits.ReplicasMax); left > 0; left--)
        {
            set.Announced.Add(MemberKey.Read(reader.Fixed(MemberKey.Bytes)));
        }

        return set;
    }

    internal void Write(ByteBuffer target)
    {
        chain.Write(target);
        target.Varint(_excluded);
        foreach ((Digest next, byte[] signed) in _endorsements)
        {
            next.Write(target.Take(Digest.Bytes));
            target.Bytes(signed);
        }

        target.Varint((ulong)Announced.Count);
        Announced.ForEach(key => key.Write(target.Take(MemberKey.Bytes)));
    }

    /// <summary>Returns a replica's newest known key.</summary>
    internal MemberKey? KeyOf(uint replica)
    {
        foreach (MemberKey key in Announced)
        {
            if (key.Replica == replica)
            {
                return key;
            }
        }

        return ring.IndexOf(replica) is >= 0 and int member ? ring[member] : null;
    }

    internal void Announce(MemberKey key)
    {
        Announced.RemoveAll(old => old.Replica == key.Replica);
        Announced.Add(key);
        Announced.RemoveRange(0, int.Max(0, Announced.Count - Limits.ReplicasMax));
    }

    internal bool MayEndorse(int member, in Digest next) =>
        (_excluded & (1UL << member)) == 0 && _endorsements[member].Next != next;

    /// <summary>Counts an endorsement, and returns the set that signs from now on.</summary>
    /// <remarks>Signatures are checked only once enough members agree, so a liar cannot cause many checks.</remarks>
    internal SignerSet Endorse(int member, ReadOnlySpan<byte> encoded, ReadOnlySpan<byte> signature, bool isByzantine)
    {
        var digest = Digest.Of(encoded);
        if (!MayEndorse(member, digest))
        {
            return this;
        }

        _endorsements[member] = (digest, signature.ToArray());
        ulong signers = 0;
        for (int index = 0; index < ring.Count; index++)
        {
            signers |= _endorsements[index].Next == digest ? 1UL << index : 0;
        }

        signers &= ~_excluded;
        if (BitOperations.PopCount(signers) < SignerChain.EndorsementsNeeded(ring, isByzantine)
            || !VerifyEach(signers, SignerChain.Endorsement(digest, isByzantine))
            || ReadNext(encoded) is not { } next)
        {
            return this;
        }

        var endorsements = SignatureSet.Collect(signers, index => _endorsements[index].Signed);
        return new SignerSet(chain.Extend(next, endorsements), next) { Announced = Announced };
    }

    /// <summary>Starts a new chain because too few signers are left to endorse the new keys.</summary>
    internal SignerSet Replace(ReadOnlySpan<byte> encoded) =>
        ReadNext(encoded) is { } next ? new SignerSet(new SignerChain(next), next) { Announced = Announced } : this;

    private KeyRing? ReadNext(ReadOnlySpan<byte> encoded) =>
        KeyRing.TryRead(ring.Scheme, ring.Scope with { Epoch = ring.Epoch + 1 }, encoded, out KeyRing? next)
        && next.EncodedBytes == encoded.Length
            ? next
            : null;

    private bool VerifyEach(ulong signers, byte[] payload)
    {
        for (ulong left = signers; left != 0; left &= left - 1)
        {
            int member = BitOperations.TrailingZeroCount(left);
            bool isValid = ring.Verify(member, SignatureDomain.Handover, payload, _endorsements[member].Signed);
            _excluded |= isValid ? 0 : 1UL << member;
        }

        return (signers & _excluded) == 0;
    }
}
