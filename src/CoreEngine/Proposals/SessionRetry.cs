using System;
using CoreEngine.Model;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Proposals;

/// <summary>Retries a session's proposal under the same sequence number until the log decides it.</summary>
/// <remarks>
/// An earlier copy may still be in flight; the session table lets at most one take effect. Retries also end if the
/// call times out, the group stops or the caller cancels.
/// </remarks>
internal static class SessionRetry
{
    /// <summary>Returns true if the proposal will be retried instead of completed.</summary>
    internal static bool TakesOver(GroupProposals group, ProposalSource source, ref Receipt receipt)
    {
        RetryState retry = source.Retry!;
        retry.MayCommit |= receipt.Outcome == Outcome.Unknown;
        bool isFirst = retry.Attempts <= 1;
        if (receipt.Outcome == Outcome.Refused && !isFirst && IsForgetful(receipt.Refusal.Code))
        {
            // The session table no longer knows the outcome of an earlier copy.
            receipt = receipt with { Outcome = Outcome.Unknown };
        }
        else if (!IsDecided(receipt, isFirst) && MayRetry(group, source))
        {
            source.Stage = ProposalStage.Retrying;
            source.Details.Deadline = group.Shard.Now;
            group.Tracker.Retrying.Add(source);
            return true;
        }

        if (retry.MayCommit && receipt.Outcome == Outcome.Refused && !IsByTable(receipt.Refusal.Code))
        {
            // Only the retry was refused. A caller that took this for final would apply the command twice.
            receipt = receipt with { Outcome = Outcome.Unknown };
        }

        receipt = receipt with { Sequence = retry.Sequence };
        retry.Owner?.Ended(receipt);
        return false;
    }

    /// <summary>Queues a proposal again when its retry is due.</summary>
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
        RetryState retry = source.Retry!;
        if (group.Queue.TryEnqueue(source.Correlation, retry.Identity, retry.Command))
        {
            source.Stage = ProposalStage.Queued;
            (source.Details.Deadline, source.Details.IsRequeued) = (retry.Deadline, true);
            group.Tracker.Undecided.Add(source);
            group.Context.Control.Signal();
            group.Shard.TurnAgain = true;
        }
        else
        {
            source.Details.Deadline = group.Shard.Now + ProposalTracker.PeriodNs;
            group.Tracker.Retrying.Add(source);
        }
    }

    private static bool MayRetry(GroupProposals group, ProposalSource source) =>
        group.Context.Fault is null && !group.Context.IsClosing && !source.IsAbandoned
        && group.Shard.Now < source.Retry!.Deadline;

    /// <summary>
    /// A refusal of the first attempt is final, since no copy is in flight. The exception is an entry that another
    /// leader overwrote, which the client still wants applied.
    /// </summary>
    private static bool IsDecided(in Receipt receipt, bool isFirst) =>
        receipt.Outcome == Outcome.Committed
        || (receipt.Outcome == Outcome.Refused
            && ((isFirst && receipt.Refusal.Code != RefusalCode.Superseded) || IsByTable(receipt.Refusal.Code)));

    private static bool IsByTable(RefusalCode code) =>
        code is (>= RefusalCode.SessionExpired and <= RefusalCode.RepeatDiffers) or RefusalCode.SessionPinned;

    private static bool IsForgetful(RefusalCode code) =>
        code is RefusalCode.SessionExpired or RefusalCode.SequenceTooOld;
}

/// <summary>The data needed to retry a proposal. Reused with its slot.</summary>
internal sealed class RetryState
{
    private const int KeptBytesMax = 4096;

    private byte[] _command = [];
    private int _length;

    internal EntryIdentity Identity { get; private set; }

    /// <summary>The session to notify of the outcome; null for session controls.</summary>
    internal Session? Owner { get; private set; }

    /// <summary>The number of times that the proposal has left the queue, less those that it was sent back.</summary>
    internal int Attempts { get; set; }

    /// <summary>When the call times out; unlimited until it first leaves the queue. Monotonic nanoseconds.</summary>
    internal long Deadline { get; set; }

    /// <summary>An earlier attempt was abandoned and may still commit.</summary>
    internal bool MayCommit { get; set; }

    internal ulong Sequence => Identity.Sequence;

    internal ReadOnlySpan<byte> Command => _command.AsSpan(0, _length);

    /// <summary>Drops the session, and a large command, once the proposal has completed.</summary>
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
        Deadline = long.MaxValue;
        MayCommit = false;
        if (_command.Length < command.Length)
        {
            _command = new byte[int.Max(64, command.Length)];
        }

        command.CopyTo(_command);
        _length = command.Length;
    }
}
