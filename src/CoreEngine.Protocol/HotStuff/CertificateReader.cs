using System;
using CoreEngine.Model.Signing;

namespace CoreEngine.Protocol.HotStuff;

/// <summary>Reads and adopts the QC and TC that start a proposal, a timeout or a certificates message.</summary>
internal sealed class CertificateReader(ReplicaState state)
{
    internal Certificate QC { get; } = new(SignatureDomain.Vote);

    internal Certificate TC { get; } = new(SignatureDomain.Timeout);

    /// <summary>Consumes both certificates, and replies with newer ones if the sender is behind.</summary>
    /// <param name="isProposal">Whether to verify them even if they are old, because a vote depends on them.</param>
    internal DropReason Read(int from, scoped ref ReadOnlySpan<byte> body, bool isProposal)
    {
        if (!QC.TryRead(ref body, state.Committee) || !TC.TryRead(ref body, state.Committee)
            || TC.HighestReported > QC.View)
        {
            return DropReason.Malformed;
        }

        if (!TryAdoptQC(isProposal) || !TryAdoptTC(isProposal))
        {
            return DropReason.Forged;
        }

        if (QC.View == state.EarlyQC && (from == state.Leader || from == state.LeaderOf(QC.View.Term)))
        {
            state.EarlyQC = null;
        }

        if (QC.View < state.HighQC.View || state.TermAfter(QC, TC) < state.Term)
        {
            Reply(from);
        }

        return state.HasEnded ? DropReason.Stale : DropReason.None;
    }

    private bool TryAdoptQC(bool isProposal)
    {
        if (QC.Statement == state.HighQC.Statement || (QC.View < state.HighQC.View && !isProposal))
        {
            return true;
        }

        if (!state.Verify(QC))
        {
            return false;
        }

        state.AdoptQC(QC);
        return true;
    }

    private bool TryAdoptTC(bool isProposal)
    {
        if (state.HasEnded || (TC.View.Term < state.Term && !isProposal))
        {
            return true;
        }

        if (!state.Verify(TC))
        {
            return false;
        }

        state.AdoptTC(TC);
        return true;
    }

    private void Reply(int to)
    {
        if (!state.Budget.IsHalfUsed(to, state.Now))
        {
            state.Budget.Charge(to, 1, state.Now);
            state.Outbox.Send(to, MessageType.HotStuffCertificates, state.WriteCertificates(state.Outbox.Begin()).Span);
        }
    }
}
