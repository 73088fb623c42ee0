using System.Collections.Generic;
using System.IO;
using System.Linq;
using CoreEngine.Members.Changes;
using CoreEngine.Protocol.Membership;
using CoreEngine.Simulation.Tests.Restores;

namespace CoreEngine.Simulation.Tests.Layouts;

/// <summary>Checks the pilots' decisions and the groups' members against the true state of the site.</summary>
internal sealed class MembershipMonitor
{
    /// <summary>For so long, a pilot may believe that a stopped replica runs.</summary>
    private const long Belief = 4 * Site.Second;

    private readonly Site _site;

    /// <summary>The incarnations in the first configuration and its successors.</summary>
    private readonly HashSet<ulong> _lineage = [];
    private readonly Dictionary<EngineServer, long> _lastRunning = [];
    private readonly Dictionary<EngineServer, Sighting> _sightings = [];

    internal MembershipMonitor(Site site)
    {
        _site = site;
        site.Watching += Watch;
    }

    /// <summary>Every directory of the run, including the lost ones.</summary>
    internal List<EngineServer> Nodes { get; } = [];

    internal HashSet<EngineServer> Removed { get; } = [];

    /// <summary>Each change has its own lists, which all reports of it share.</summary>
    private static bool IsSame(ReplicaChange? one, ReplicaChange other) =>
        ReferenceEquals(one?.Add, other.Add) && ReferenceEquals(one.Remove, other.Remove);

    private void Watch()
    {
        foreach (EngineServer node in _site.Servers.Where(static node => node.IsRunning))
        {
            _lastRunning[node] = _site.Now;
            if (node.Engine is { } engine)
            {
                CheckMembers(node);
                CheckChange(node, engine);
            }
        }
    }

    private void CheckMembers(EngineServer node)
    {
        foreach (Configuration now in node.Groups.Select(static group => group.Configuration))
        {
            ulong[] members = now.Epoch == 0 ? [] : [.. now.Members.ToArray().Select(static row => row.Incarnation)];
            Site.Require(members is [] || _lineage.Count == 0 || _lineage.Overlaps(members), "second cluster");
            _lineage.UnionWith(members);
        }
    }

    private void CheckChange(EngineServer node, Engine engine)
    {
        Sighting? last = _sightings.GetValueOrDefault(node);
        var now = new Sighting(engine, engine.PendingReplicaChange, _site.Now, null);
        if (now.Change is not { } change)
        {
            _sightings[node] = now;
            return;
        }

        string file = Path.Combine(engine.Host.Options.Directory, ReplicaChanges.FileName);
        now = now with { Plan = File.Exists(file) ? File.ReadAllText(file) : null };
        if (last?.Engine != engine)
        {
            _site.Reach("resumed change");
            _sightings[node] = now;
            return;
        }

        if (change.IsAutomatic && !IsSame(last.Change, change))
        {
            CheckDecision(node, change);
        }

        // A plan relies on a survey, which followed the decision and whose replies may have taken a while.
        if (now.Plan is not null && now.Plan != last.Plan)
        {
            CheckQuorum(node, since: long.Max(last.Since, _site.Now - Belief));
        }

        _sightings[node] = now with { Since = last.Since };
    }

    private void CheckDecision(EngineServer pilot, ReplicaChange change)
    {
        long since = _site.Now - Belief;
        CheckQuorum(pilot, since);
        EngineServer target = Nodes.Last(it => it.Id == (change.Add is [var peer] ? peer.Replica : change.Remove[0]));
        if (change.Add is [])
        {
            _site.Reach("retirement");
            Site.Require(target.Id > target.Replicas && HasRun(target, since), $"retired by absence: {target}");
            return;
        }

        _site.Reach(change.Remove is [] ? "addition" : "replacement");
        if (pilot.Engine!.Host.Roster.Rows.Any(row => row.Replica == target.Id && row.IsPromoted) && pilot.HasInSyncSet)
        {
            _site.Reach("wiped outside the in-sync set");
        }

        Site.Require(!Removed.Contains(target), $"a removed replica is added again: {target}");
    }

    /// <summary>A quorum of a group's voters must have run lately, on the disks with which they joined.</summary>
    private void CheckQuorum(EngineServer coordinator, long since)
    {
        Site.Require(
            coordinator.Groups.Any(group => HasQuorum(group.Configuration.Members.ToArray())),
            $"no quorum: replica {coordinator.Id} begins a change");

        bool HasQuorum(ConfigurationMember[] rows) =>
            2 * rows.Count(row => row.IsVoter && IsIntact(row)) > rows.Count(static row => row.IsVoter);

        bool IsIntact(ConfigurationMember row) =>
            Nodes.Exists(it => it.Incarnation == row.Incarnation && HasRun(it, since));
    }

    private bool HasRun(EngineServer node, long since) =>
        node.IsRunning || _lastRunning.GetValueOrDefault(node, long.MinValue) >= since;

    /// <param name="Since">When the engine was last seen without a change, or was first seen.</param>
    /// <param name="Plan">What it has stored of the change.</param>
    private sealed record Sighting(Engine Engine, ReplicaChange? Change, long Since, string? Plan);
}
