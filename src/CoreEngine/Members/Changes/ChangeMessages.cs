using System.Collections.Generic;
using System.Linq;
using System.Text.Json.Serialization;
using CoreEngine.Protocol.Membership;

namespace CoreEngine.Members.Changes;

/// <summary>A step that the coordinator requests from every replica. The values are part of the protocol.</summary>
internal enum ChangeStage
{
    Survey = 0,
    Check = 1,

    /// <summary>Removes the incarnations that have lost their disks, so that their IDs can be added again.</summary>
    Purge = 2,
    Add = 3,
    Remove = 4,
    Force = 5,
}

/// <param name="Incarnation">The incarnation that was last connected.</param>
/// <param name="Groups">The groups on subsets in which it replaces another replica.</param>
internal sealed record Newcomer(uint Replica, string Address, ulong Incarnation, HashSet<uint> Groups)
{
    /// <summary>The zone that it reports, or else that of its earlier incarnation.</summary>
    public string? Zone { get; init; }

    /// <summary>Null until the coordinator has seen it join, and in a plan from 0.4.0.</summary>
    public NewcomerEntry? Entry { get; init; }

    /// <param name="incarnation">0 while it is not connected. Another directory has yet to join.</param>
    internal Newcomer WithIncarnation(ulong incarnation)
    {
        if (incarnation == 0)
        {
            return this;
        }

        bool isOther = incarnation != Entry?.Incarnation;
        return this with { Incarnation = incarnation, Entry = isOther ? null : Entry };
    }
}

/// <summary>A change as it is stored and sent.</summary>
/// <param name="Groups">The groups that span the cluster. They must be open on every replica that stays.</param>
/// <param name="Owners">The components that must be open on the coordinator.</param>
/// <param name="Incarnations">The members' at the start. The change retires no others.</param>
internal sealed record ChangePlan(
    Newcomer[] Add, uint[] Remove, uint[] Groups, string[] Owners, ulong[] Incarnations, bool IsResumed = false)
{
    /// <inheritdoc cref="ReplicaChange.IsAutomatic"/>
    public bool IsAutomatic { get; init; }

    internal ReplicaChange ToChange() =>
        new([.. Add.Select(static it => Peer.Parse(it.Replica, it.Address))], Remove) { IsAutomatic = IsAutomatic };

    internal bool Adds(uint replica) => Add.Any(it => it.Replica == replica);

    internal bool Retires(uint replica) => Remove.Contains(replica) && !Adds(replica);

    /// <summary>The other newcomers replace the retired replicas in the order of both lists.</summary>
    internal uint Replaces(Newcomer newcomer) => Remove.Contains(newcomer.Replica)
        ? newcomer.Replica
        : Remove.Where(Retires).ElementAtOrDefault(
            Add.TakeWhile(it => it != newcomer).Count(it => !Remove.Contains(it.Replica)));
}

/// <param name="Members">The cluster's members, as the coordinator knows them.</param>
/// <param name="Running">The replicas that count towards quorums, with the coordinator first.</param>
/// <param name="Handover">Comes with <see cref="ChangeStage.Add"/>.</param>
internal sealed record ChangeRequest(
    ChangeStage Stage, ChangePlan Plan, uint[] Members, uint[] Running, HandoverRequest? Handover = null)
{
    /// <summary>By replica, its <see cref="ChangeReply.NowNs"/> before the handover that a removal relies on.</summary>
    public Dictionary<uint, long>? SurveyedNs { get; init; }

    /// <summary>The replicas that the coordinator hears from, but that missed its survey. They are not lost.</summary>
    public uint[]? Slow { get; init; }

    /// <summary>The surveyed replicas' directories. A replica that lost its disk runs, but is no copy.</summary>
    public Dictionary<uint, ulong>? Incarnations { get; init; }

    /// <summary>By document, how many members serve it, apart from the newcomers.</summary>
    public Dictionary<uint, int>? Holders { get; init; }

    /// <inheritdoc cref="ReplicaChange.HasBegun"/>
    public bool HasBegun { get; init; }

    /// <inheritdoc cref="ReplicaChange.IsResuming"/>
    public bool IsResuming { get; init; }

    /// <summary>What the coordinator has been waiting for, if that has not changed in many passes.</summary>
    public string? WaitsFor { get; init; }

    /// <summary>The groups that the newcomer's release lacks. It becomes their learner, and nothing waits for more.
    /// </summary>
    public uint[]? Omitted { get; init; }

    /// <summary>The documents that the newcomer has received, so that those opened for it can close.</summary>
    public uint[]? Healed { get; init; }

    /// <summary>The coordinator's groups have had no forced recovery.</summary>
    public bool WasNeverForced { get; init; }

    /// <summary>A peer of 0.6.0 uses <see cref="IGroupOwner.HealsInPlace"/> only if this is set.</summary>
    public bool HealsInPlace { get; init; } = true;

    /// <summary>Whether a member runs with the directory that a configuration lists.</summary>
    internal bool Runs(Configuration members, uint replica) => Running.Contains(replica)
        && (Incarnations?.TryGetValue(replica, out ulong incarnation) != true
            || members.Lists(replica, incarnation));
}

/// <param name="From">The retiring replicas that are still members of the documents.</param>
/// <param name="Documents">Those that are open on some replica.</param>
internal sealed record HandoverRequest(uint[] From, uint[] Documents);

/// <param name="Obstacle">What is wrong or unfinished, or null.</param>
/// <param name="Groups">Survey: those that are open. Check: those with fixed members that have lost one. Force: those
/// that were recovered.</param>
/// <param name="Joins">Check: the groups on subsets that newcomers are to join.</param>
/// <param name="Dropped">Check: what is stored, but no longer added by the application.</param>
/// <param name="Typed">Survey: the typed groups.</param>
/// <param name="Documents">Survey: those that are open or opening.</param>
/// <param name="Closed">Check: what a retiring replica stores, but does not run. Force: the same of the groups without
/// a quorum.</param>
internal sealed record ChangeReply(
    string? Obstacle,
    uint[] Groups,
    GroupJoin[] Joins,
    string[]? Dropped = null,
    TypedGroup[]? Typed = null,
    uint[]? Documents = null,
    GroupJoin[]? Closed = null)
{
    /// <summary>Survey: the replica's monotonic clock.</summary>
    public long NowNs { get; init; }

    /// <summary>Survey: the replica's directory.</summary>
    public ulong Incarnation { get; init; }

    /// <summary>Survey: the <see cref="Documents"/> that are open and have not stopped.</summary>
    public uint[]? Served { get; init; }

    /// <inheritdoc cref="Lifecycle.IEngineHost.ListDeclared"/>
    public Dictionary<uint, string>? Declared { get; init; }

    /// <summary>Check: see <see cref="ClosedState"/>.</summary>
    public GroupJoin[]? ClosedCopies { get; init; }

    /// <summary>Survey before a forced recovery: each group of which it is a member.</summary>
    public RecoveryView[]? Recoveries { get; init; }

    /// <summary>Survey: the replica's <see cref="EngineOptions.Zone"/>.</summary>
    public string? Zone { get; init; }
}

/// <param name="IsSurvivor">By its own configuration, this replica is the one to recover the group.</param>
internal sealed record RecoveryView(uint Replica, uint Group, string Name, ulong Epoch, bool IsSurvivor)
{
    /// <summary>A leader that has just shown a quorum although the running replicas could not elect it, or 0.</summary>
    public uint Leader { get; init; }
}

/// <param name="IsServing">The replica is a voter that has caught up and has not paused.</param>
internal sealed record TypedGroup(
    uint Replica, uint Group, string Name, int DeclaredVersion, int ActiveVersion, bool IsServing, bool IsPaused);

internal sealed record GroupJoin(uint Replica, uint Group, string Name);

[JsonSourceGenerationOptions(RespectNullableAnnotations = true, RespectRequiredConstructorParameters = true)]
[JsonSerializable(typeof(ChangeRequest))]
[JsonSerializable(typeof(ChangeReply))]
internal sealed partial class ChangeJson : JsonSerializerContext;
