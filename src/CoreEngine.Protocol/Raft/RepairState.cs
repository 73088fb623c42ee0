using System;
using CoreEngine.Model;
using CoreEngine.Protocol.Log;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Raft;

/// <summary>The variables of repair: what is asked for, what others said, what is being written.</summary>
internal sealed class RepairState
{
    /// <summary>What recovery could not find out. Only falls.</summary>
    internal StateLoss Doubt { get; set; }

    /// <summary>Numbers the requests of this life; random start, so that answers to an earlier life do not
    /// fit.</summary>
    internal ulong Round { get; set; }

    /// <summary>The first number of this life.</summary>
    internal ulong FirstRound { get; }

    /// <summary>When the next request is due.</summary>
    internal long DeadlineNs { get; set; }

    /// <summary>Whom the last request for entries went to, by place.</summary>
    internal int Target { get; set; }

    /// <summary>First entry of the hole that is asked for.</summary>
    internal ulong Wanted { get; set; }

    /// <summary>What each peer said of that hole, by place; empty when nobody said anything yet.</summary>
    internal ReadOnlySpan<RepairVerdict> Verdicts => _verdicts;

    /// <summary>Made for the first answer: most groups never ask.</summary>
    private RepairVerdict[]? _verdicts;

    /// <summary>Places of peers that were asked for that hole, and have not answered.</summary>
    internal ulong Asked { get; private set; }

    /// <summary>Those of them that were asked again since.</summary>
    internal ulong Silent { get; private set; }

    /// <summary>Voters that have told their term since the start, by place.</summary>
    internal ulong TermsHeard { get; set; }

    /// <summary>The greatest of them.</summary>
    internal ulong TermMax { get; set; }

    /// <summary>The term whose leader has told where its log ends, and where: see <see cref="RepairAsking"/>.</summary>
    internal ulong SettleTerm { get; set; }

    internal ulong SettleAt { get; set; }

    /// <summary>The write of copies that is under way; 0 for none.</summary>
    internal ulong CopiesTicket { get; set; }

    /// <summary>The entries of that write.</summary>
    internal (ulong First, ulong Last) Copies { get; set; }

    /// <summary>A request of a peer that waits for entries to be read; place -1 for none.</summary>
    internal (int Place, ulong First, ulong Last, ulong Term, ulong Round) Served { get; set; } = (-1, 0, 0, 0, 0);

    /// <summary>Entries that were taken from peers, ever.</summary>
    internal long Repaired { get; set; }

    /// <summary>Another hole is asked for, or the places are others: nobody has answered yet.</summary>
    internal void ForgetAnswers()
    {
        _verdicts?.AsSpan().Clear();
        Asked = 0;
        Silent = 0;
    }

    /// <summary>What a peer said of the hole.</summary>
    internal RepairVerdict VerdictOf(int place) => _verdicts is null ? RepairVerdict.None : _verdicts[place];

    /// <summary>A peer is asked for the hole.</summary>
    internal void NoteAsked(int place)
    {
        Silent |= Asked & (1UL << place);
        Asked |= 1UL << place;
    }

    /// <summary>It has answered.</summary>
    internal void NoteAnswer(int place, RepairVerdict verdict)
    {
        _verdicts ??= new RepairVerdict[Limits.ReplicasMax];
        _verdicts[place] = verdict;
        Asked &= ~(1UL << place);
        Silent &= ~(1UL << place);
    }

    internal RepairState(StateLoss doubt, ulong firstRound)
    {
        Doubt = doubt;
        FirstRound = firstRound;
        Round = firstRound;
    }
}
