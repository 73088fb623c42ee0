using CoreEngine.Context;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Raft;

namespace CoreEngine.Raft;

/// <summary>Says why a Raft replica has changed its role, for the log.</summary>
internal static class RoleReasons
{
    /// <summary>The reason for the change from an earlier status; null if the replica merely follows.</summary>
    internal static string? Describe(GroupContext group, IRaftCore core, in CoreStatus before)
    {
        (CoreStatus status, RoleCauses causes) = (core.Status, core.Causes);
        if (before.Role == Role.Leader)
        {
            string act = causes.Successor != 0 ? $"handed over to replica {causes.Successor}" : "stepped down";
            return $"{act} because {OfStepDown(group, core, causes.StepDown)}";
        }

        return status.Role switch
        {
            Role.Leader => $"elected by {CommitWait.Name(core.Authority.Voters, group.Suffix.Configurations.Latest)}"
                + (causes.IsSuccessor ? " after a handover" : ""),
            Role.Candidate when causes.IsSuccessor => "the leader asked this replica to take over",
            Role.Candidate => "a quorum has no leader and granted the pre-vote",
            Role.PreCandidate when before.Role == Role.Candidate => "too few votes arrived before the election timeout",
            _ when status.Leader != 0 => null,
            Role.Follower when status.Term != before.Term => OfNewTerm(causes.Vote, group.Shard.Replica),
            _ => OfMissingLeader(group, core, before.Leader, causes.IsLeaderLost),
        };
    }

    private static string OfStepDown(GroupContext group, IRaftCore core, StepDownCause cause) => cause switch
    {
        StepDownCause.NoQuorum => $"it last heard from a quorum {Age(group, core.Progress.QuorumContactNs)} ms ago",
        StepDownCause.Removed => "it may no longer lead after a membership change",
        StepDownCause.LogDamaged => "an entry on its disk is unreadable",
        StepDownCause.DiskFull => "its disk is full",
        StepDownCause.DiskStalled => "its disk is stalled",
        StepDownCause.DiskBehind => "its disk is seconds behind the other replicas'",
        StepDownCause.SlowFlush => "its disk takes much longer to fsync than the other replicas'",
        StepDownCause.EntriesStuck =>
            "its entries reach no quorum, although its heartbeats do; check the bulk connections and the path's MTU",
        StepDownCause.Requested when group.IsClosing => "it is stopping",
        StepDownCause.Requested when group.Pause is not null => "it is paused",
        StepDownCause.Requested => "a transfer was requested",
        _ => "a newer term has begun",
    };

    private static string OfNewTerm(uint vote, uint self) =>
        vote != 0 && vote != self ? $"voted for replica {vote}" : "a newer term has begun";

    private static string? OfMissingLeader(GroupContext group, IRaftCore core, uint leader, bool isLost)
    {
        if (leader == 0)
        {
            return core.Status.Role == Role.PreCandidate ? "no leader was heard within the election timeout" : null;
        }

        string cause = isLost
            ? "the leader fell silent, disconnected, restarted or stepped down"
            : "the election timeout passed";
        long contactNs = core.ProgressOf(leader).ContactNs;
        return contactNs == 0 ? cause : $"{cause}; last heard from leader {leader} {Age(group, contactNs)} ms ago";
    }

    private static long Age(GroupContext group, long sinceNs) => (group.Shard.Now - sinceNs) / 1_000_000;
}
