using System;
using CoreEngine.Model;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Proposals;

/// <summary>Proposes what belongs to a session again, under the same sequence, until the log has decided it.</summary>
/// <remarks>
/// Only the log's own answer ends a proposal that has left the queue: an earlier copy may still be under way, and the
/// table sees to it that not more than one takes effect. The group's fault, its end, and a host that no longer waits
/// end it too.
/// </remarks>
internal static class SessionRetry
{
    /// <summary>
    /// True when the proposal is tried again instead of being decided.
    /// </summary>
    internal static bool TakesOver(GroupProposals group, ProposalSource source, ref Receipt receipt)
    {
        RetryState note = source.Retry!;
        note.MayCommit |= receipt.Outcome == Outcome.Unknown;
        bool isFirst = note.Attempts <= 1;
        if (receipt.Outcome == Outcome.Refused && !isFirst && IsForgetful(receipt.Refusal.Code))
        {
            // The log no longer knows what became of an earlier copy.
            receipt = receipt with { Outcome = Outcome.Unknown };
        }
        else if (!IsDecided(receipt, isFirst) && MayRetry(group, source))
        {
            source.Stage = ProposalStage.Retrying;
            source.Note.Deadline = group.Shard.Now;
            group.Tracker.Retrying.Add(source);
            return true;
        }

        if (note.MayCommit && receipt.Outcome == Outcome.Refused && !IsByTable(receipt.Refusal.Code))
        {
            // Only the retry was refused. A caller that took this for final would apply the command twice.
            receipt = receipt with { Outcome = Outcome.Unknown };
        }

        receipt = receipt with { Sequence = note.Sequence };
        note.Owner?.Ended(receipt);
        return false;
    }

    /// <summary>The time has come to queue it again.</summary>
    internal static void TryAgain(ProposalSource source)
    {
        Invariant.Holds(source.Stage == ProposalStage.Retrying);
        GroupProposals group = source.Owner!.Group;
        if (!MayRetry(group, source))
        {
            group.Decide(source.Correlation, Receipts.Unknown(), default);
            return;
        }

        group.Tracker.Retrying.Remove(source);
        RetryState note = source.Retry!;
        if (group.Queue.TryEnqueue(source.Correlation, note.Identity, note.Command))
        {
            source.Stage = ProposalStage.Queued;
            group.Context.Control.Signal();
            group.Shard.TurnAgain = true;
        }
        else
        {
            source.Note.Deadline = group.Shard.Now + ProposalTracker.PeriodNs;
            group.Tracker.Retrying.Add(source);
        }
    }

    private static bool MayRetry(GroupProposals group, ProposalSource source) =>
        group.Context.Fault is null && !group.Context.IsClosing && !source.IsAbandoned;

    /// <summary>Refused at the first try is refused for good: nothing of it is under way. One that another leader has
    /// overwritten goes on all the same: its client wants it done.</summary>
    private static bool IsDecided(in Receipt receipt, bool isFirst) =>
        receipt.Outcome == Outcome.Committed
        || (receipt.Outcome == Outcome.Refused
            && ((isFirst && receipt.Refusal.Code != RefusalCode.Superseded) || IsByTable(receipt.Refusal.Code)));

    private static bool IsByTable(RefusalCode code) =>
        code is (>= RefusalCode.SessionExpired and <= RefusalCode.RepeatDiffers) or RefusalCode.SessionPinned;

    private static bool IsForgetful(RefusalCode code) =>
        code is RefusalCode.SessionExpired or RefusalCode.SequenceTooOld;
}

/// <summary>What a proposal keeps to be proposed again. Reused with its place.</summary>
internal sealed class RetryState
{
    private const int KeptBytesMax = 4096;

    private byte[] _command = [];
    private int _length;

    internal EntryIdentity Identity { get; private set; }

    /// <summary>Who is told the end; null for controls.</summary>
    internal Session? Owner { get; private set; }

    /// <summary>How often it has left the queue.</summary>
    internal int Attempts { get; set; }

    /// <summary>An earlier attempt timed out and may still commit.</summary>
    internal bool MayCommit { get; set; }

    /// <summary>The sequence within the session.</summary>
    internal ulong Sequence => Identity.Sequence;

    internal ReadOnlySpan<byte> Command => _command.AsSpan(0, _length);

    /// <summary>The proposal has ended: a long command is not kept.</summary>
    internal void Release()
    {
        Owner = null;
        if (_command.Length > KeptBytesMax)
        {
            _command = [];
        }
    }

    internal void Keep(Session? owner, in EntryIdentity identity, ReadOnlySpan<byte> command)
    {
        Owner = owner;
        Identity = identity;
        Attempts = 0;
        MayCommit = false;
        if (_command.Length < command.Length)
        {
            _command = new byte[int.Max(64, command.Length)];
        }

        command.CopyTo(_command);
        _length = command.Length;
    }
}
