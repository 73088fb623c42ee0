namespace CoreEngine.Loop;

/// <summary>Stops waiting for proposals that a failed leader or connection has lost, before their timeout.</summary>
/// <remarks>A session's proposal is retried and any other ends as Unknown, exactly as after the timeout, so a wrong
/// suspicion is harmless. Proposals are scanned only after a term or a connection has changed.</remarks>
internal sealed class LostProposals(EngineLoop loop)
{
    private long _viewChanges;
    private long _linksChangedNs;
    private bool _needsScan;

    internal void Expire()
    {
        bool hasLinkChanged = _linksChangedNs != loop.LinksChangedNs;
        if (!_needsScan && !hasLinkChanged && _viewChanges == loop.Counters.ViewChanges)
        {
            return;
        }

        (_viewChanges, _linksChangedNs, _needsScan) = (loop.Counters.ViewChanges, loop.LinksChangedNs, false);
        ProposalSource? next = loop.Undecided.First;
        while (next is { } source)
        {
            next = source.Note.Later;
            if (source.Retry is not null || source.Stage == ProposalStage.Forwarded)
            {
                _needsScan |= Check(source, hasLinkChanged);
            }
        }
    }

    /// <returns>True if the proposal must be checked again.</returns>
    private bool Check(ProposalSource source, bool hasLinkChanged)
    {
        GroupRuntime group = source.Owner!.Group;
        ProposalNote note = source.Note;
        bool isForwarded = source.Stage == ProposalStage.Forwarded;
        bool isRetried = source.Retry is not null;
        if (note.SuspectedSince == 0)
        {
            ulong term = isForwarded ? note.ForwardedTerm : note.LastTerm;
            bool isSuspect = HasAppliedLaterTerm(group, term) || (hasLinkChanged && isForwarded && isRetried);
            note.SuspectedSince = isSuspect ? loop.Now : 0;
            return isSuspect || term < group.Core.Status.Term;
        }

        // A leader that handed over in good order may still return the proposal.
        long graceNs = isRetried ? EngineLoop.Nanoseconds(loop.Options.ElectionMin) : loop.LeaderlessPatienceNs;
        if (loop.Now - note.SuspectedSince < graceNs)
        {
            return true;
        }

        loop.Decide(group, source, Receipts.Unknown(), default);
        return false;
    }

    /// <summary>Terms never decrease along the log, so no further entry of the given term can be applied.</summary>
    private static bool HasAppliedLaterTerm(GroupRuntime group, ulong term) =>
        group.Frontiers.Applied >= group.Suffix.BaseIndex && group.Suffix.TermAt(group.Frontiers.Applied) > term;
}
