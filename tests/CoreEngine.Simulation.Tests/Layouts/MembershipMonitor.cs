using System.Collections.Generic;
using System.Linq;
using CoreEngine.Protocol.Membership;
using CoreEngine.Simulation.Scripting;
using CoreEngine.Simulation.Tests.Restores;

namespace CoreEngine.Simulation.Tests.Layouts;

/// <summary>Checks the pilots' decisions and the groups' members against the true state of the site.</summary>
internal sealed class MembershipMonitor(Site site)
{
    /// <summary>For so long, a pilot may believe that a stopped replica runs.</summary>
    private const long BeliefNs = 4 * Site.Second;

    /// <summary>The incarnations in the first configuration and its successors.</summary>
    private readonly HashSet<ulong> _lineage = [];

    /// <summary>Every directory of the run, including the lost ones.</summary>
    internal List<Node> Nodes { get; } = [];

    internal HashSet<Node> Removed { get; } = [];

    internal static void Require(bool holds, string violation)
    {
        if (!holds)
        {
            throw new ScenarioException(violation);
        }
    }

    internal void CheckMembers(Node node)
    {
        foreach (Configuration now in node.ReplicatedGroups.Select(static group => group.Configuration))
        {
            ulong[] members = now.Epoch == 0 ? [] : [.. now.Members.ToArray().Select(static row => row.Incarnation)];
            Require(members is [] || _lineage.Count == 0 || _lineage.Overlaps(members), "second cluster");
            _lineage.UnionWith(members);
        }
    }

    internal void CheckDecision(Node pilot, ReplicaChange change)
    {
        CheckQuorum(pilot, BeliefNs);
        Node target = Nodes.Last(it => it.Id == (change.Add is [var peer] ? peer.Replica : change.Remove[0]));
        if (change.Add is [])
        {
            site.Reach("retirement");
            Require(target.Id > target.Replicas && HasRun(target, BeliefNs), $"retired by absence: {target}");
        }
        else
        {
            site.Reach(change.Remove is [] ? "addition" : "replacement");
            if (pilot.Roster.Rows.Any(row => row.Replica == target.Id && row.IsPromoted) && pilot.HasInSyncSet)
            {
                site.Reach("wiped outside the in-sync set");
            }

            Require(!Removed.Contains(target), $"a removed replica is added again: {target}");
        }
    }

    /// <summary>A quorum of a group's voters must have run lately, on the disks with which they joined.</summary>
    internal void CheckQuorum(Node coordinator, long withinNs)
    {
        Require(
            coordinator.ReplicatedGroups.Any(group => HasQuorum(group.Configuration.Members.ToArray())),
            $"no quorum: replica {coordinator.Id} begins a change");

        bool HasQuorum(ConfigurationMember[] rows) =>
            2 * rows.Count(row => row.IsVoter && HasRun(Nodes.First(it => it.Incarnation == row.Incarnation), withinNs))
            > rows.Count(static row => row.IsVoter);
    }

    private bool HasRun(Node node, long withinNs) => node.Server.IsRunning || site.Now - node.LastRunningNs < withinNs;
}
