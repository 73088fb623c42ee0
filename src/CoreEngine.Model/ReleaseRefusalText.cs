namespace CoreEngine.Model;

/// <summary>The refusals that keep replicas with different releases of an application equal.</summary>
internal static class ReleaseRefusalText
{
    internal static RefusalText Of(RefusalCode code) => code switch
    {
        RefusalCode.NotDeployed => new(
            "a release on every member that reads the whole command",
            "when the deployment will finish",
            "equal state on all replicas",
            "the command uses or stores a member, kind or table that the release on replica {0} lacks, or the class "
            + "is moving to tables; retry when every member runs the new release"),
        RefusalCode.ReplicaPaused => new(
            "a state that includes entry {0}",
            "the state after that entry",
            "equal state on all replicas",
            "this replica has paused before entry {0}, and its log says why; use another replica"),
        RefusalCode.LastServingMember => new(
            "a remaining voter that can apply the log",
            "whether the others will resume",
            "a group that serves",
            "replica {0} serves the group, and no voter that stays can; deploy its release there or rebuild them"),
        _ => new(
            "bytes that hold the whole command",
            "nothing: the command was not proposed",
            "commands that are applied whole",
            "the serializer would lose or change a part of the command; change the command's type"),
    };
}
