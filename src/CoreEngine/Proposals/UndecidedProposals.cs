using CoreEngine.Model;

namespace CoreEngine.Proposals;

/// <summary>An intrusive list of a shard's dequeued, undecided proposals, ordered by deadline.</summary>
/// <remarks>Shard's thread only. Insertion searches from the end, since deadlines mostly arrive in order.</remarks>
internal sealed class UndecidedProposals
{
    private ProposalSource? _last;

    /// <summary>The proposal with the earliest deadline; null if the list is empty.</summary>
    internal ProposalSource? First { get; private set; }

    internal int Count { get; private set; }

    /// <summary>Counts the fast-path proposals, which are in <see cref="PendingEntries"/> instead.</summary>
    internal int InLog { get; set; }

    /// <summary>Counts the proposals in this list that are in this replica's own log.</summary>
    internal int NotedInLog { get; set; }

    internal void Add(ProposalSource source)
    {
        ProposalSource? earlier = _last;
        while (earlier is not null && earlier.Note.Deadline > source.Note.Deadline)
        {
            earlier = earlier.Note.Earlier;
        }

        ProposalSource? later = earlier is null ? First : earlier.Note.Later;
        source.Note.Earlier = earlier;
        source.Note.Later = later;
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
        Link(source.Note.Earlier, source.Note.Later);
        if (First == source)
        {
            First = source.Note.Later;
        }

        if (_last == source)
        {
            _last = source.Note.Earlier;
        }

        source.Note.Earlier = null;
        source.Note.Later = null;
    }

    private static void Link(ProposalSource? earlier, ProposalSource? later)
    {
        if (earlier is not null)
        {
            earlier.Note.Later = later;
        }

        if (later is not null)
        {
            later.Note.Earlier = earlier;
        }
    }
}
