using System;
using CoreEngine.Model.Signing;

namespace CoreEngine.Protocol.HotStuff;

/// <summary>Verifies signatures and remembers each member's latest valid one per domain.</summary>
/// <remarks>The table serves both to detect equivocation and to skip repeated checks.</remarks>
internal sealed class Witness(Committee committee, IHotStuffHost host, Outbox outbox)
{
    private const int Domains = SignatureDomain.Batch - SignatureDomain.Proposal + 1;

    private readonly SignedStatement[] _latest = new SignedStatement[committee.Count * Domains];
    private readonly bool[] _isSet = new bool[committee.Count * Domains];
    private readonly int[] _reportedKinds = new int[committee.Count];
    private readonly ByteList _evidence = new();

    internal SignedStatement Sign(SignatureDomain domain, in Statement statement)
    {
        int slot = SlotOf(committee.Self, domain);
        if (!_isSet[slot] || _latest[slot].Statement != statement)
        {
            (_latest[slot], _isSet[slot]) = (committee.Sign(domain, statement), true);
        }

        return _latest[slot];
    }

    internal bool Verify(int member, SignatureDomain domain, in SignedStatement signed)
    {
        if (IsCached(member, domain, signed))
        {
            return true;
        }

        if (!committee.Verify(member, domain, signed))
        {
            return false;
        }

        for (SignatureDomain other = SignatureDomain.Proposal; other <= SignatureDomain.Batch; other++)
        {
            if (_isSet[SlotOf(member, other)])
            {
                Compare(member, other, _latest[SlotOf(member, other)], domain, signed);
            }
        }

        int slot = SlotOf(member, domain);
        if (signed.Statement.View >= _latest[slot].Statement.View)
        {
            (_latest[slot], _isSet[slot]) = (signed, true);
        }

        return true;
    }

    /// <summary>Reports two verified statements if they conflict.</summary>
    internal void Compare(
        int member,
        SignatureDomain firstDomain,
        in SignedStatement first,
        SignatureDomain secondDomain,
        in SignedStatement second)
    {
        if (firstDomain > secondDomain)
        {
            Compare(member, secondDomain, second, firstDomain, first);
            return;
        }

        EvidenceKind kind = Equivocation.Classify(firstDomain, first.Statement, secondDomain, second.Statement);
        if (kind != EvidenceKind.None)
        {
            _evidence.Clear().Append([(byte)member, (byte)firstDomain, (byte)secondDomain]);
            first.WriteTo(_evidence);
            second.WriteTo(_evidence);
            _ = Report(member, kind, _evidence.Span);
        }
    }

    internal DropReason OnEvidence(ReadOnlySpan<byte> body) =>
        Equivocation.Verify(body, committee, out uint replica, out EvidenceKind kind)
            ? Report(committee.Ring.IndexOf(replica), kind, body)
            : DropReason.Forged;

    private static int SlotOf(int member, SignatureDomain domain) =>
        (member * Domains) + (domain - SignatureDomain.Proposal);

    private bool IsCached(int member, SignatureDomain domain, in SignedStatement signed)
    {
        int slot = SlotOf(member, domain);
        return _isSet[slot] && _latest[slot].Statement == signed.Statement
            && signed.Signature[..].SequenceEqual(_latest[slot].Signature[..]);
    }

    private DropReason Report(int member, EvidenceKind kind, ReadOnlySpan<byte> evidence)
    {
        int bit = 1 << (int)kind;
        if ((_reportedKinds[member] & bit) != 0)
        {
            return DropReason.Stale;
        }

        _reportedKinds[member] |= bit;
        host.Evidence(committee.Ring[member].Replica, kind, evidence);
        outbox.Broadcast(MessageType.HotStuffEvidence, evidence);
        return DropReason.None;
    }
}
