using System.Linq;
using System.Text.Json.Serialization;

namespace CoreEngine.Members.Records;

/// <summary>How far a data directory has come into its cluster. The names are stored.</summary>
[JsonConverter(typeof(JsonStringEnumConverter<EntryPhase>))]
internal enum EntryPhase
{
    /// <summary>It is empty and knows of no cluster.</summary>
    Forming,

    /// <summary>It holds a backup on which no group has formed.</summary>
    Restored,

    /// <summary>It holds a backup, and the cluster has formed without it.</summary>
    LeftOut,

    /// <summary>It knows of a cluster, so it starts no other.</summary>
    Waiting,

    /// <summary>A change has begun to add it, and has not finished.</summary>
    Joining,

    /// <summary>A change has added it to all groups since it started, so any other group is new.</summary>
    Added,
    Member,
}

/// <summary>Whether the cluster continues without a data directory. The names are stored.</summary>
[JsonConverter(typeof(JsonStringEnumConverter<ExitPhase>))]
internal enum ExitPhase
{
    None,

    /// <summary>It was retired, replaced, or left out of a recovery or a restore.</summary>
    Outside,

    /// <summary>It has led a second cluster, and does not open.</summary>
    Stopped,
}

/// <summary>All that a data directory knows of its own membership.</summary>
/// <remarks>Pure. Only <see cref="Next"/> makes a record from another.</remarks>
internal sealed record ReplicaRecord
{
    /// <summary>Stands for a directory that has no record. Its first start shows whether it is empty instead.</summary>
    internal static ReplicaRecord Unwritten { get; } = new() { Entry = EntryPhase.Member, WasWhole = true };

    public EntryPhase Entry { get; init; }

    public ExitPhase Exit { get; init; }

    /// <summary>The cause of <see cref="Exit"/> with its remedy, or null if that is unknown.</summary>
    public string? Reason { get; init; }

    /// <summary>A retirement has begun, so no change of a document is acknowledged.</summary>
    public bool IsHandingOver { get; init; }

    /// <summary>The epoch at which the documents' control group last removed this replica, or 0.</summary>
    public ulong RetiredAt { get; init; }

    /// <summary>It is an initial member, or its addition has ended.</summary>
    public bool WasWhole { get; init; }

    /// <summary>The groups that other members have said they store, in order.</summary>
    public uint[] KnownGroups { get; init; } = [];

    /// <summary>The <see cref="Roster.Digest"/> of the members that have all said so, or 0.</summary>
    public ulong CountedFor { get; init; }

    /// <summary>It wants to be a member, and is none yet.</summary>
    internal bool IsCandidate => Entry is EntryPhase.Forming or EntryPhase.Waiting or EntryPhase.Joining;

    /// <summary>It has heard of a cluster that formed without it.</summary>
    internal bool HasHeardCluster => Entry is EntryPhase.LeftOut or EntryPhase.Waiting or EntryPhase.Joining;

    /// <summary>Whether every member has listed its groups since they became these members, and none had this one.
    /// </summary>
    internal bool KnowsIsNew(uint group, ulong members) => this is { Entry: EntryPhase.Member or EntryPhase.Added }
        and { Exit: ExitPhase.None, IsHandingOver: false, CountedFor: not 0 }
        && CountedFor == members && !KnownGroups.Contains(group);

    internal ReplicaRecord Next(RecordEvent happened) => happened switch
    {
        RecordEvent.Started start => Start(start),
        RecordEvent.Listed listed => List(listed),
        RecordEvent.HeardCluster => HearCluster(),
        RecordEvent.AdditionBegan addition => IsNewcomer(addition) ? this with { Entry = EntryPhase.Joining } : this,
        RecordEvent.AdditionEnded => this with { Entry = EntryPhase.Added, WasWhole = true },
        RecordEvent.Removed => IsCandidate ? this with { Entry = EntryPhase.Member } : this,
        RecordEvent.HeardGroups heard => HearGroups(heard.Groups),
        RecordEvent.Counted census => this with { CountedFor = census.Members },
        _ => NextExit(happened),
    };

    private ReplicaRecord NextExit(RecordEvent happened) => (happened, this) switch
    {
        (RecordEvent.Excluded it, { Exit: ExitPhase.None } or { Exit: ExitPhase.Outside, Reason: null }) =>
            this with { Exit = ExitPhase.Outside, Reason = it.Reason },
        (RecordEvent.LedSecondCluster it, { Exit: not ExitPhase.Stopped }) =>
            this with { Exit = ExitPhase.Stopped, Reason = it.Reason },
        (RecordEvent.Readmitted, { Exit: ExitPhase.Outside }) or (RecordEvent.Kept, { Exit: ExitPhase.Stopped }) =>
            this with { Exit = ExitPhase.None, Reason = null },
        (RecordEvent.Handover it, _) => this with { IsHandingOver = it.IsRunning },
        (RecordEvent.Retired it, _) when it.Epoch > RetiredAt =>
            this with { RetiredAt = it.Epoch, IsHandingOver = false },
        _ => this,
    };

    /// <summary>Without a layout, the application may add a waiting replica to each group by itself.</summary>
    private ReplicaRecord Start(RecordEvent.Started start) => (Entry, start) switch
    {
        (EntryPhase.Joining, _) or (EntryPhase.Waiting, { HasGroups: false } or { HasLayout: true }) => this,
        (_, { HasGroups: true }) => this with { Entry = EntryPhase.Member },
        _ => this with { Entry = start.HasBackup ? EntryPhase.Restored : EntryPhase.Forming, WasWhole = false },
    };

    private ReplicaRecord List(RecordEvent.Listed listed) => Entry is EntryPhase.Forming or EntryPhase.Restored
        ? this with { Entry = EntryPhase.Member, WasWhole = listed.IsFounder }
        : this;

    private ReplicaRecord HearCluster() => Entry switch
    {
        EntryPhase.Forming => this with { Entry = EntryPhase.Waiting },
        EntryPhase.Restored => this with { Entry = EntryPhase.LeftOut },
        _ => this,
    };

    /// <summary>A group can list a newcomer before the coordinator reaches it. A member is also "added" when only its
    /// address changes, and then stays ready.</summary>
    private bool IsNewcomer(RecordEvent.AdditionBegan addition) =>
        Entry != EntryPhase.Added && (Entry != EntryPhase.Member || !WasWhole || addition.IsReturning);

    private ReplicaRecord HearGroups(uint[] groups) =>
        groups.Except(KnownGroups).Any() ? this with { KnownGroups = [.. groups.Union(KnownGroups).Order()] } : this;
}
