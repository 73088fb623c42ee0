using System;
using static CoreEngine.Model.RefusalCode;

namespace CoreEngine.Model;

/// <summary>The refusals after which the same call on the same handle can succeed.</summary>
internal static class TransientRefusals
{
    // TooFewCopies is absent: its change has taken effect, so a retry would apply it twice.
    // So is OutboxKeyFull: each retry runs its command, so one broken destination would slow all other keys.
    private static ReadOnlySpan<RefusalCode> Codes =>
    [
        NoLeader, NotLeader, NoQuorum, NoAnchor, Superseded, DiskStalled, LogDamaged, TooFewReachable, NoReplica,
        QueueFull, UncommittedFull, LinkFull, LogFull, MemoryFull, SessionsFull, StateMachineBusy, OutboxFull,
        LeaseNotHeld, NotFresh, NotReached, KeyUnavailable, NoCheckpointQuorum, MemberUnreachable, MemberLags,
        ChangeInProgress, LearnerLags, TransferInProgress, TransferTargetSilent, TransferTimedOut, LeadershipMoved,
        NoActorNumber, Behind, OrderContended, RightsExpired,
        FeedSnapshotLost, TooManyFeedConsumers,
        NotDeployed, ReplicaPaused, FeatureLevelTooLow,
    ];

    internal static bool Contains(RefusalCode code) => Codes.Contains(code);
}
