using CoreEngine.Context;

namespace CoreEngine.Proposals;

/// <summary>Stops waiting for proposals that a failed leader or connection has lost, before their timeout.</summary>
/// <remarks>A session's proposal is retried and any other ends as Unknown, exactly as after the timeout, so a wrong
/// suspicion is harmless. Proposals are scanned only after a term or a connection has changed.</remarks>
internal sealed class LostProposals(ShardContext shard)
{
    private long _viewChanges;
    private long _linksChangedNs;
    private bool _needsScan;

    internal void Expire(UndecidedProposals undecided)
    {
        bool hasLinkChanged = _linksChangedNs != shard.LinksChangedNs;
        if (!_needsScan && !hasLinkChanged && _viewChanges == shard.Counters.ViewChanges)
        {
            return;
        }

        (_viewChanges, _linksChangedNs, _needsScan) = (shard.Counters.ViewChanges, shard.LinksChangedNs, false);
        ProposalSource? next = undecided.First;
        while (next is { } source)
        {
            next = source.Details.Later;
            if (source.Retry is not null || source.Stage == ProposalStage.Forwarded)
            {
                _needsScan |= Check(source, hasLinkChanged);
            }
        }
    }

    /// <returns>True if the proposal must be checked again.</returns>
    private bool Check(ProposalSource source, bool hasLinkChanged)
    {
        GroupContext group = source.Owner!.Group.Context;
        ProposalDetails details = source.Details;
        bool isForwarded = source.Stage == ProposalStage.Forwarded;
        bool isRetried = source.Retry is not null;
        if (details.SuspectedSince == 0)
        {
            ulong term = isForwarded ? details.ForwardedTerm : details.LastTerm;
            bool isSuspect = HasAppliedLaterTerm(group, term) || (hasLinkChanged && isForwarded && isRetried);
            details.SuspectedSince = isSuspect ? shard.Now : 0;
            return isSuspect || term < group.Core.Status.Term;
        }

        // A leader that handed over in good order may still return the proposal.
        long graceNs = isRetried ? ShardContext.Nanoseconds(shard.Options.ElectionMin) : shard.LeaderlessTimeoutNs;
        if (shard.Now - details.SuspectedSince < graceNs)
        {
            return true;
        }

        source.Owner.Group.Decide(source, Receipts.Unknown(), default);
        return false;
    }

    /// <summary>Terms never decrease along the log, so no further entry of the given term can be applied.</summary>
    private static bool HasAppliedLaterTerm(GroupContext group, ulong term) =>
        group.Frontiers.Applied >= group.Suffix.BaseIndex && group.Suffix.TermAt(group.Frontiers.Applied) > term;
}
