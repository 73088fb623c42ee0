namespace CoreEngine.Members.Records;

/// <summary>Something that a replica has learned about its membership. See <see cref="ReplicaRecord.Next"/>.</summary>
internal abstract record RecordEvent
{
    /// <param name="HasGroups">The directory holds a group that has formed.</param>
    /// <param name="HasLayout">The members follow <c>Replicas</c>, without a command.</param>
    internal sealed record Started(bool HasGroups, bool HasBackup, bool HasLayout) : RecordEvent;

    /// <summary>A group that spans the cluster has this directory as a voter.</summary>
    /// <param name="IsFounder">It is one of that group's initial members.</param>
    internal sealed record Listed(bool IsFounder) : RecordEvent;

    /// <summary>A peer belongs to a cluster that has formed without this directory.</summary>
    internal sealed record HeardCluster : RecordEvent;

    /// <param name="IsReturning">It was started with <see cref="EngineOptions.Join"/>, and was no voter then.</param>
    internal sealed record AdditionBegan(bool IsReturning) : RecordEvent;

    /// <summary>Every history that the replica should hold is whole here.</summary>
    internal sealed record AdditionEnded : RecordEvent;

    /// <summary>A group has removed it, so it no longer asks to be added.</summary>
    internal sealed record Removed : RecordEvent;

    /// <summary>Another member stores these groups.</summary>
    internal sealed record HeardGroups(uint[] Groups) : RecordEvent;

    /// <summary>Each other member has listed its groups, and had the same members then.</summary>
    /// <param name="Members">Their <see cref="Roster.Digest"/>.</param>
    internal sealed record Counted(ulong Members) : RecordEvent;

    internal sealed record Excluded(string? Reason) : RecordEvent;

    /// <summary>A leader has granted it a read as a member.</summary>
    internal sealed record Readmitted : RecordEvent;

    internal sealed record LedSecondCluster(string? Reason) : RecordEvent;

    /// <summary>The operator keeps the second cluster.</summary>
    internal sealed record Kept : RecordEvent;

    internal sealed record Handover(bool IsRunning) : RecordEvent;

    /// <summary>The documents' control group has removed it.</summary>
    internal sealed record Retired(ulong Epoch) : RecordEvent;
}
