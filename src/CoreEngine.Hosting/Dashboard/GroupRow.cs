using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Model;

namespace CoreEngine.Hosting.Dashboard;

/// <summary>In the order in which the page lists groups.</summary>
internal enum GroupHealth
{
    Stopped,
    Stalled,
    Degraded,
    Healthy,
}

/// <summary>A group's or document's status at one moment. Reading it does not involve the shard's thread.</summary>
internal sealed class GroupRow
{
    private readonly GroupStatus _status;
    private readonly ProgressReport _progress;
    private readonly IReadOnlyList<string> _problems;

    /// <summary>Not public, or the JSON generator would include every type that a group refers to.</summary>
    internal GroupRow(Group source, IServiceProvider? services = null) => (Group, _status, _progress, _problems) =
        (source, source.Status, source.ExplainProgress(), [.. DeclaredHistories.ProblemsOf(source, services)]);

    internal Group Group { get; }

    public uint Id => Group.Number;

    public string Name => Group.Name;

    /// <summary>A document's group is its local log, which has no other members.</summary>
    public bool IsDocument => Group.Runtime.Options.IsLocal;

    public string Protocol => IsDocument ? "Document" : Group.HotStuffStatus is null ? "Raft" : "HotStuff";

    public string Durability => Group.Durability;

    public string Role => IsDocument ? "Document" : _status.Role;

    /// <summary>HotStuff only. Its terms start again in each epoch.</summary>
    public ulong? Epoch => Group.HotStuffStatus?.Epoch;

    public ulong Term => Group.HotStuffStatus?.Term ?? _status.Term;

    public uint Leader => IsDocument ? 0 : _status.Leader;

    public FrontierValues Frontiers => _status.Frontiers;

    public int Pending => _status.PendingProposals;

    /// <summary>Entries that the slowest voter is known to lack. Only a Raft leader knows.</summary>
    public ulong? Lag => Role == "Leader" && Protocol == "Raft" ? Group.Runtime.View.ReplicationLag : null;

    public GroupHealth Health => _progress.Failing switch
    {
        ProgressCondition.None when Group.HasLeft => GroupHealth.Stalled,
        ProgressCondition.None => _problems.Count == 0 ? GroupHealth.Healthy : GroupHealth.Degraded,
        ProgressCondition.Stopped => GroupHealth.Stopped,
        _ => GroupHealth.Stalled,
    };

    public string Problem => Group.Fault?.Reason
        ?? (Group.HasLeft ? "this replica was removed and receives no more writes; stop it, or add it again" : null)
        ?? string.Join("; ", _problems.Prepend(_progress.Statement).Where(static text => text is not "").Distinct());

    public long ProblemSeconds => (long)_progress.For.TotalSeconds;

    /// <summary>It is long, so the tool prints it last.</summary>
    public string? Contract => IsDocument ? null : Group.Contract.Describe();
}
