using System;
using CoreEngine.Model;
using CoreEngine.Protocol.Log;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Raft;

/// <summary>The state of log repair. Arrays and bit masks use member indexes.</summary>
internal sealed class RepairState(StateLoss stateLoss, ulong firstRound)
{
    /// <summary>The state that may have been lost. Set by recovery or <see cref="RollbackDetection"/>.</summary>
    internal StateLoss PossibleLoss { get; set; } = stateLoss;

    /// <summary>
    /// The latest request round. Starts at random, so that replies from before a restart do not match.
    /// </summary>
    internal ulong Round { get; set; } = firstRound;

    /// <summary>The initial value of <see cref="Round"/>. Valid replies have a higher round.</summary>
    internal ulong FirstRound { get; } = firstRound;

    /// <summary>When the next request is due.</summary>
    internal long DeadlineNs { get; set; }

    /// <summary>The member index to which the last request for entries went.</summary>
    internal int Target { get; set; }

    /// <summary>The first index of the requested hole.</summary>
    internal ulong Wanted { get; set; }

    /// <summary>Each peer's reply about that hole; empty before the first reply.</summary>
    internal ReadOnlySpan<RepairVerdict> Verdicts => _verdicts;

    /// <summary>Allocated on the first reply, because most groups never need repair.</summary>
    private RepairVerdict[]? _verdicts;

    /// <summary>The peers with an unanswered request for that hole.</summary>
    internal ulong Requested { get; private set; }

    /// <summary>The peers with more than one unanswered request.</summary>
    internal ulong Silent { get; private set; }

    /// <summary>The members that have reported their term since the vote may have been lost.</summary>
    internal ulong TermsReported { get; set; }

    /// <summary>The highest term reported.</summary>
    internal ulong TermMax { get; set; }

    /// <summary>
    /// The term of the leader that reported its last index, and that index. Reaching it ends log loss.
    /// </summary>
    internal ulong CatchUpTerm { get; set; }

    internal ulong CatchUpIndex { get; set; }

    /// <summary>The ticket of the write of copies in flight; 0 for none.</summary>
    internal ulong CopiesTicket { get; set; }

    /// <summary>The entries of that write.</summary>
    internal (ulong First, ulong Last) Copies { get; set; }

    /// <summary>The peer request that waits for a disk read; null if there is none.</summary>
    internal ServedRepair? Served { get; set; }

    /// <summary>The total number of entries repaired.</summary>
    internal long Repaired { get; set; }

    /// <summary>Discards all replies, because the hole or the configuration changed.</summary>
    internal void ClearReplies()
    {
        _verdicts?.AsSpan().Clear();
        Requested = 0;
        Silent = 0;
    }

    internal RepairVerdict VerdictOf(int member) => _verdicts is null ? RepairVerdict.None : _verdicts[member];

    internal void RecordRequest(int member)
    {
        Silent |= Requested & (1UL << member);
        Requested |= 1UL << member;
    }

    internal void RecordReply(int member, RepairVerdict verdict)
    {
        _verdicts ??= new RepairVerdict[Limits.ReplicasMax];
        _verdicts[member] = verdict;
        Requested &= ~(1UL << member);
        Silent &= ~(1UL << member);
    }
}

/// <summary>A peer's request for entries. It is a class, so that an idle group holds only a null reference.</summary>
internal sealed record ServedRepair(int Member, ulong First, ulong Last, ulong Term, ulong Round);
