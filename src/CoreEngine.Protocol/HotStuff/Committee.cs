using System;
using CoreEngine.Model;
using CoreEngine.Model.Signing;

namespace CoreEngine.Protocol.HotStuff;

/// <summary>Signs and verifies statements for one epoch. A member is an index into the key ring.</summary>
/// <param name="replica">This replica's ID.</param>
/// <param name="signer">Its key in the ring; null to verify only.</param>
internal sealed class Committee(KeyRing ring, uint replica = 0, ISigner? signer = null)
{
    private const int SignaturesPerCheck = 64;

    /// <summary>The last of its own signatures that this replica checked was invalid.</summary>
    internal bool HasBadSigner { get; private set; }

    internal KeyRing Ring { get; } = ring;

    /// <summary>This replica's member index, or -1.</summary>
    internal int Self { get; } = ring.IndexOf(replica);

    internal int Count => Ring.Count;

    internal int Quorum => Ring.Quorum;

    internal bool CanSign => signer is not null && Self >= 0;

    internal long Signatures { get; private set; }

    /// <summary>The number of signatures checked so far.</summary>
    internal long Verifications { get; private set; }

    internal SignedStatement Sign(SignatureDomain domain, in Statement statement)
    {
        Invariant.Holds(signer is not null);
        Span<byte> payload = stackalloc byte[Statement.Bytes];
        Span<byte> signature = stackalloc byte[Signature.Bytes];
        statement.Write(payload);
        Signatures++;
        Ring.Sign(signer, domain, payload, signature);
        if (HasBadSigner || Signatures % SignaturesPerCheck == 1)
        {
            HasBadSigner = !Ring.Verify(Self, domain, payload, signature);
        }

        return new SignedStatement(statement, signature);
    }

    internal bool Verify(int member, SignatureDomain domain, in SignedStatement signed)
    {
        Span<byte> payload = stackalloc byte[Statement.Bytes];
        signed.Statement.Write(payload);
        Verifications++;
        return Ring.Verify(member, domain, payload, signed.Signature);
    }
}
