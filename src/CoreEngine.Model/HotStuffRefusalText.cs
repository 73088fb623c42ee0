namespace CoreEngine.Model;

/// <summary>The texts of the refusals that concern HotStuff groups.</summary>
internal static class HotStuffRefusalText
{
    internal static RefusalText Of(RefusalCode code) => code switch
    {
        RefusalCode.NotSupportedByProtocol => new(
            "a protocol that offers the operation",
            "nothing: the protocol is fixed when a group is created",
            "the group's fault model",
            "the group's protocol does not support this; leases, durability below quorum, leadership transfer, forced "
            + "recovery and ChangeMembersAsync need Raft, and ReconfigureAsync needs HotStuff"),
        RefusalCode.NotSigningMember => new(
            "a usable key of the current configuration",
            "whether the other members would accept this replica's signature",
            "authenticity",
            "this replica is not a member or cannot use its member key; use another replica, or reconfigure the group "
            + "with a new key for this one"),
        RefusalCode.TooFewMembersKept => new(
            "an honest member of both configurations",
            "whether the new members can obtain the group's state",
            "durability",
            "the change keeps {0} of the current members, but {1} must stay; make it in several steps"),
        RefusalCode.InvalidCommand => new(
            "the approval of the command validator",
            "whether the state machine can apply the command",
            "availability",
            "HotStuffOptions.ValidateCommand rejected the command or threw an exception, here or on so many members "
                + "that it cannot commit; correct the command, or wait until all members accept it"),
        RefusalCode.TooFewReachable => new(
            "recent messages from a quorum",
            "whether the request could be ordered",
            "bounded waiting",
            "HotStuff needs more than two thirds of the members, and fewer are reachable; start them or repair the "
            + "network"),
        RefusalCode.KeyNotLoaded => new(
            "the private keys of enough members", "whether the new members could vote and sign", "progress and proofs",
            "replica {0} lacks its new or its previous key, or has retired it; load both there "
            + "(GroupKeys.AddSigner, or 'coreengine admin reload-keys'), or give it a fresh one"),
        RefusalCode.MemberUnreachable => new(
            "an answer from a quorum of the new members", "whether they could commit", "progress",
            "the new members would lack a quorum, because replica {0} does not answer; start it and check its "
            + "address, or set AllowLagging"),
        RefusalCode.MemberLags => new(
            "a quorum of new members that have the log", "when they could commit", "progress",
            "the new members would lack a quorum, because replica {0} lacks {1} entries; it is fetching them, so "
            + "retry, or set AllowLagging"),
        RefusalCode.HandoverPending => new(
            "the previous signers' endorsement", "whether the new members could sign", "proofs and snapshots",
            "the last change has not been endorsed; run the members with their previous keys too or, if those are "
            + "lost, call RestartSignersAsync on every member"),
        _ => new(
            "the signature of the replica that opened the session",
            "whether the request comes from the session's client",
            "session isolation",
            "session {0} is pinned to the replica that opened it; use that replica, or open a new session"),
    };
}
