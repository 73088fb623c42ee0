using CoreEngine.Model;

namespace CoreEngine.Proposals;

/// <summary>
/// A shard's proposals that left their queue and are not decided, the one that is given up first in front: a list
/// through the proposals themselves.
/// </summary>
/// <remarks>
/// Shard's thread only. They come in the order of their deadlines, mostly: each is put in from behind.
/// </remarks>
internal sealed class UndecidedProposals
{
    private ProposalSource? _last;

    /// <summary>The one whose deadline is the earliest; null when there is none.</summary>
    internal ProposalSource? First { get; private set; }

    internal int Count { get; private set; }

    /// <summary>Beside them: plain proposals of all groups that stand in the log, see <see cref="PendingEntries"/>.
    /// </summary>
    internal int InLog { get; set; }

    /// <summary>Those in this list that stand in this replica's own log.</summary>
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
