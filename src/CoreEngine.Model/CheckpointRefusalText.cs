namespace CoreEngine.Model;

/// <summary>The refusals of proofs and certified snapshots.</summary>
internal static class CheckpointRefusalText
{
    internal static RefusalText Of(RefusalCode code) => code switch
    {
        RefusalCode.NoKeys => new(
            "signed checkpoints",
            "nothing: the group has no keys",
            "verifiable proofs",
            "the group signs nothing; open it on every replica with GroupOptions.Raft(keys)"),
        RefusalCode.NoSuchCommand => new(
            "a committed command at the coordinate",
            "whether one will be committed there",
            "verifiable proofs",
            "this replica has run no command at index {0} in the given term; use the coordinate of a committed "
            + "receipt, or retry when the replica has caught up"),
        RefusalCode.ProofUnavailable => new(
            "the log entries that were hashed with the command",
            "the path from the command to a checkpoint",
            "verifiable proofs",
            "the log around index {0} is trimmed, unreadable or older than the signed history; try another replica, "
            + "or request proofs sooner and raise SnapshotOptions.KeptLogBytes"),
        RefusalCode.NoCheckpointQuorum => new(
            "the signatures of a quorum",
            "whether the other members have the same history",
            "verifiable proofs and snapshots",
            "too few members signed for index {0} in time; check that a quorum is running with its keys, then retry"),
        RefusalCode.OutcomeUnavailable => new(
            "a quorum that remembers the outcome",
            "what the command replied",
            "verifiable replies",
            "too few replicas still know the outcome at index {0}, because newer replies, a restart or a snapshot "
            + "replaced it; request the proof right after the receipt. Group.GetLogExcerptAsync, or 'admin proof "
            + "--log-excerpt', still shows that the command is in the log, but reveals other commands"),
        RefusalCode.OutcomesDiffer => new(
            "a quorum with the same outcome",
            "which reply is correct",
            "verifiable replies",
            "replica {1} has another outcome at index {0}; either it is faulty, or the reply differs between releases "
            + "or is not deterministic. Change a reply's format only with the application version"),
        _ => new(
            "a quorum that wrote the same snapshot",
            "which snapshot is correct",
            "verifiable snapshots",
            "the replicas wrote different snapshots at index {0}; ISnapshot.WriteAsync must write equal bytes for "
            + "equal state, so sort dictionaries and sets and leave out local values"),
    };
}
