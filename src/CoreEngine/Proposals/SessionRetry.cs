using System;
using CoreEngine.Model;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Proposals;

/// <summary>Retries a session's proposal under the same sequence number until the log decides it.</summary>
/// <remarks>
/// An earlier copy may still be in flight; the session table lets at most one take effect. Retries also end if the
/// call times out, the group stops, the caller cancels, or the <see cref="ProposalOrder"/> forbids them.
/// </remarks>
internal static class SessionRetry
{
    private static Refusal Superseded => new(RefusalCode.Superseded);

    /// <summary>Returns true if the proposal will be retried instead of completed.</summary>
    internal static bool TakesOver(GroupProposals group, ProposalSource source, bool isInOrder, ref Receipt receipt)
    {
        RetryState retry = source.Retry!;
        retry.MayCommit |= receipt.Outcome == Outcome.Unknown;
        bool isFirst = retry.Attempts <= 1;
        if (receipt.Outcome == Outcome.Refused && !isFirst && IsForgetful(receipt.Refusal.Code))
        {
            // The session table no longer knows the outcome of an earlier copy.
            receipt = receipt with { Outcome = Outcome.Unknown };
        }
        else if (isInOrder && IsLostAttempt(receipt) && MayRetry(group, source))
        {
            byte[] again = GroupProposals.Pack(source, retry.Identity, retry.Command, Durability.QuorumDurable, false);
            group.Order!.Add(source, again, receipt.Outcome == Outcome.Refused ? receipt.Refusal : Superseded);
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

    /// <summary>Ends an attempt that has not taken effect and is fenced off.</summary>
    internal static void Lost(GroupProposals group, ProposalSource source)
    {
        // A leader of 0.6.0 accepts a frame in any term, so the caller is not promised a refusal.
        source.Retry!.MayCommit = true;
        group.Decide(source, Receipts.Refused(Superseded), default);
    }

    private static bool MayRetry(GroupProposals group, ProposalSource source) =>
        group.Context.Fault is null && !group.Context.IsClosing && !source.IsAbandoned
        && group.Shard.Now < source.Details.Deadline;

    /// <summary>Any other refusal is final: the queue would have to wait for as long as its cause lasts.</summary>
    private static bool IsLostAttempt(in Receipt receipt) =>
        receipt.Outcome == Outcome.Unknown || receipt.Refusal.Code == RefusalCode.Superseded;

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
        MayCommit = false;
        if (_command.Length < command.Length)
        {
            _command = new byte[int.Max(64, command.Length)];
        }

        command.CopyTo(_command);
        _length = command.Length;
    }
}
