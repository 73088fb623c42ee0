using CoreEngine.Model;

namespace CoreEngine.Proposals;

/// <summary>An intrusive list of a shard's dequeued, undecided proposals, ordered by deadline.</summary>
/// <remarks>Shard's thread only. Insertion searches from the end, since deadlines mostly arrive in order.</remarks>
internal sealed class UndecidedProposals
{
    private ProposalSource? _last;

    /// <summary>The proposal added last, while it is listed. A batch that has waited long belongs behind it.</summary>
    private ProposalSource? _added;

    /// <summary>The proposal with the earliest deadline; null if the list is empty.</summary>
    internal ProposalSource? First { get; private set; }

    internal int Count { get; private set; }

    /// <summary>Counts the fast-path proposals, which are in <see cref="PendingEntries"/> instead.</summary>
    internal int InLog { get; set; }

    /// <summary>Counts the proposals in this list that are in this replica's own log.</summary>
    internal int TrackedInLog { get; set; }

    /// <summary>Any thread, as an estimate: since when the oldest has waited; long.MaxValue for none.</summary>
    internal long FindOldestNs()
    {
        // Remote callers bring their own deadlines, so the first is not always the oldest.
        (long sinceNs, ProposalSource? source) = (long.MaxValue, First);
        for (int left = Count; left > 0 && source is not null; left--, source = source.Details.Later)
        {
            sinceNs = long.Min(sinceNs, source.Details.SinceNs);
        }

        return sinceNs;
    }

    internal void Add(ProposalSource source)
    {
        ProposalSource? earlier = _added?.Details.Deadline == source.Details.Deadline
            && _added.Details.Later?.Details.Deadline > source.Details.Deadline ? _added : _last;
        _added = source;
        while (earlier is not null && earlier.Details.Deadline > source.Details.Deadline)
        {
            earlier = earlier.Details.Earlier;
        }

        ProposalSource? later = earlier is null ? First : earlier.Details.Later;
        source.Details.Earlier = earlier;
        source.Details.Later = later;
        Link(earlier, source);
        Link(source, later);
        if (earlier is null)
        {
            First = source;
        }

        if (later is null)
        {
            _last = source;
        }

        Count++;
    }

    internal void Remove(ProposalSource source)
    {
        Invariant.Holds(Count > 0);
        Count--;
        _added = _added == source ? null : _added;
        Link(source.Details.Earlier, source.Details.Later);
        if (First == source)
        {
            First = source.Details.Later;
        }

        if (_last == source)
        {
            _last = source.Details.Earlier;
        }

        source.Details.Earlier = null;
        source.Details.Later = null;
    }

    private static void Link(ProposalSource? earlier, ProposalSource? later)
    {
        if (earlier is not null)
        {
            earlier.Details.Later = later;
        }

        if (later is not null)
        {
            later.Details.Earlier = earlier;
        }
    }
}
