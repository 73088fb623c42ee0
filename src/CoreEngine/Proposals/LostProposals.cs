using CoreEngine.Context;
using CoreEngine.Model;

namespace CoreEngine.Proposals;

/// <summary>Stops waiting for proposals that a failed leader or connection has lost, before their timeout.</summary>
/// <remarks>A session's proposal is retried and any other ends as Unknown, so a wrong suspicion is harmless. Only one
/// that the leader has fenced off is refused. Proposals are scanned only after a term or a connection has changed.
/// </remarks>
internal sealed class LostProposals(ShardContext shard)
{
    private long _viewChanges;
    private long _linksChangedNs;
    private bool _needsScan;

    internal void Expire(UndecidedProposals undecided)
    {
        if (!_needsScan && _linksChangedNs == shard.LinksChangedNs && _viewChanges == shard.Counters.ViewChanges)
        {
            return;
        }

        (_viewChanges, _linksChangedNs, _needsScan) = (shard.Counters.ViewChanges, shard.LinksChangedNs, false);
        ProposalSource? next = undecided.First;
        while (next is { } source)
        {
            next = source.Details.Later;
            if (source.Stage == ProposalStage.Forwarded || source is { Stage: ProposalStage.InLog, Retry: not null })
            {
                _needsScan |= Check(source);
            }
        }
    }

    /// <returns>True if the proposal must be checked again.</returns>
    private bool Check(ProposalSource source)
    {
        GroupProposals group = source.Owner!.Group;
        ProposalDetails details = source.Details;
        bool isRetried = source.Retry is not null;
        (ulong term, ForwardFence? fence) =
            source.Stage == ProposalStage.Forwarded ? (details.ForwardedTerm, group.Fence) : (details.LastTerm, null);
        if (fence?.IsLost(details) == true)
        {
            var refusal = new Refusal(RefusalCode.LinkFull, group.Context.Core.Status.Leader);
            End(group, source, isLost: true, Receipts.Refused(refusal));
            return false;
        }

        bool isFenced = HasAppliedLaterTerm(group.Context, term);
        if (!isFenced && fence?.IsInDoubt(details) != true)
        {
            details.SuspectedSince = 0;
            return term < group.Context.Core.Status.Term;
        }

        // A leader that handed over in good order may still return the proposal, and a fence may be answered.
        long graceNs = isRetried ? ShardContext.Nanoseconds(shard.Options.ElectionMin) : shard.LeaderlessTimeoutNs;
        details.SuspectedSince = details.SuspectedSince == 0 ? shard.Now : details.SuspectedSince;
        if (shard.Now - details.SuspectedSince < graceNs)
        {
            return true;
        }

        End(group, source, isFenced, Receipts.Unknown());
        return false;
    }

    private static void End(GroupProposals group, ProposalSource source, bool isLost, in Receipt receipt)
    {
        if (isLost && source.Retry is not null)
        {
            SessionRetry.Lost(group, source);
            return;
        }

        _ = isLost && group.Order!.End(source, mayTakeEffect: false);
        group.Decide(source, receipt, default);
    }

    /// <summary>Terms never decrease along the log, so no further entry of the given term can be applied.</summary>
    internal static bool HasAppliedLaterTerm(GroupContext group, ulong term) =>
        group.Frontiers.Applied >= group.Suffix.BaseIndex && group.Suffix.TermAt(group.Frontiers.Applied) > term;
}
