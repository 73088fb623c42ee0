using System;
using System.Linq;
using CoreEngine.Lifecycle;
using CoreEngine.Members.Records;
using CoreEngine.Protocol.Membership;

namespace CoreEngine.Members.Changes;

/// <summary>Decides whether this replica lets a caller coordinate, and which of two changes goes first.</summary>
internal sealed class CoordinatorCheck(IEngineHost host, ChangeRequest request, uint caller)
{
    private readonly ChangePlan _plan = request.Plan;
    private readonly uint _self = host.Options.Replica;

    /// <summary>Why this replica cannot begin a change, or null.</summary>
    internal static string? FindUnfit(IEngineHost host, ChangePlan plan, uint[] members)
    {
        // A replica that lost its disk considers itself an initial member.
        bool isEmpty = plan.Groups is []
            && GroupSteps.GroupsOf(host).Any(static it => Roster.Spans(it.Runtime.Options));
        return isEmpty || !members.Contains(host.Options.Replica)
            ? $"replica {host.Options.Replica} is not a member of a group that has formed. Make the call on one that is"
            : null;
    }

    /// <summary>Only groups record the members. Until one has formed, they come from the settings.</summary>
    internal static string? FindUnformed(IEngineHost host, ChangePlan plan)
    {
        uint[] listed = host.Roster.Configured;
        bool isSame = !listed.Any(plan.Retires) && plan.Add.All(it => listed.Contains(it.Replica));
        return host.Standing.HasFormed || isSame ? null
            : $"replica {host.Options.Replica} is not a member yet, because no group has formed on it. So nothing "
                + "would record the change. If the cluster has data, make the call on a replica that holds it. "
                + "Otherwise change Replicas or Peers on every machine";
    }

    /// <summary>Whether the caller takes this directory back, which ends the change that it began before it left.
    /// </summary>
    /// <remarks>A replaced directory is called only once its addition has begun, and may never learn that it was
    /// outside. A retired one is called before that.</remarks>
    internal bool Supersedes(ReplicaChange own)
    {
        if (!own.HasBegun || caller == _self || !_plan.Adds(_self))
        {
            return false;
        }

        // Another member may have finished a resumed addition long ago, and this replica's change is then the later.
        return _plan.IsResumed
            ? own.IsResuming && _plan.Remove.Contains(_self)
            : request.HasBegun || !request.Members.Contains(_self);
    }

    /// <param name="groups">Those of which this directory is a member.</param>
    internal string? FindObstacle(ReplicaChange? own, Group[] groups)
    {
        if (own is not null && !Overtakes(own) && ($"{own}" != $"{_plan.ToChange()}" || IsRedundant(own)))
        {
            // Two changes that wait for each other would quote each other without end.
            bool isCause = own.Status?.Contains(GroupSteps.Busy, StringComparison.Ordinal) == false;
            return $"replica {_self} {GroupSteps.Busy} ({own}). Wait for it, or abandon it there"
                + (isCause ? $". It waits: {own.Status}" : "");
        }

        if (!request.Members.Contains(_self))
        {
            return FindOtherCluster(groups);
        }

        if (_plan.Adds(_self) || _plan.Retires(caller) || host.Roster.Rows is [] || host.Roster.Contains(caller))
        {
            return FindUnknownVoter(groups);
        }

        return $"replica {caller} is no longer a member. Make the call on one that is";
    }

    /// <summary>A change that is still checking waits for one that has begun, and must not hold that up in turn. Of two
    /// that resume, or that began out of each other's reach, the lower coordinator's goes first.</summary>
    private bool Overtakes(ReplicaChange own)
    {
        if (!request.HasBegun || !own.HasBegun)
        {
            return request.HasBegun;
        }

        return own.IsResuming == request.IsResuming ? caller < _self : own.IsResuming;
    }

    /// <summary>A new leader leaves an automatic change to its coordinator, for as long as that can carry it out.
    /// </summary>
    private bool IsRedundant(ReplicaChange own) =>
        _plan.IsAutomatic && caller != _self && !request.HasBegun && own.IsStepping;

    private string? FindOtherCluster(Group[] groups)
    {
        if (groups.FirstOrDefault(it => Roster.Spans(it.Runtime.Options) && !MayBeLostAddition(it)) is not { } group)
        {
            return null;
        }

        // This directory passed the check before a resumed change was stored.
        return _plan.IsResumed
            ? DescribeUnknown(_self)
            : $"replica {_self} is a member of a group '{group.Name}' that is not this cluster's, or was given up in "
                + "a forced recovery. Start it with an empty directory and Join";
    }

    /// <summary>A leader that fails may have sent an addition only to the newcomer. The newcomer is then a learner
    /// beside this cluster's directories, and only adding it again corrects its log.</summary>
    /// <remarks>Some of those may have been lost since. After a forced recovery, that log could have been given up.
    /// </remarks>
    private bool MayBeLostAddition(Group group)
    {
        ConfigurationMember[] rows = group.Runtime.Configuration.Members.ToArray();
        bool[] areKnown =
        [
            .. from row in rows
               where !_plan.Adds(row.Replica)
               select row.Incarnation != 0 && _plan.Incarnations.Contains(row.Incarnation),
        ];
        return !rows.Any(row => _plan.Adds(row.Replica) && row.IsVoter)
            && (!areKnown.Contains(false) || (request.WasNeverForced && areKnown.Contains(true)));
    }

    /// <summary>A returning coordinator would not ask a voter that was added meanwhile, and so miss its change.
    /// </summary>
    private string? FindUnknownVoter(Group[] groups) => groups
        .Where(it => request.IsResuming && it.Status.Leader == _self && _plan.Groups.Contains(it.Number))
        .SelectMany(static it => it.Runtime.Configuration.Members.ToArray())
        .Where(row => row.IsVoter && !request.Members.Contains(row.Replica))
        .Select(row => DescribeUnknown(row.Replica))
        .FirstOrDefault();

    private string DescribeUnknown(uint replica) =>
        $"replica {caller} has yet to learn that replica {replica} was added";
}
