using System;
using System.Numerics;
using CoreEngine.Model;
using CoreEngine.Model.Signing;

namespace CoreEngine.Protocol.Checkpoints;

/// <summary>Counts the signers' answers about one outcome. Only a member's first answer is checked.</summary>
internal sealed class OutcomeTally(KeyRing ring, int quorum, ulong index, byte[] outcome, Digest? command = null)
{
    private readonly byte[] _statement = SignedOutcome.Statement(index, outcome, command);
    private readonly byte[]?[] _signatures = new byte[ring.Count][];
    private ulong _answered;
    private ulong _agreeing;

    /// <summary>A replica that signed something else, or 0.</summary>
    private uint _differing;

    internal KeyRing Ring => ring;

    internal bool HasQuorum => BitOperations.PopCount(_agreeing) >= quorum;

    /// <summary>So many members disagree or have forgotten that the others cannot make a quorum.</summary>
    internal bool HasFailed => ring.Count - BitOperations.PopCount(_answered & ~_agreeing) < quorum;

    /// <summary>Why there is no quorum yet.</summary>
    internal Refusal Obstacle => _differing != 0 ? new(RefusalCode.OutcomesDiffer, index, _differing)
        : new(HasFailed ? RefusalCode.OutcomeUnavailable : RefusalCode.NoCheckpointQuorum, index);

    internal bool HasAnswered(int member) => (_answered & (1UL << member)) != 0;

    /// <param name="signature">Empty if the member does not know the outcome.</param>
    internal void Add(int member, ReadOnlySpan<byte> signature)
    {
        if (HasAnswered(member) || HasQuorum)
        {
            return;
        }

        _answered |= 1UL << member;
        if (ring.Verify(member, SignatureDomain.Outcome, _statement, signature))
        {
            _agreeing |= 1UL << member;
            _signatures[member] = signature.ToArray();
        }
        else if (!signature.IsEmpty)
        {
            _differing = ring[member].Replica;
        }
    }

    internal SignedOutcome Certify()
    {
        Invariant.Holds(HasQuorum);
        return new SignedOutcome(outcome, SignatureSet.Collect(_agreeing, member => _signatures[member]!));
    }
}
