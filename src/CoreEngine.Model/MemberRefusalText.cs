namespace CoreEngine.Model;

/// <summary>The fields of the refusals that are about members.</summary>
internal static class MemberRefusalText
{
    internal static RefusalText Of(RefusalCode code) => code switch
    {
        RefusalCode.ChangeInProgress => new(
            "a committed configuration", "which members will count when the pending change is decided",
            "two leaders in one term",
            "a membership change is in progress (configuration {0}); wait until it is committed, then retry"),
        RefusalCode.ConfigurationChanged => new(
            "the configuration that the change was meant for", "whether the change still makes sense",
            "an operator's intent",
            "the change expects configuration {0} but found {1}; check the members before retrying"),
        RefusalCode.NotJoint => new(
            "a joint configuration", "nothing: the configuration is known",
            "an operator's intent",
            "configuration {0} is not joint, there is nothing to leave"),
        RefusalCode.NoSuchMember => new(
            "a member with that ID", "which replica is meant",
            "an operator's intent",
            "replica {0} is not a member of the group; check the replica ID"),
        RefusalCode.MemberInvalid => new(
            "valid member settings", "how its vote would count",
            "quorum intersection",
            "replica {0} cannot have weight {1} in its role: learners have 0, voters and witnesses 1 to 1000000"),
        RefusalCode.AnotherIncarnation => new(
            "the incarnation of the replica's data directory", "whose acknowledgements would count",
            "durability of what its previous incarnation acknowledged",
            "replica {0} is a member under incarnation {1:x} (0: never connected); remove it first, or start it "
            + "so that it connects to the leader"),
        RefusalCode.LearnerLags => new(
            "a learner that has caught up", "when the group could commit again",
            "progress",
            "replica {0} lacks up to {1} entries; add it as a learner, and promote it when it has caught up"),
        RefusalCode.NobodyCouldLead => new(
            "a voter that holds data", "who would lead",
            "progress",
            "the change would leave {0} members; a group needs a voter with data and at most {1} members"),
        RefusalCode.QuorumsDisjoint => new(
            "an intersection of all quorums", "whether two groups of members decide differently",
            "agreement",
            "members {0:b} and members {1:b} would each decide without the other; raise the quorum sizes"),
        RefusalCode.QuorumTooLarge => new(
            "enough votes", "when anything would be decided",
            "progress",
            "a quorum of {0} votes cannot be reached by {1} votes; lower it"),
        RefusalCode.QuorumInOneDomain => new(
            "a voter outside of the failure domain", "whether the group survives the loss of the domain",
            "the declared failure domains",
            "failure domain {0} alone would hold a quorum (members {1:b}); spread the voters"),
        RefusalCode.Removed => new(
            "membership in the group", "what the members have decided since",
            "removed replicas do not disturb",
            "this replica was removed or replaced (configuration {0}); add it again, or close it"),
        RefusalCode.WitnessServesNothing => new(
            "a state machine", "what the data is",
            "a witness never serves",
            "this replica is a witness; use a voter or a learner"),
        RefusalCode.WitnessesNeeded => new(
            "voters that hold data", "who leads when witnesses alone hold the newest entries",
            "progress",
            "the voters with data have {0} votes, but an election needs {1}; add voters or remove witnesses"),
        RefusalCode.QuorumStands => new(
            "the loss of a quorum", "nothing: a leader is known",
            "what a quorum has acknowledged",
            "term {0} has a leader with a quorum; use a normal membership change"),
        _ => OfZones(code),
    };

    private static RefusalText OfZones(RefusalCode code) => code switch
    {
        RefusalCode.FeatureLevelTooLow => new(
            "every member's confirmation of the feature level", "whether all members could read the configuration",
            "mixed releases",
            "the change needs feature level {1}, which replica {0} has not confirmed; start or upgrade it, "
            + "then retry"),
        RefusalCode.ZoneMissing => new(
            "the zone of every voter", "where its vote would count",
            "quorum intersection",
            "replica {0} has no zone, which every voter of a grid needs; set its Zone"),
        RefusalCode.TooFewZones => new(
            "voters in enough zones", "whether the group survives the loss of the zones",
            "quorum intersection and the declared zone failures",
            "a grid of {0} zones cannot lose {1}: the rest could not commit, and two election quorums would not "
            + "intersect; keep voters in more than twice as many zones as may fail, or lower GridFailures"),
        RefusalCode.GridWithQuorumSizes => new(
            "one quorum rule", "which rule is meant",
            "an operator's intent",
            "a grid cannot have ElectionSize {0} and CommitSize {1}; set both to 0, or end the grid"),
        _ => DocumentRefusalText.Of(code),
    };
}
