using CoreEngine.Context;
using CoreEngine.Model;
using CoreEngine.Model.Guarantees;
using CoreEngine.Protocol.Sessions;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Proposals;

internal static class Receipts
{
    internal static Receipt Refused(Refusal refusal) =>
        new() { Outcome = Outcome.Refused, Refusal = refusal };

    internal static Receipt Unknown() => new() { Outcome = Outcome.Unknown };

    /// <summary>The receipt for an entry that perhaps only the leader holds.</summary>
    internal static Receipt Acknowledged(GroupContext group, Durability level, ulong index, ulong term)
    {
        var coordinate = new LineCoordinate(group.Id, group.CommitProof.ConfigEpoch, term, index);
        return Acknowledged(level, MediumOf(group, level), coordinate);
    }

    internal static Receipt Acknowledged(Durability level, MediumClass medium, in LineCoordinate coordinate)
    {
        Invariant.Holds(level < Durability.QuorumDurable);
        return new Receipt
        {
            Outcome = Outcome.Acknowledged,
            Coordinate = coordinate,
            Durability = level,
            Medium = medium,
        };
    }

    /// <summary>The failures that an entry stored at this durability survives.</summary>
    internal static MediumClass MediumOf(GroupContext group, Durability level) =>
        level == Durability.Memory ? MediumClass.Process : group.Medium;

    /// <summary>Turns the session table's decision into a receipt.</summary>
    internal static Receipt Of(GroupContext group, in SessionResult result, int keyScale)
    {
        SessionDecision decision = result.Decision;
        EntryIdentity identity = result.Entry.Identity;
        if (decision.Verdict is SessionVerdict.Fresh or SessionVerdict.Repeat or SessionVerdict.Done)
        {
            KeySpaces keys = identity.Kind == EntryFlags.Key ? KeySpaces.Tokens : KeySpaces.Sessions;
            return Committed(group, decision.Index, decision.Term) with
            {
                Idempotence = Idempotence.Idem(keys, decision.RetentionSeconds),
                IsRepeat = decision.Verdict == SessionVerdict.Repeat,
                IsReplyEvicted = result.IsReplyEvicted,
            };
        }

        Receipt refused = Refused(decision.Verdict switch
        {
            SessionVerdict.TooOld =>
                new Refusal(RefusalCode.SequenceTooOld, identity.Sequence, Limits.SessionWindow),
            SessionVerdict.Full => new Refusal(
                RefusalCode.SessionsFull,
                (ulong)(identity.Kind == EntryFlags.Key ? KeyCapacity.Of(keyScale) : Limits.SessionsMax)),
            SessionVerdict.Superseded => new Refusal(RefusalCode.Superseded, decision.Index, decision.Term),
            SessionVerdict.Pinned => new Refusal(RefusalCode.SessionPinned, identity.Session),
            SessionVerdict.Voided => new Refusal(RefusalCode.SequenceSettled, identity.Sequence),
            SessionVerdict.Differs => new Refusal(RefusalCode.RepeatDiffers, decision.Index),
            _ => new Refusal(RefusalCode.SessionExpired, identity.Session),
        });
        return refused with { RefusedAt = new LineCoordinate(group.Id, 0, result.Entry.Term, result.Entry.Index) };
    }

    /// <summary>Asserts that the group's commit certificate covers an index.</summary>
    internal static void Verify(GroupContext group, ulong index)
    {
        Invariant.Holds(group.CommitProof.IsValid);
        Invariant.Holds(group.CommitProof.Index >= index);
    }

    internal static Receipt Committed(
        GroupContext group, ulong index, ulong term, ulong timestamp = 0, int replyLength = 0)
    {
        Verify(group, index);

        // A retry must name the same position as the first attempt, although its key has since raised the level.
        ulong epoch = group.CommitProof.ConfigEpoch;
        epoch = epoch <= index ? epoch : group.Suffix.Configurations.EpochAt(index) ?? epoch;
        return new Receipt
        {
            Outcome = Outcome.Committed,
            Coordinate = new LineCoordinate(group.Id, epoch, term, index),
            Stamp = timestamp,
            ReplyLength = replyLength,
            Certificate = group.CommitProof,
            Durability = Durability.QuorumDurable,
            Medium = group.Medium,
        };
    }
}
